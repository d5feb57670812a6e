/** Checks that an archive can be restored, before a disaster depends on it. */

import { rethrowBug } from '../../../base/bugs.ts';
import { codeOf, messageOf } from '../../../base/kinds.ts';
import { shortageOf } from '../../../base/shortage.ts';
import type { RestorePoint } from '../../../disk/archive-origin.ts';
import { digest } from '../../../rdb/index.ts';
import type { Watched } from '../../../rdb/watched.ts';
import { Archive } from '../../archive/archive.ts';
import { isBase, type Step } from '../../archive/history.ts';
import { type LogObject, partsOf, type SnapshotObject } from '../../archive/layout.ts';
import { isDamage, type Objects } from '../../archive/objects.ts';
import { completeTips } from '../../archive/restore-plan.ts';
import type { Timelines } from '../../archive/timelines.ts';
import type { SnapshotIo } from '../../shard/platform.ts';
import { objectsOf } from '../replay.ts';
import { type ArchivedShard, batchesOf } from './archived-shard.ts';
import { OfflineMachine } from './offline-machine.ts';

/** The result of {@link Verification.run}. */
export interface Verified {
  /** Why a restore of the newest state would fail. Undefined if it would succeed. */
  readonly refusal: string | undefined;
  /** The number of objects with a valid checksum. */
  readonly objects: number;
  /** The number of snapshots that have the same data as the replay of the entries before them. */
  readonly snapshots: number;
  /**
   * One message per bad object. If `refusal` is undefined, a restore either needs none of these objects or cannot
   * detect the problem.
   */
  readonly problems: readonly string[];
}

/** One verification of an archive. Holds one shard in memory at a time, and avoids re-checking intact objects. */
export class Verification {
  readonly #timelines: Timelines;
  readonly #objects: Objects;
  readonly #io: SnapshotIo;
  readonly #watched: Required<Watched>;
  readonly #sound = new Set<string>();
  readonly #problems = new Set<string>();
  /** The objects that the trial restore has replayed, and the digests of the snapshots that it started from. */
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
   * Restores the newest state of `shards`, replays their earlier history, and then checks the remaining snapshots and
   * log objects, including those of earlier clusters. Rejects if the archive is unreachable or denies a read.
   */
  async run(shards: readonly ArchivedShard[]): Promise<Verified> {
    // List the restorable ranges before the trial restore, so that the restore reaches at least their ends even if a
    // running cluster keeps uploading.
    for (const shard of shards) await shard.spans().catch((error) => this.#damageOrThrow(error));
    const refusal = await this.#restore(shards).then(
      () => undefined,
      (error) => this.#damageOrThrow(error),
    );
    for (const shard of shards) {
      const spans = await shard.spans().catch((error) => void this.#problems.add(this.#damageOrThrow(error)));
      for (const { steps } of spans ?? []) await this.#replaySpan(shard, steps);
    }
    const { damage, damagedEarlier } = this.#timelines;
    for (const error of [...damagedEarlier.values(), ...(damage === undefined ? [] : [damage])])
      this.#problems.add(messageOf(error));
    await this.#checkObjects().catch((error) => this.#problems.add(this.#damageOrThrow(error)));
    return {
      refusal,
      objects: this.#sound.size,
      snapshots: this.#equalSnapshots,
      problems: [...this.#problems],
    };
  }

  /** Returns the message of an error that is caused by the content of the archive, and throws any other error. */
  #damageOrThrow(error: unknown): string {
    this.#watched.signal.throwIfAborted();
    rethrowBug(error);
    const code = codeOf(error);
    const isUnread = code === 'IO' || code === 'VERSION' || (code === 'ARCHIVE' && !isDamage(error));
    if (isUnread || shortageOf(error) !== undefined) throw error;
    return messageOf(error);
  }

  /** Runs a trial restore with the same functions as a real bootstrap, so it rejects if a real restore would fail. */
  async #restore(shards: readonly ArchivedShard[]): Promise<void> {
    const { end } = shards[0] as ArchivedShard;
    if (end === this.#timelines.present && this.#timelines.damage !== undefined) throw this.#timelines.damage;
    const points = await completeTips(this.#objects, end.timeline, end.manifest);
    const { storage, location, id } = this.#objects;
    const archive = new Archive(storage, { archive: location, mustExist: true, readOnly: true });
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
            `${this.#objects.location}/${name} cannot be used: the file before it, up to entry ${from.index}, is missing`,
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
    else this.#problems.add(`${this.#objects.location}/${snapshot} does not match the log entries before it`);
  }

  /**
   * Loads the first step, compares its digest with `replayed`, and replays the remaining steps. Returns the resulting
   * digest, or undefined after a failure.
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
      const reason = this.#damageOrThrow(error);
      const from =
        base?.kind === 'snapshot' ? `${this.#objects.location}/${base.name}` : `the start of ${shard.where}`;
      // An unreadable object is reported later by `#checkObjects`, unless retention has just deleted it.
      if (!isUnreadable) this.#problems.add(`the replay from ${from} fails: ${reason}`);
      return undefined;
    } finally {
      machine.close();
    }
  }

  /**
   * Checks an object and its parts. An object that has vanished since the listing is fine, because a running cluster
   * deletes expired ones. Retention deletes a snapshot before its parts, so a part counts as missing only if the
   * snapshot still exists.
   */
  async #checkObject(object: SnapshotObject | LogObject): Promise<void> {
    let missing: string | undefined;
    for (const part of object.kind === 'snapshot' ? partsOf(object) : []) {
      if (await this.#exists(part)) continue;
      // Stop at the first missing part: the snapshot is already useless, and a forged name can claim a million parts.
      missing = part;
      break;
    }
    if ((await this.#exists(object.name)) && missing !== undefined)
      this.#problems.add(`${this.#objects.location}/${missing} is missing`);
  }

  /** Returns whether an object exists. Verifies its checksum unless already done, and records damage as a problem. */
  async #exists(name: string): Promise<boolean> {
    if (this.#sound.has(name)) return true;
    try {
      const content = await this.#objects.find(name);
      if (content !== undefined) this.#count(name, content);
      return content !== undefined;
    } catch (error) {
      if (!isDamage(error)) throw error;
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
