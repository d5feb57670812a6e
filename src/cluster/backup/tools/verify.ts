/** Checks that an archive can be restored, before a disaster depends on it. */
import { isBase, type Step } from '../../../archive/history.js';
import { type LogObject, partsOf, type SnapshotObject } from '../../../archive/layout.js';
import type { Objects } from '../../../archive/objects.js';
import type { Timelines } from '../../../archive/timelines.js';
import { codeOf, messageOf } from '../../../base/kinds.js';
import { digest } from '../../../rdb/index.js';
import type { Watched } from '../../../rdb/watched.js';
import type { SnapshotIo } from '../../shard/platform.js';
import type { ArchivedShard } from './archived-shard.js';
import { incompleteText } from './moments.js';
import { OfflineMachine } from './offline-machine.js';

/** How many objects are checked at the same time. */
const DOWNLOADS = 8;

/** The result of {@link Verification.run}. */
export interface Verified {
  /** The number of objects with a right checksum. */
  readonly objects: number;
  /** The number of snapshots that have the same data as the replay of the entries before them. */
  readonly snapshots: number;
  /** Each names an object or a shard, and what is wrong with it. */
  readonly problems: readonly string[];
}

/** One check of an archive. It holds one shard in memory at a time, and downloads each sound object once. */
export class Verification {
  readonly #timelines: Timelines;
  readonly #objects: Objects;
  readonly #io: SnapshotIo;
  readonly #watched: Required<Watched>;
  readonly #sound = new Set<string>();
  readonly #problems: string[] = [];
  #equalSnapshots = 0;
  #doneBytes = 0;

  constructor(timelines: Timelines, io: SnapshotIo, watched: Required<Watched>) {
    this.#timelines = timelines;
    this.#objects = timelines.objects;
    this.#io = io;
    this.#watched = watched;
  }

  /** Replays the history of `shards`, and then checks the remaining objects of all timelines. Rejects if the archive is away. */
  async run(shards: readonly ArchivedShard[]): Promise<Verified> {
    for (const shard of shards) {
      const spans = await shard.spans();
      for (const { steps } of spans) await this.#replaySpan(shard, steps);
      if (!(await shard.isComplete())) this.#problems.push(incompleteText(shard, spans[0]));
    }
    for (const { timeline } of this.#timelines.all) {
      for (const history of this.#timelines.historiesOf(timeline)) {
        const all = await history.all(timeline.number);
        for (let at = 0; at < all.length; at += DOWNLOADS)
          await Promise.all(all.slice(at, at + DOWNLOADS).map((object) => this.#checkObject(object)));
        for (const { name, from } of await history.orphans(timeline.number))
          this.#problems.push(
            `${this.#objects.to}/${name} cannot be used: the file before it, up to entry ${from.index}, is missing`,
          );
      }
    }
    return { objects: this.#sound.size, snapshots: this.#equalSnapshots, problems: this.#problems };
  }

  async #replaySpan(shard: ArchivedShard, steps: readonly Step[]): Promise<void> {
    const bases = steps.flatMap((step, at) => (isBase(step) ? at : []));
    let replayed: string | undefined;
    for (const [number, at] of bases.entries())
      replayed = await this.#replaySection(shard, steps.slice(at, bases[number + 1]), replayed);
  }

  /**
   * Loads the first step, compares it with the digest `replayed`, and executes the others. Returns the digest after them, or
   * undefined after a failure.
   */
  async #replaySection(
    shard: ArchivedShard,
    steps: readonly Step[],
    replayed: string | undefined,
  ): Promise<string | undefined> {
    let isUnreadable = false;
    const get = async (name: string) => {
      const content = await this.#objects.get(name).catch((error) => {
        isUnreadable = true;
        throw error;
      });
      this.#count(name, content);
      return content;
    };
    const machine = new OfflineMachine(shard, { io: this.#io, get, onProgress: () => {} });
    const [base] = steps;
    const from =
      base?.kind === 'snapshot' ? `${this.#objects.to}/${base.name}` : `the start of ${shard.where}`;
    try {
      await machine.replay(steps.slice(0, 1));
      if (replayed === (await digest(machine.id))) this.#equalSnapshots++;
      else if (replayed !== undefined)
        this.#problems.push(`${from} does not match the log entries before it`);
      await machine.replay(steps.slice(1));
      return await digest(machine.id);
    } catch (error) {
      this.#watched.signal.throwIfAborted();
      if (codeOf(error) === 'IO') throw error;
      // The check of the objects names an unreadable one, unless the retention has just deleted it.
      if (!isUnreadable) this.#problems.push(`the replay from ${from} fails: ${messageOf(error)}`);
      return undefined;
    } finally {
      machine.close();
    }
  }

  /** A listed object that is gone is no problem, because a running owner deletes old ones. A snapshot goes before its parts. */
  async #checkObject(object: SnapshotObject | LogObject): Promise<void> {
    const missing: string[] = [];
    for (const part of object.kind === 'snapshot' ? partsOf(object) : [])
      if (!(await this.#exists(part))) missing.push(part);
    if (await this.#exists(object.name))
      for (const part of missing) this.#problems.push(`${this.#objects.to}/${part} is missing`);
  }

  /** Checks the checksum of an object, unless that was done before. */
  async #exists(name: string): Promise<boolean> {
    if (this.#sound.has(name)) return true;
    try {
      const content = await this.#objects.find(name);
      if (content !== undefined) this.#count(name, content);
      return content !== undefined;
    } catch (error) {
      if (codeOf(error) !== 'ARCHIVE') throw error;
      this.#problems.push(messageOf(error));
      return true;
    }
  }

  #count(name: string, content: Uint8Array): void {
    this.#watched.signal.throwIfAborted();
    this.#sound.add(name);
    this.#doneBytes += content.length;
    this.#watched.onProgress(this.#doneBytes, 0);
  }
}
