import type { SessionId } from '../../src/cluster/entry-payload.js';
import { type MachineState, type Outcomes, Replica } from '../../src/cluster/shard/state-machine.js';
import { entryVersion } from '../../src/log/entry-version.js';
import { type NativeRoom, native } from '../../src/native/addon.js';
import type { ShardMemory } from '../../src/native/addon-spread.js';
import type { Entry, SnapshotMark } from '../../src/raft/types.js';

/** What a {@link VirtualReplica} reports, and how long entries take. */
export interface ReplicaOptions {
  /** Called after each entry. */
  readonly onApplied: (entry: Entry, replica: VirtualReplica) => void;
  /** Called when the keys of a snapshot are in the keyspace. */
  readonly onRestored: (index: number) => void;
  /** Called when the process frees the keys of the shard. */
  readonly onDropped: () => void;
  /** Returns the size and the limit of the shard. */
  readonly memory: () => ShardMemory | null;
  /** Called when the lease of a leader is published. `begins`: there was none before. */
  readonly onLease: (untilMs: number, begins: boolean) => void;
  /** Called when the read lease begins or is renewed. */
  readonly onReadLease: (untilMs: number) => void;
  /** Returns a key that the leader evicts with its next entry, if any. */
  readonly victim: () => string | undefined;
  /** Calls `finished` when a long entry has been executed. Returns false if the entry takes no time. */
  readonly execute: (entry: Entry, finished: () => void) => boolean;
}

/** Real time passes while an entry is executed, but no virtual time. */
const WAIT_MS = 60_000;

/** A time that the real lease clock does not reach. */
const NEVER_MS = 1e12;

/** The simulated releases have the same commands, so the addon executes all entries by its own rules. */
function withNativeVersion(entry: Entry): Entry {
  const { newest } = native.clusterVersions;
  if (entry.kind === 'configuration' || (entryVersion(entry) ?? newest) === newest) return entry;
  const data = Buffer.from(entry.data);
  data.writeUInt16LE(newest);
  return { ...entry, data };
}

/** The native replica, in virtual time. */
export class VirtualReplica extends Replica {
  readonly #options: ReplicaOptions;
  /** Until when the lease serves reads, on the lease clock. */
  leaseUntil = 0;
  readLeaseUntil = 0;
  #executing: { readonly entry: Entry; readonly own: SessionId } | undefined;

  constructor(id: number, options: ReplicaOptions) {
    super(id, WAIT_MS);
    this.#options = options;
  }

  override apply(entry: Entry, own: SessionId): Outcomes | 'pending' {
    if (!this.#options.execute(entry, () => this.onFinished())) return this.#apply(entry, own);
    this.#executing = { entry, own };
    return 'pending';
  }

  override collect(): Outcomes {
    if (this.#executing === undefined) throw new TypeError('no entry is being executed');
    const { entry, own } = this.#executing;
    this.#executing = undefined;
    return this.#apply(entry, own);
  }

  override restore(mark: SnapshotMark, state: MachineState): void {
    super.restore(mark, state);
    this.#options.onRestored(mark.index);
  }

  override drop(): void {
    super.drop();
    this.#options.onDropped();
  }

  override memory(): ShardMemory | null {
    return this.#options.memory();
  }

  /** The native gate compares leases with the real clock, so it stays closed. */
  override publishLease(untilMs: number): void {
    const begins = this.leaseUntil === 0 && untilMs > 0;
    this.leaseUntil = untilMs;
    if (untilMs > 0) this.#options.onLease(untilMs, begins);
  }

  /** The native gate is open for as long as a lease is published. Callers compare its end with the simulated clock. */
  override publishReadLease(untilMs: number): void {
    this.readLeaseUntil = untilMs;
    super.publishReadLease(untilMs > 0 ? NEVER_MS : 0);
    if (untilMs > 0) this.#options.onReadLease(untilMs);
  }

  override mark(entry: Entry): void {
    super.mark(withNativeVersion(entry));
  }

  /** A real memory limit would evict the lists, and its choice of keys does not follow from the seed. */
  override planEviction(): NativeRoom | undefined {
    const key = this.#options.victim();
    if (key === undefined) return undefined;
    const eviction = Buffer.from(`*3\r\n$14\r\nHOLDFAST.EVICT\r\n$1\r\n\0\r\n$${key.length}\r\n${key}\r\n`);
    return { full: false, more: false, eviction, bytes: 2 ** 40 };
  }

  #apply(entry: Entry, own: SessionId): Outcomes {
    const outcomes = super.apply(withNativeVersion(entry), own);
    this.#options.onApplied(entry, this);
    return outcomes === 'pending' ? undefined : outcomes;
  }
}
