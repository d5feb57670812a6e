/** Explains to users what a roll call waits for. */
import type { PeerList } from '../discovery/peer-list.js';
import type { ListWait, WorkerSetup } from '../protocol.js';
import type { RollCallWait } from './roll-call.js';

/** The most addresses that a text names. */
const NAMED_MAX = 10;

/**
 * Returns the reason and the next step. `refusalAt` returns why the process at an address and this one refuse each other,
 * if they do.
 */
export function describeWait(
  wait: RollCallWait,
  list: PeerList,
  { voters, listLagMs, backup }: Pick<WorkerSetup['settings'], 'voters' | 'listLagMs' | 'backup'>,
  refusalAt: (address: string) => string | undefined,
): ListWait {
  const start = backup === undefined ? 'a new one starts only' : 'the archive is read';
  const goal = wait.isFounding
    ? `no cluster was found, and ${start} when every process in the option peers has answered`
    : 'the cluster has no leader, and continues when every process in the option peers has answered';
  switch (wait.for) {
    case 'list':
      return {
        reason: `the addresses of the peers are unknown: ${list.problem ?? 'the first lookup has not finished'}`,
        step: 'check the option peers',
      };
    case 'ownAddress':
      return {
        reason: 'no leader was found, and no address in the option peers leads to this process',
        step: 'if this lasts, check the port in listen, and that peers lists this process even before it is ready',
      };
    case 'answers': {
      const detailAt = (address: string) =>
        list.fixed?.find((peer) => peer.address === address)?.name ?? list.errorAt(address);
      // A founding needs `voters` addresses, and `open()` refuses a constant list that has fewer.
      const left = list.answer?.addresses.filter((address) => !wait.addresses.includes(address)) ?? [];
      const isTooFew = (wait.isFounding || list.constant !== undefined) && left.length < (voters ?? 0);
      return (
        describeRefusals(wait.addresses, refusalAt) ?? {
          reason: `${goal}, but no answer comes from ${namesOf(wait.addresses, detailAt)}`,
          step: `start a process at each of these addresses, or remove the address from peers${isTooFew ? ' and lower voters' : ''}${wait.isFounding ? '' : '. If neither helps, run `holdfast recover --peer` with the address of a process that has the data'}`,
        }
      );
    }
    case 'processes':
      if (!wait.isFounding)
        return {
          reason: `the cluster has no leader, and needs ${wait.needed} processes that may vote to continue, but the option peers has ${wait.count}`,
          step: 'repair the network or start more processes. If the others are dead for good, run `holdfast recover --peer` with the address of a process that has the data',
        };
      return {
        reason: `a new or restored cluster needs ${voters ?? 'all listed'} processes that may vote, but the option peers has ${wait.count}`,
        step:
          voters === undefined
            ? 'check whether a process in peers has replica: true'
            : 'start more processes, or lower voters. The option peers must give the address of each process, not that of a load balancer',
      };
    case 'lag':
      if (listLagMs === 0) {
        const reason = `${goal}. All have answered, and must confirm their answers`;
        return { reason, step: 'this wait ends by itself', untilMs: wait.untilMs };
      }
      return {
        reason: `${goal}. All have answered, but a process that has just started may not be listed yet`,
        step: 'this wait ends by itself. If new processes always appear in peers sooner, lower listLagMs',
        untilMs: wait.untilMs,
      };
  }
}

/**
 * A process that refuses this one is alive, and may belong to a working cluster. If the user removed its address from
 * `peers`, as is right for a dead process, this one would found a second cluster. So a refusal gets other advice.
 */
function describeRefusals(
  addresses: readonly string[],
  refusalAt: (address: string) => string | undefined,
): ListWait | undefined {
  const refusing = addresses.filter((address) => refusalAt(address) !== undefined);
  if (refusing.length === 0) return undefined;
  return {
    reason: `the connections to running processes in peers are refused: ${namesOf(refusing, refusalAt)}`,
    step: 'correct the options of the process that differs from the others, and start it again',
  };
}

function namesOf(addresses: readonly string[], detailAt: (address: string) => string | undefined): string {
  const named = addresses.slice(0, NAMED_MAX).map((address) => {
    // The error of a failed connection has the address both before and after its code.
    const detail = detailAt(address)?.replace(/^\S+: (connect E[A-Z]+) \S+$/, '$1');
    return detail === undefined ? address : `${address} (${detail})`;
  });
  const more = addresses.length - named.length;
  return more > 0 ? `${named.join(', ')} and ${more} more` : named.join(', ');
}
