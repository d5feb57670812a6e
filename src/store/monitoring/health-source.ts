/** What `Health` reads from each kind of store. */
import type { Engine } from '../../engine/engine.ts';
import { isLoading } from '../../engine/upstream-status.ts';
import type { Users } from '../../resp-server/users/users.ts';
import type { HealthSource } from '../../status/health.ts';
import type { StoreEmitter } from './emitter.ts';
import type { FaultWatch } from './fault-watch.ts';
import type { StoreMetrics } from './metrics.ts';
import { formatPrometheus } from './prometheus.ts';

/** @internal The parts of a store that the console reads. It finds them through `Health`, also during `open()`. */
export interface StoreInside<Store> {
  readonly store: Store;
  readonly engine: Engine;
  readonly events: StoreEmitter;
  /** Returns the ACL users. Before `open()` has resolved, they are not those of the options. */
  users(): Promise<Users>;
}

/** @internal Returns the state of a store for its `Health`. */
export function healthSourceOf(
  inside: StoreInside<{ readonly isClosed: boolean; metrics(): Promise<StoreMetrics> }>,
  faults: FaultWatch,
): HealthSource {
  const { store, engine } = inside;
  return {
    inside,
    fault() {
      try {
        faults.check();
        return undefined;
      } catch (error) {
        // Catch-all: the health check reports any error as the fault.
        return error;
      }
    },
    isRestartUnsafe: () => faults.isRestartUnsafe,
    isClosed: () => store.isClosed,
    // A light client reconnects by itself. A store on Redis may reconnect only for its next call. If its connections
    // counted, the load balancer would send no request that causes this call, and it would never be ready again.
    hasQuorum: () =>
      engine.kind === 'light-client' ? engine.remote?.connections !== 0 : (engine.cluster?.hasQuorum ?? true),
    work: () => engine.cluster?.work,
    // With `copies`, shard 0 is on every process, and is the first to be emptied and the last to be complete.
    isLoading: () => isLoading(engine.data?.keyspaces.slice(0, engine.cluster?.copies ? 1 : undefined) ?? []),
    isStalled: () => engine.cluster?.isStalled ?? false,
    unavailableShards: () => engine.cluster?.unavailableShards ?? [],
    metricsText: async () => formatPrometheus(await store.metrics()),
  };
}
