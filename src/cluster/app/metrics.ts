import { attempt, logBug } from '../../base/bugs.ts';
import { addDuration, histogramOf, newDurations } from '../../base/histogram.ts';
import { within } from '../../base/wait.ts';
import { native, type ReadCounts } from '../../native/addon.ts';
import type { ShardId } from '../../requests/route.ts';
import type { ClusterMetrics, ShardData, ShardMetrics } from '../../status/metrics.ts';
import type { ShardStatus, StoreStatus } from '../../status/status.ts';
import type { WorkerEvent } from '../protocol.ts';
import type { ShardTimings } from '../timings.ts';
import type { Peer } from './peer.ts';

/** How long a scrape waits for the shard worker: half of Prometheus's default scrape timeout. */
export const STATUS_MS = 5_000;

/** Collects the metrics of a peer on the application's thread. */
export class PeerMetrics {
  readonly #peer: Peer;
  readonly #elections = new Map<ShardId, { readonly term: number; readonly count: number }>();
  readonly #failovers = newDurations();
  readonly #unplannedFailovers = new Map<ShardId, number>();
  #isDiskFull = false;
  /**
   * The status query in progress. Callers share it, so that scrapes do not pile up queries for a blocked
   * worker.
   */
  #query: Promise<StoreStatus | undefined> | undefined;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Counts an event of the worker. */
  observe(event: WorkerEvent): void {
    if (event.event === 'disk') this.#isDiskFull = event.isFull;
    else if (event.event === 'failover') {
      addDuration(this.#failovers, event.unavailableMs);
      const count = this.#unplannedFailovers.get(event.shard) ?? 0;
      if (!event.isPlanned) this.#unplannedFailovers.set(event.shard, count + 1);
    } else if (event.event === 'leader' && event.leader !== 0) {
      // The first leader that this process sees may have been elected before its start, so the count begins
      // at -1.
      const { term = 0, count = -1 } = this.#elections.get(event.shard) ?? {};
      if (event.term > term) this.#elections.set(event.shard, { term: event.term, count: count + 1 });
    }
  }

  /** Never rejects. If the worker fails or does not reply, the status has no shards. */
  async read(
    known?: StoreStatus,
  ): Promise<Omit<ClusterMetrics, 'hasQuorum' | 'stalenessMs' | 'unavailableShards'>> {
    if (known === undefined) this.#query ??= this.#ask();
    const status = known ?? (await this.#query) ?? this.#peer.statusWith();
    const { shards, threads, sendQueueBytes } = this.#peer;
    const total = (name: keyof ShardTimings) => histogramOf(...shards.timings.map((shard) => shard[name]));
    return {
      ...status,
      shards: status.shards.map((shard) => this.#shardMetrics(shard, known === undefined)),
      isDiskFull: this.#isDiskFull,
      sendQueueBytes,
      commit: total('commit'),
      fsync: histogramOf(threads.syncDurations),
      failover: histogramOf(this.#failovers),
      snapshotSave: total('save'),
      snapshotLoad: total('load'),
    };
  }

  #ask(): Promise<StoreStatus | undefined> {
    const status = this.#peer.status().catch(logBug);
    void status.then(() => {
      this.#query = undefined;
    });
    return within(status, STATUS_MS);
  }

  #shardMetrics(status: ShardStatus, includesData: boolean): ShardMetrics {
    const { shard, role, lastIndex, followers = {} } = status;
    const stored = role === 'leader' ? Object.entries(followers) : [];
    return {
      ...status,
      elections: this.#elections.get(shard)?.count ?? 0,
      unplannedFailovers: this.#unplannedFailovers.get(shard) ?? 0,
      reads: this.#readsOf(shard),
      lag: Object.fromEntries(stored.map(([name, index]) => [name, lastIndex - index])),
      ...(includesData && status.isHosted && { data: this.#dataOf(shard) }),
    };
  }

  #dataOf(shard: ShardId): ShardData | undefined {
    // The store may have closed since its worker replied.
    const data = attempt(() => native.statistics(this.#peer.shards.keyspaces[shard] ?? 0));
    return data && { keys: data.keys, memoryBytes: data.memoryBytes };
  }

  #readsOf(shard: ShardId): ReadCounts {
    // The store may have closed since its worker replied.
    const reads = attempt(() => native.machineReads(this.#peer.shards.keyspaces[shard] ?? 0));
    return reads ?? { leaderLease: 0, readLease: 0, commitPage: 0, barrier: 0 };
  }
}
