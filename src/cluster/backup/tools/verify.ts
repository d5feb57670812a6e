/** Checks that an archive can be restored, before a disaster depends on it. */
import { Archive } from '../../../archive/archive.js';
import { isBase, type Step } from '../../../archive/history.js';
import { type LogObject, partsOf, type SnapshotObject } from '../../../archive/layout.js';
import type { Objects } from '../../../archive/objects.js';
import { completeTips } from '../../../archive/restore-plan.js';
import type { Timelines } from '../../../archive/timelines.js';
import { codeOf, messageOf } from '../../../base/kinds.js';
import { shortageOf } from '../../../base/shortage.js';
import type { RestorePoint } from '../../../log/archive-origin.js';
import { digest } from '../../../rdb/index.js';
import type { Watched } from '../../../rdb/watched.js';
import type { SnapshotIo } from '../../shard/platform.js';
import { objectsOf } from '../replay.js';
import { type ArchivedShard, batchesOf } from './archived-shard.js';
import { OfflineMachine } from './offline-machine.js';

/** The result of {@link Verification.run}. */
export interface Verified {
  /** Why a restore of the newest state would fail. Undefined if it would succeed. */
  readonly refusal: string | undefined;
  /** The number of objects with a right checksum. */
  readonly objects: number;
  /** The number of snapshots that have the same data as the replay of the entries before them. */
  readonly snapshots: number;
  /** Each names an object, and what is wrong with it. Without a `refusal`, a restore needs none of these objects, or cannot notice the problem. */
  readonly problems: readonly string[];
}

/** One check of an archive. It holds one shard in memory at a time, and downloads each sound object once. */
export class Verification {
  readonly #timelines: Timelines;
  readonly #objects: Objects;
  readonly #io: SnapshotIo;
  readonly #watched: Required<Watched>;
  readonly #sound = new Set<string>();
  readonly #problems = new Set<string>();
  /** The objects that the trial restore has executed, and the digests of the snapshots with which it began. */
  readonly #restored = new Set<string>();
  readonly #digests = new Map<string, string>();
  #equalSnapshots = 0;
  #doneBytes = 0;

  constructor(timelines: Timelines, io: SnapshotIo, watched: Required<Watched>) {
    this.#timelines = timelines;
    this.#objects = timelines.objects;
    this.#io = io;
    this.#watched = watched;
  }

  /**
   * Restores the newest state of `shards`, replays their earlier history, and then checks the remaining objects of all
   * timelines. Rejects if the archive is away.
   */
  async run(shards: readonly ArchivedShard[]): Promise<Verified> {
    // The spans are listed first, so that the trial restore covers their ends even while the owner keeps uploading.
    for (const shard of shards) await shard.spans().catch((error) => this.#reasonOf(error));
    const refusal = await this.#restore(shards).then(
      () => undefined,
      (error) => this.#reasonOf(error),
    );
    for (const shard of shards) {
      const spans = await shard.spans().catch((error) => void this.#problems.add(this.#reasonOf(error)));
      for (const { steps } of spans ?? []) await this.#replaySpan(shard, steps);
    }
    const { damage, damagedEarlier } = this.#timelines;
    for (const error of [...damagedEarlier.values(), ...(damage === undefined ? [] : [damage])])
      this.#problems.add(messageOf(error));
    await this.#checkObjects().catch((error) => this.#problems.add(this.#reasonOf(error)));
    return {
      refusal,
      objects: this.#sound.size,
      snapshots: this.#equalSnapshots,
      problems: [...this.#problems],
    };
  }

  /** Returns the message of an error that is caused by the content of the archive, and throws any other error. */
  #reasonOf(error: unknown): string {
    this.#watched.signal.throwIfAborted();
    if (codeOf(error) === 'IO' || shortageOf(error) !== undefined) throw error;
    return messageOf(error);
  }

  /** Does what a cluster without data does, with the same functions, and so rejects if its restore would fail. */
  async #restore(shards: readonly ArchivedShard[]): Promise<void> {
    const { end } = shards[0] as ArchivedShard;
    if (end === this.#timelines.present && this.#timelines.damage !== undefined) throw this.#timelines.damage;
    const points = await completeTips(this.#objects, end.timeline, end.status);
    const { storage, to, id } = this.#objects;
    const archive = new Archive(storage, { to, mustExist: true, readOnly: true });
    for (const shard of shards) {
      const steps = await archive.stepsTo(id, shard.shard, points[shard.shard] as RestorePoint);
      const machine = this.#newMachine(shard, () => {});
      try {
        await machine.replay(steps.slice(0, 1));
        if (steps[0]?.kind === 'snapshot') this.#digests.set(steps[0].name, await digest(machine.id));
        await machine.replay(steps.slice(1));
      } finally {
        machine.close();
      }
      for (const { name } of objectsOf(steps)) this.#restored.add(name);
    }
  }

  #newMachine(shard: ArchivedShard, onUnreadable: () => void): OfflineMachine {
    const get = async (name: string) => {
      const content = await this.#objects.get(name).catch((error) => {
        onUnreadable();
        throw error;
      });
      this.#count(name, content);
      return content;
    };
    return new OfflineMachine(shard, { io: this.#io, get, onProgress: () => {} });
  }

  async #checkObjects(): Promise<void> {
    for (const { timeline } of this.#timelines.all) {
      for (const history of this.#timelines.historiesOf(timeline)) {
        for (const batch of batchesOf(await history.all(timeline.number)))
          await Promise.all(batch.map((object) => this.#checkObject(object)));
        for (const { name, from } of await history.orphans(timeline.number))
          this.#problems.add(
            `${this.#objects.to}/${name} cannot be used: the file before it, up to entry ${from.index}, is missing`,
          );
      }
    }
  }

  async #replaySpan(shard: ArchivedShard, steps: readonly Step[]): Promise<void> {
    const bases = steps.flatMap((step, at) => (isBase(step) ? at : []));
    let replayed: string | undefined;
    for (const [number, at] of bases.entries()) {
      const section = steps.slice(at, bases[number + 1]);
      const [base] = section;
      const isRestored =
        number === bases.length - 1 && objectsOf(section).every(({ name }) => this.#restored.has(name));
      if (!isRestored) replayed = await this.#replaySection(shard, section, replayed);
      else if (base?.kind === 'snapshot') this.#compare(base.name, this.#digests.get(base.name), replayed);
    }
  }

  /** Compares the digest of a snapshot with that of the replay before it, if both are known. */
  #compare(snapshot: string, loaded: string | undefined, replayed: string | undefined): void {
    if (loaded === undefined || replayed === undefined) return;
    if (loaded === replayed) this.#equalSnapshots++;
    else this.#problems.add(`${this.#objects.to}/${snapshot} does not match the log entries before it`);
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
    const machine = this.#newMachine(shard, () => {
      isUnreadable = true;
    });
    const [base] = steps;
    try {
      await machine.replay(steps.slice(0, 1));
      if (base?.kind === 'snapshot') this.#compare(base.name, await digest(machine.id), replayed);
      await machine.replay(steps.slice(1));
      return await digest(machine.id);
    } catch (error) {
      const reason = this.#reasonOf(error);
      const from =
        base?.kind === 'snapshot' ? `${this.#objects.to}/${base.name}` : `the start of ${shard.where}`;
      // The check of the objects names an unreadable one, unless the retention has just deleted it.
      if (!isUnreadable) this.#problems.add(`the replay from ${from} fails: ${reason}`);
      return undefined;
    } finally {
      machine.close();
    }
  }

  /** A listed object that is gone is no problem, because a running owner deletes old ones. A snapshot goes before its parts. */
  async #checkObject(object: SnapshotObject | LogObject): Promise<void> {
    let missing: string | undefined;
    for (const part of object.kind === 'snapshot' ? partsOf(object) : []) {
      if (await this.#exists(part)) continue;
      // One missing part makes the snapshot useless, and a forged name can announce a million of them.
      missing = part;
      break;
    }
    if ((await this.#exists(object.name)) && missing !== undefined)
      this.#problems.add(`${this.#objects.to}/${missing} is missing`);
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
      this.#problems.add(messageOf(error));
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
