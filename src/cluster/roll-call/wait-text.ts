/** Explains to users what is delaying the election that bootstraps a cluster or restarts it after quorum loss. */
import { isSecretMismatch, ROTATION_STEPS } from '../../base/error-tags.ts';
import { withDeadNodeAdvice } from '../../status/kubernetes.ts';
import { capitalized } from '../../status/peers.ts';
import type { PeerList } from '../discovery/peer-list.ts';
import type { ListWait, WorkerSetup } from '../protocol.ts';
import type { RollCallWait } from './roll-call.ts';

/** Maximum number of addresses to name in a message. */
const NAMED_MAX = 10;

const RECOVER = 'run `holdfast recover --peer` with the address of a process that has the data';

type RefusalAt = (address: string) => Pick<Error, 'message'> | undefined;
type Settings = Pick<WorkerSetup['settings'], 'voters' | 'listLagMs' | 'backup'>;

/**
 * Returns why the election is waiting and what the user can do. `refusalAt` returns why the handshake with an address
 * was refused, if it was. `mayBeLate` is true while a healthy peer list may still not reflect our own startup.
 */
export function describeWait(
  wait: RollCallWait,
  list: PeerList,
  settings: Settings,
  refusalAt: RefusalAt,
  mayBeLate: boolean,
): ListWait {
  const description = describe(wait, list, settings, refusalAt);
  const isNormal = isNormalAtFirstStart(wait, list) && (mayBeLate || wait.for === 'lag');
  if (!isNormal || settings.listLagMs === 0) return description;
  // The last process appears in the list within `listLagMs`, and the bootstrap then waits that long again to be sure
  // that the list is complete (rule L2).
  const seconds = Math.ceil((2 * settings.listLagMs) / 1_000);
  const normal = `this is normal at the first start of a cluster, which takes up to ${seconds} s (twice listLagMs) once all processes run`;
  return { ...description, step: `${normal}. ${capitalized(description.step)}` };
}

/** Whether this wait also occurs in a correct setup, where the peer list starts out empty and then grows. */
function isNormalAtFirstStart(wait: RollCallWait, list: PeerList): boolean {
  const isListBroken = list.problem !== undefined && !list.isEmpty;
  return wait.isBootstrapping && wait.for !== 'answers' && list.constant === undefined && !isListBroken;
}

function describe(
  wait: RollCallWait,
  list: PeerList,
  { voters, listLagMs, backup }: Settings,
  refusalAt: RefusalAt,
): ListWait {
  const start = backup === undefined ? 'a new one starts only' : 'the archive is read';
  const goal = wait.isBootstrapping
    ? `no cluster was found, and ${start} when every process in the peers option has answered`
    : 'the cluster has no leader, and continues when every process in the peers option has answered';
  switch (wait.for) {
    case 'list':
      return {
        reason: `the addresses of the peers are unknown: ${list.problem ?? 'the first lookup has not finished'}`,
        step: 'if this persists, check the peers option',
      };
    case 'ownAddress':
      return {
        reason: 'no leader was found, and no address in the peers option leads to this process',
        step: 'if this persists, check the port in listen, and that peers lists this process even before it is ready',
      };
    case 'answers': {
      const detailAt = (address: string) =>
        list.fixed?.find((peer) => peer.address === address)?.name ?? list.errorAt(address);
      return (
        describeRefusals(wait.addresses, refusalAt) ?? {
          reason: `${goal}, but no answer comes from ${namesOf(wait.addresses, detailAt)}`,
          step: adviceForSilence(wait, list, voters),
        }
      );
    }
    case 'processes':
      if (!wait.isBootstrapping)
        return {
          reason: `the cluster has no leader, and needs ${wait.needed} processes that may vote to continue, but the peers option has ${wait.count}`,
          step: `repair the network or start more processes. If the others are dead for good, ${RECOVER}`,
        };
      return {
        reason: `a new or restored cluster needs ${voters ?? 'all listed'} processes that may vote, but the peers option has ${wait.count}`,
        step:
          voters === undefined
            ? 'check whether a process in peers has replica: true'
            : 'if this persists, start more processes, or lower voters. The peers option must give the address of each process, not that of a load balancer',
      };
    case 'lag':
      if (listLagMs === 0) {
        const reason = `${goal}. All have answered, and must confirm their answers`;
        return { reason, step: 'this resolves on its own', untilMs: wait.untilMs };
      }
      return {
        reason: `${goal}. All have answered, but a process that has just started may not be listed yet`,
        step: 'this resolves on its own. If new processes always appear in peers sooner, lower listLagMs',
        untilMs: wait.untilMs,
      };
  }
}

/** Returns what to do about addresses in `peers` that do not answer. The user can edit only a constant list. */
function adviceForSilence(
  wait: Extract<RollCallWait, { for: 'answers' }>,
  list: PeerList,
  voters: number | undefined,
): string {
  if (list.constant === undefined) {
    const advice = withDeadNodeAdvice(
      'this wait ends when each of these processes has started, or the platform no longer lists it. Remove a process from the platform only if it has certainly stopped',
    );
    return wait.isBootstrapping ? advice : `${advice}. If the address stays listed, ${RECOVER}`;
  }
  // Check whether removing the unresponsive addresses from `peers` would leave fewer than `voters`, which `open()`
  // refuses.
  const isTooFew =
    list.constant.filter((address) => !wait.addresses.includes(address)).length < (voters ?? 0);
  const advice = `start a process at each of these addresses, or remove the address from peers${isTooFew ? ' and lower voters' : ''}`;
  return wait.isBootstrapping ? advice : `${advice}. If neither helps, ${RECOVER}`;
}

/**
 * A process that refuses the handshake is alive, and may belong to a working cluster. The advice for a dead process, to
 * remove its address from `peers`, would make this process bootstrap a second cluster. So refusals get different
 * advice.
 */
function describeRefusals(addresses: readonly string[], refusalAt: RefusalAt): ListWait | undefined {
  const refusing = addresses.filter((address) => refusalAt(address) !== undefined);
  if (refusing.length === 0) return undefined;
  const step = 'correct the options of the process that differs from the others, and start it again';
  return {
    reason: `the connections to running processes in peers are refused: ${namesOf(refusing, (address) => refusalAt(address)?.message)}`,
    step: refusing.map(refusalAt).some(isSecretMismatch) ? `${step}. ${ROTATION_STEPS}` : step,
  };
}

function namesOf(addresses: readonly string[], detailAt: (address: string) => string | undefined): string {
  const named = addresses.slice(0, NAMED_MAX).map((address) => {
    // A connection error repeats the address before and after its code. Strip both.
    const detail = detailAt(address)?.replace(/^\S+: (connect E[A-Z]+) \S+$/, '$1');
    return detail === undefined ? address : `${address} (${detail})`;
  });
  const more = addresses.length - named.length;
  return more > 0 ? `${named.join(', ')} and ${more} more` : named.join(', ');
}
