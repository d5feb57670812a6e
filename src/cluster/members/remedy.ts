/** Builds the advice in `NO_QUORUM` errors: how to bring the cluster back. */
import { activeProcessOf } from '../../disk/directory-lock.ts';
import { type Configuration, quorumOf } from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import { withDeadNodeAdvice } from '../../status/kubernetes.ts';
import type { Network } from '../transport.ts';

/**
 * Returns what the operator should do, or undefined if a majority of the voters is connected.
 *
 * @param hasDirectories - Whether the voters have `dir`. If not, and the peer list is trusted to be complete, the
 * cluster can resume without the lost voters automatically.
 */
export function remedyOf(
  configuration: Configuration,
  self: MemberId,
  network: Pick<Network, 'isUp' | 'listed'>,
  hasDirectories: boolean,
): string | undefined {
  const isRunning = (id: MemberId) => id === self || network.isUp(id);
  if (quorumOf(configuration, (id) => Number(isRunning(id))) === 1) return undefined;
  const absent = configuration.members.filter(({ id }) => id !== 0 && !isRunning(id));
  const names = absent.map(({ name }) => name).join(', ');
  const voters = `Unreachable members: ${names || 'those before the last change'}`;
  const state =
    network.listed?.list.problem === undefined
      ? withDeadNodeAdvice(voters)
      : `${voters}. Repair the list of peers first, because no process can take their place without it (${network.listed.list.problem})`;
  const recover = 'run `holdfast recover --peer` with the address of a process that has the data';
  const { isTrusted, addresses } = network.listed?.listing ?? {};
  if (!hasDirectories && isTrusted && absent.every(({ address }) => addresses?.includes(address) ?? true))
    return `${state}. If they have died, the cluster continues once they are replaced and each address in the peers option answers. To continue without replacements, ${recover}`;
  return hasDirectories
    ? `${state}. Start them with their previous directories, or if those are lost, ${recover}`
    : `${state}. If they have died, ${recover}`;
}

/**
 * Explains `NO_QUORUM` in a single-member store, where the cause cannot be a missing peer: the process that should hold
 * the lock on `dir` is not answering.
 */
export function diagnoseSilentActive(
  dir: string,
  promotionFailure: string | undefined,
): { readonly reason: string; readonly remedy: string } {
  if (promotionFailure !== undefined)
    return {
      reason: `this process cannot become the active process of ${dir}: ${promotionFailure}`,
      remedy: 'It keeps trying, so correct that cause, or restart the process',
    };
  return {
    reason: `${dir} is in use by ${activeProcessOf(dir)}, which does not reply`,
    remedy: 'That process must not be paused. If it hangs, kill it, so that a standby is promoted',
  };
}
