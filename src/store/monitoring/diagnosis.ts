/** Applies the table of problems in `status/problems.ts` to this process, for the status, metrics and console. */
import { messageOf } from '../../base/kinds.ts';
import { native } from '../../native/addon.ts';
import { clusterStatusOf } from '../../status/cluster.ts';
import type { Health, HealthState } from '../../status/health.ts';
import { memberRows } from '../../status/peers.ts';
import { type Problem, type ProcessFacts, problemsOf } from '../../status/problems.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { StoreInside } from './health-source.ts';

/** A store, and what was last read from it. */
interface Observed extends Pick<ProcessFacts, 'peers' | 'metrics'> {
  readonly inside: Pick<StoreInside<unknown>, 'engine' | 'events'>;
}

/** Returns what the diagnosis needs to know about this process. It reports one reason at most why calls fail. */
export function processFactsOf(
  health: Health,
  observed: Observed | undefined,
  state: HealthState,
): ProcessFacts {
  const { fault, isOpen } = health.watched;
  const { engine, events } = observed?.inside ?? {};
  const isInUse = fault === undefined && state !== 'closing';
  const isDisconnected = isInUse && engine?.kind === 'light-client' && engine.remote?.connections === 0;
  const lacksQuorum = state === 'no quorum' || engine?.cluster?.hasQuorum === false;
  return {
    isOpen,
    fault: fault === undefined ? undefined : messageOf(fault),
    waitsFor: isInUse && !isOpen ? engine?.cluster?.reasonOfWaiting() : undefined,
    isDisconnected,
    hasLostQuorum: isInUse && isOpen && !isDisconnected && lacksQuorum,
    peers: observed?.peers ?? [],
    nowMs: native.wallMs(),
    failovers: (events?.recent ?? []).flatMap((past) =>
      past.event === 'failover' && !past.detail.isPlanned
        ? { shard: past.detail.shard, atMs: past.atMs }
        : [],
    ),
    metrics: observed?.metrics,
  };
}

/** Returns the problems that a process can find without asking another one. */
export function ownProblems(
  health: Health,
  { inside, metrics }: Omit<Observed, 'peers'>,
  own: StoreStatus | undefined = metrics?.cluster,
): Problem[] {
  const peers = own?.peers ?? [];
  const rows = memberRows(peers).map((peer) => {
    const isSelf = peer.name === own?.name && peer.address === own.address;
    return { ...peer, status: isSelf ? own : undefined };
  });
  const self = processFactsOf(health, { inside, metrics, peers }, health.state);
  return problemsOf({ ...clusterStatusOf(rows), self });
}
