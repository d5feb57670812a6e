/** Records all that any process has applied. A roll call or a power failure forks a history, and both branches stay known. */
import { crc32 } from 'node:zlib';
import { NO_ENTRY } from '../../../src/cluster/archive/layout.ts';
import type { ArchivedEntry } from '../../../src/cluster/backup/replay.ts';
import { restoredEntryId } from '../../../src/disk/archive-origin.ts';
import type { BootstrapRecord } from '../../../src/disk/identity.ts';
import { native } from '../../../src/native/addon.ts';
import { generationOf, startOf } from '../../../src/raft/partial/generation.ts';
import type { Entry, EntryId, Term } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';
import type { VirtualStateMachine } from '../state-machine.ts';

/** A state that a shard has had. */
interface State {
  /** Of all keys. */
  readonly digest: string;
  /** The checksum of the entry that has led to it, and the term of the entry before. The first state has neither. */
  readonly checksum?: number;
  readonly previousTerm?: Term;
}

/** Names an entry in a message. */
export const textOf = ({ index, term }: EntryId): string => `entry ${index} of term ${term}`;

const keyOf = ({ index, term }: EntryId): string => `${term}-${index}`;

function emptyDigest(): string {
  const id = native.machineCreate();
  const digest = native.digest(id);
  native.machineClose(id);
  return digest;
}

/** The states of one shard of one store. */
export class Histories {
  readonly #name: string;
  readonly #first: EntryId;
  readonly #bootstrap: BootstrapRecord;
  readonly #shard: number;
  readonly #states = new Map<string, State>();
  /** The last entry of each replica. */
  #positions = new WeakMap<VirtualStateMachine, EntryId>();
  /** When each entry was applied first. No write is acknowledged earlier. */
  readonly #times: { readonly atMs: number; readonly entryId: EntryId }[] = [];

  /** @param digest - Of the state that the bootstrap record names. Undefined if the cluster starts without data. */
  constructor(bootstrap: BootstrapRecord, shard: number, digest = emptyDigest()) {
    const { clusterId, origin } = bootstrap;
    this.#bootstrap = bootstrap;
    this.#shard = shard;
    this.#name = `shard ${shard} of cluster ${clusterId.slice(0, 6)}`;
    this.#first = origin?.restored === undefined ? NO_ENTRY : restoredEntryId(origin.restored, shard);
    this.#states.set(keyOf(this.#first), { digest });
  }

  /** Returns the histories of a store that continues on its own after `term`. It uses the later terms and indexes again. */
  forkAfter(term: Term): Histories {
    const fork = new Histories(this.#bootstrap, this.#shard, this.digestAt(this.#first));
    fork.#positions = this.#positions;
    for (const [key, state] of this.#states)
      if (Number.parseInt(key, 10) <= term) fork.#states.set(key, state);
    return fork;
  }

  /** Returns the digest of the keys after an entry, or undefined if no process has had that state. */
  find(entryId: EntryId): string | undefined {
    return this.#states.get(keyOf(entryId))?.digest;
  }

  /** Returns the digest of the keys after an entry. It is a violation if no process has had that state. */
  digestAt(entryId: EntryId): string {
    const state = this.#states.get(keyOf(entryId));
    check(state !== undefined, 'real history', () => `${this.#name} has never had ${textOf(entryId)}`);
    return state.digest;
  }

  /** Returns the last entry that was new at `ms`. */
  newestAt(ms: number): EntryId {
    return this.#times.findLast(({ atMs }) => atMs <= ms)?.entryId ?? NO_ENTRY;
  }

  /** A replica has loaded a snapshot or the archive. The entry ids of earlier clusters are steps of a restore. */
  restored(machine: VirtualStateMachine, entryId: EntryId): void {
    if (entryId.term < this.#first.term) return;
    // H11: the survivor of a shard begins a generation with the keys that it has.
    if (entryId.index === startOf(generationOf(entryId.term)).index && this.find(entryId) === undefined) {
      const previous = this.#positions.get(machine);
      this.#states.set(keyOf(entryId), {
        digest: previous ? this.digestAt(previous) : native.digest(machine.id),
      });
    }
    this.#positions.set(machine, entryId);
    check(
      native.digest(machine.id) === this.digestAt(entryId),
      'restored state',
      () => `${this.#name} has other keys at ${textOf(entryId)} than the history had`,
    );
  }

  /** A replica has freed its keys, so it begins again with a snapshot or with the first entry. */
  dropped(machine: VirtualStateMachine): void {
    this.#positions.delete(machine);
  }

  /** A replica has applied an entry. */
  applied(machine: VirtualStateMachine, { index, term, kind, data }: Entry, nowMs: number): void {
    const entryId = { index, term };
    const previous = this.#positions.get(machine) ?? NO_ENTRY;
    check(
      this.#states.has(keyOf(previous)),
      'restored state',
      () => `${this.#name} applies ${textOf(entryId)} without the data of the archive`,
    );
    this.#positions.set(machine, entryId);
    const payload = kind === 'configuration' ? new Uint8Array() : data;
    const digest = native.digest(machine.id);
    if (!this.#states.has(keyOf(entryId))) {
      this.#states.set(keyOf(entryId), { digest, checksum: crc32(payload), previousTerm: previous.term });
      this.#times.push({ atMs: nowMs, entryId });
    }
    const isSame = this.follows(previous, { ...entryId, payload }) && digest === this.digestAt(entryId);
    check(isSame, 'state machine safety', () => `${this.#name} has two versions of ${textOf(entryId)}`);
  }

  /** Whether a process has applied `entry` right after `previous`. */
  follows(previous: EntryId, entry: ArchivedEntry): boolean {
    const { checksum, previousTerm } = this.#states.get(keyOf(entry)) ?? {};
    const isNext = entry.index === previous.index + 1 && previousTerm === previous.term;
    return isNext && checksum === crc32(entry.payload);
  }
}
