/** Records all that any process has applied. A roll call or a power failure forks a history, and both branches stay known. */
import { crc32 } from 'node:zlib';
import { NO_ENTRY } from '../../../src/cluster/archive/layout.js';
import type { ArchivedEntry } from '../../../src/cluster/backup/replay.js';
import { restoredMark } from '../../../src/disk/archive-origin.js';
import type { FoundingRecord } from '../../../src/disk/identity.js';
import { native } from '../../../src/native/addon.js';
import { generationOf, startOf } from '../../../src/raft/spread/generation.js';
import type { Entry, SnapshotMark, Term } from '../../../src/raft/types.js';
import { check } from '../checkers/violation.js';
import type { VirtualStateMachine } from '../state-machine.js';

/** A state that a shard has had. */
interface State {
  /** Of all keys. */
  readonly digest: string;
  /** The checksum of the entry that has led to it, and the term of the entry before. The first state has neither. */
  readonly checksum?: number;
  readonly previousTerm?: Term;
}

/** Names an entry in a message. */
export const textOf = ({ index, term }: SnapshotMark): string => `entry ${index} of term ${term}`;

const keyOf = ({ index, term }: SnapshotMark): string => `${term}-${index}`;

function emptyDigest(): string {
  const id = native.replicaCreate();
  const digest = native.digest(id);
  native.replicaClose(id);
  return digest;
}

/** The states of one shard of one store. */
export class Histories {
  readonly #name: string;
  readonly #first: SnapshotMark;
  readonly #founding: FoundingRecord;
  readonly #shard: number;
  readonly #states = new Map<string, State>();
  /** The last entry of each replica. */
  #positions = new WeakMap<VirtualStateMachine, SnapshotMark>();
  /** When each entry was applied first. No write is acknowledged earlier. */
  readonly #times: { readonly atMs: number; readonly mark: SnapshotMark }[] = [];

  /** @param digest - Of the state that the founding record names. Undefined if the cluster starts without data. */
  constructor(founding: FoundingRecord, shard: number, digest = emptyDigest()) {
    const { clusterId, origin } = founding;
    this.#founding = founding;
    this.#shard = shard;
    this.#name = `shard ${shard} of cluster ${clusterId.slice(0, 6)}`;
    this.#first = origin?.restored === undefined ? NO_ENTRY : restoredMark(origin.restored, shard);
    this.#states.set(keyOf(this.#first), { digest });
  }

  /** Returns the histories of a store that continues on its own after `term`. It uses the later terms and indexes again. */
  forkAfter(term: Term): Histories {
    const fork = new Histories(this.#founding, this.#shard, this.digestAt(this.#first));
    fork.#positions = this.#positions;
    for (const [key, state] of this.#states)
      if (Number.parseInt(key, 10) <= term) fork.#states.set(key, state);
    return fork;
  }

  /** Returns the digest of the keys after an entry, or undefined if no process has had that state. */
  find(mark: SnapshotMark): string | undefined {
    return this.#states.get(keyOf(mark))?.digest;
  }

  /** Returns the digest of the keys after an entry. It is a violation if no process has had that state. */
  digestAt(mark: SnapshotMark): string {
    const state = this.#states.get(keyOf(mark));
    check(state !== undefined, 'real history', () => `${this.#name} has never had ${textOf(mark)}`);
    return state.digest;
  }

  /** Returns the last entry that was new at `ms`. */
  newestAt(ms: number): SnapshotMark {
    return this.#times.findLast(({ atMs }) => atMs <= ms)?.mark ?? NO_ENTRY;
  }

  /** A replica has loaded a snapshot or the archive. The marks of earlier clusters are steps of a restore. */
  restored(replica: VirtualStateMachine, mark: SnapshotMark): void {
    if (mark.term < this.#first.term) return;
    // H11: the survivor of a shard begins a generation with the keys that it has.
    if (mark.index === startOf(generationOf(mark.term)).index && this.find(mark) === undefined) {
      const previous = this.#positions.get(replica);
      this.#states.set(keyOf(mark), {
        digest: previous ? this.digestAt(previous) : native.digest(replica.id),
      });
    }
    this.#positions.set(replica, mark);
    check(
      native.digest(replica.id) === this.digestAt(mark),
      'restored state',
      () => `${this.#name} has other keys at ${textOf(mark)} than the history had`,
    );
  }

  /** A replica has freed its keys, so it begins again with a snapshot or with the first entry. */
  dropped(replica: VirtualStateMachine): void {
    this.#positions.delete(replica);
  }

  /** A replica has applied an entry. */
  applied(replica: VirtualStateMachine, { index, term, kind, data }: Entry, nowMs: number): void {
    const mark = { index, term };
    const previous = this.#positions.get(replica) ?? NO_ENTRY;
    check(
      this.#states.has(keyOf(previous)),
      'restored state',
      () => `${this.#name} applies ${textOf(mark)} without the data of the archive`,
    );
    this.#positions.set(replica, mark);
    const payload = kind === 'configuration' ? new Uint8Array() : data;
    const digest = native.digest(replica.id);
    if (!this.#states.has(keyOf(mark))) {
      this.#states.set(keyOf(mark), { digest, checksum: crc32(payload), previousTerm: previous.term });
      this.#times.push({ atMs: nowMs, mark });
    }
    const isSame = this.follows(previous, { ...mark, payload }) && digest === this.digestAt(mark);
    check(isSame, 'state machine safety', () => `${this.#name} has two versions of ${textOf(mark)}`);
  }

  /** Whether a process has applied `entry` right after `previous`. */
  follows(previous: SnapshotMark, entry: ArchivedEntry): boolean {
    const { checksum, previousTerm } = this.#states.get(keyOf(entry)) ?? {};
    const isNext = entry.index === previous.index + 1 && previousTerm === previous.term;
    return isNext && checksum === crc32(entry.payload);
  }
}
