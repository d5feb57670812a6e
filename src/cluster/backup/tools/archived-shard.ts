/** Reads the entries of one shard from an archive, without executing them. */

import { rethrowBug } from '../../../base/bugs.ts';
import { isError } from '../../../base/kinds.ts';
import type { RestorePoint } from '../../../disk/archive-origin.ts';
import type { ShardHistory, Span, Step } from '../../archive/history.ts';
import { compareEntryIds, newestEntryId, OBJECT_BYTES, type SnapshotObject } from '../../archive/layout.ts';
import { isDamage, unlessDamaged } from '../../archive/objects.ts';
import { completeTip } from '../../archive/restore-plan.ts';
import type { StoredTimeline, Timelines } from '../../archive/timelines.ts';
import { timeOf } from '../../entry-payload.ts';
import { type ListedEntry, listEntry } from '../../members/log-listing.ts';
import { EntryRequests } from '../../members/logged-requests.ts';
import { checkEntry, damagedEntry, entriesOf } from '../replay.ts';
import { type Crossing, crossingsOf, type LogStep, type TimedEntry } from './crossings.ts';

/** The most objects that a tool downloads at the same time. */
const DOWNLOADS_MAX = 8;

/**
 * A gapless range of history, with the times of its oldest state and of its last entry. Both are undefined if it has
 * no entry.
 */
export interface TimedSpan extends Span {
  readonly fromMs: number | undefined;
  readonly untilMs: number | undefined;
}

/** The timestamps of an entry. `groupMs` is missing if they come from an object's name. */
export interface Clocks {
  readonly wallMs: number;
  readonly groupMs?: number;
}

/** Which entries {@link ArchivedShard.search} returns. */
export interface EntrySearch {
  /** Only the entries with this command. */
  readonly command?: string | undefined;
  /** Also returns the first entries after this time. Default: the end of the history. */
  readonly aroundMs?: number | undefined;
  /** The maximum number of entries to return on each side of `aroundMs`. */
  readonly count: number;
}

/** One shard's archived history: the backups of one cluster (`end`), and the earlier backups that they build on. */
export class ArchivedShard {
  readonly timelines: Timelines;
  readonly end: StoredTimeline;
  readonly history: ShardHistory;
  #spans: Promise<TimedSpan[]> | undefined;

  constructor(timelines: Timelines, end: StoredTimeline, history: ShardHistory) {
    this.timelines = timelines;
    this.end = end;
    this.history = history;
  }

  /** Returns a reader for each shard of timeline `number`. Defaults to the timeline that a restore would load. */
  static allOf(timelines: Timelines, number: number | undefined): ArchivedShard[] {
    const end = timelines.get(number);
    return timelines.historiesOf(end.timeline).map((history) => new ArchivedShard(timelines, end, history));
  }

  get shard(): number {
    return this.history.shard;
  }

  /** The name of this shard in errors. */
  get where(): string {
    return `shard ${this.shard} in timeline ${this.end.timeline.number} of ${this.timelines.objects.location}`;
  }

  /** Whether a new cluster would accept the newest state (rule B6). */
  async isComplete(): Promise<boolean> {
    return (await completeTip(this.history, this.end.timeline.number, this.end.manifest)) !== undefined;
  }

  /**
   * Returns the wall-clock time up to which the backup is known to have all of this shard's writes, given its newest
   * restorable range. That is normally the time of the range's last entry, because having no later entry can mean
   * either an idle shard or stalled uploads. If the cluster's last manifest shows that nothing more was applied, the
   * result extends to the time of that report.
   */
  knownUntilMs({ tip, untilMs = 0 }: TimedSpan): number {
    const { manifest } = this.end;
    const hasAll = compareEntryIds(tip.end, newestEntryId(manifest?.shards[this.shard]?.applied)) >= 0;
    return Math.max(untilMs, hasAll ? (manifest?.atMs ?? 0) : 0);
  }

  /** Returns the gapless ranges of the shard's history that can be restored, newest first. */
  spans(): Promise<TimedSpan[]> {
    this.#spans ??= this.#readSpans();
    return this.#spans;
  }

  async #readSpans(): Promise<TimedSpan[]> {
    const spans: TimedSpan[] = [];
    try {
      for await (const span of this.history.spans(this.end.timeline.number)) {
        const untilMs = await this.timeAfter(span.steps);
        // Skip a restorable range without entries. The first cluster's empty initial state shows up as one after
        // retention has deleted the log that followed it.
        if (untilMs === undefined && spans.length > 0) continue;
        spans.push({ ...span, fromMs: await this.#timeOfBase(span.steps), untilMs });
      }
    } catch (error) {
      // Reading backwards may hit the damaged metadata of an earlier cluster's backups. Just stop there: the restorable
      // ranges found so far do not depend on it.
      const endsAtDamage = isDamage(error) && this.timelines.damagedEarlier.size > 0;
      if (spans.length === 0 || !endsAtDamage) throw error;
    }
    return spans;
  }

  async #timeOfBase(steps: readonly Step[]): Promise<number | undefined> {
    const first = steps.filter((step) => 'wallMs' in step).find(({ wallMs }) => wallMs > 0);
    if (first?.kind !== 'log') return first?.wallMs;
    return (await this.#clocksOf(first)).at(0)?.wallMs;
  }

  /** Returns the time of the last entry that these steps apply, or undefined if there is none. */
  async timeAfter(steps: readonly Step[]): Promise<number | undefined> {
    return (await this.clocksAfter(steps))?.wallMs;
  }

  /** Returns the wall-clock and monotonic timestamps of the last entry that these steps apply, if any. */
  async clocksAfter(steps: readonly (Step | SnapshotObject)[]): Promise<Clocks | undefined> {
    for (const step of steps.toReversed()) {
      if (!('wallMs' in step)) continue;
      // An object's name has the highest timestamp in it, which is not the last entry's if the clock was set back.
      const clocks = step.kind === 'log' ? (await this.#clocksOf(step)).at(-1) : step;
      if (clocks?.wallMs) return clocks;
    }
    return undefined;
  }

  /**
   * Returns the timestamps of a log object's entries. For a damaged object, falls back to the time in its name, so that
   * the rest of the history stays visible.
   */
  async #clocksOf(log: LogStep): Promise<Clocks[]> {
    const entries = (await this.entriesOf(log).catch(unlessDamaged)) ?? [log];
    return entries.filter(({ wallMs }) => wallMs > 0);
  }

  /** Returns the log objects in all restorable ranges of the shard's history, oldest first. */
  async logs(): Promise<LogStep[]> {
    return (await this.spans()).toReversed().flatMap(({ steps }) => logsIn(steps));
  }

  /** Downloads a log object, and returns its entries up to `log.untilIndex` with their timestamps. */
  async entriesOf(log: LogStep): Promise<TimedEntry[]> {
    const entries = [...entriesOf(await this.timelines.objects.get(log.name), log.from)];
    return entries
      .filter(({ index }) => index <= log.untilIndex)
      .map((entry) => {
        checkEntry(log, entry);
        const { wallMs = 0, groupMs = 0 } = timeOf(entry.payload) ?? {};
        return { ...entry, wallMs, groupMs };
      });
  }

  /**
   * Like {@link listEntry}, but throws `ARCHIVE` if the requests of the entry cannot be decoded.
   *
   * @param entries - All entries of `log`.
   */
  async describe(
    log: LogStep,
    entries: readonly TimedEntry[],
    { index, payload }: TimedEntry,
    command?: string,
  ): Promise<ListedEntry | undefined> {
    const requests = decoding(log, index, () => new EntryRequests(payload));
    if (requests.isIncomplete) await this.#addEarlierParts(requests, log, entries, index);
    return decoding(log, index, () => listEntry({ shard: this.shard, index, payload }, requests, command));
  }

  /** Throws `ARCHIVE` if the requests of the entry cannot be decoded. */
  checkRequests(log: LogStep, { index, payload }: TimedEntry): void {
    decoding(log, index, () => new EntryRequests(payload).commands());
  }

  /** Walks back from the entry `index` in `log` until its long requests are complete. They can begin in earlier objects. */
  async #addEarlierParts(
    requests: EntryRequests,
    log: LogStep,
    entries: readonly TimedEntry[],
    index: number,
  ): Promise<void> {
    const addBefore = (object: LogStep, earlier: readonly TimedEntry[], end = earlier.length) => {
      for (let at = end - 1; at >= 0 && requests.isIncomplete; at--) {
        const entry = earlier[at] as TimedEntry;
        decoding(object, entry.index, () => requests.addEarlier(entry.payload));
      }
    };
    addBefore(log, entries, index - log.from.index - 1);
    const logs = requests.isIncomplete ? await this.logs() : [];
    for (
      let at = logs.findLastIndex(({ name }) => name === log.name) - 1;
      at >= 0 && requests.isIncomplete;
      at--
    ) {
      const object = logs[at] as LogStep;
      addBefore(object, await this.entriesOf(object));
    }
  }

  /** Returns the positions in `logs` that `atMs` can refer to, oldest first. Undefined means the end of the log. */
  crossingsOf(logs: readonly LogStep[], atMs: number): Promise<(Crossing | undefined)[]> {
    const read = async (log: LogStep) => (await this.entriesOf(log)).filter(({ wallMs }) => wallMs > 0);
    return crossingsOf(logs, atMs, read, async (log) => (await read(log).catch(unlessDamaged)) ?? []);
  }

  /** Returns entries with requests, the oldest first. It downloads the log until it has found enough of them. */
  async search({ command, aroundMs = Number.MAX_VALUE, count }: EntrySearch): Promise<ListedEntry[]> {
    const logs = await this.logs();
    const crossing = (await this.crossingsOf(logs, aroundMs)).at(-1);
    const split = crossing?.at ?? logs.length;
    const index = crossing?.entry.index ?? 0;
    const before = await this.#collect(logs.slice(0, split + 1).reverse(), count, command, (entries, log) =>
      entries.filter((entry) => log !== logs[split] || entry.index < index).reverse(),
    );
    const after = await this.#collect(logs.slice(split), count, command, (entries, log) =>
      entries.filter((entry) => log !== logs[split] || entry.index >= index),
    );
    return [...before.reverse(), ...after];
  }

  /** Returns the first entry with requests after a restore point. Undefined if there is none, or it is unreadable. */
  async firstAfter({ timeline, end, index }: RestorePoint): Promise<ListedEntry | undefined> {
    const all = await this.logs();
    const own = all.filter(
      (log) => log.timeline === timeline && log.untilIndex > index && compareEntryIds(log.end, end) >= 0,
    );
    // If the same cluster archived nothing after the point, search the logs of later clusters from their start. They
    // may have been restored to an earlier point and reused indexes, so theirs are not comparable with `index`.
    const logs = own.length > 0 ? own : all.filter((log) => log.timeline > timeline);
    const select = (entries: TimedEntry[]) =>
      entries.filter((entry) => own.length === 0 || entry.index > index);
    return (await this.#collect(logs, 1, undefined, select).catch(unlessDamaged))?.at(0);
  }

  /** Collects up to `count` matching entries. Batches start at one object and double, since most searches end there. */
  async #collect(
    logs: readonly LogStep[],
    count: number,
    command: string | undefined,
    select: (entries: TimedEntry[], log: LogStep) => TimedEntry[],
  ): Promise<ListedEntry[]> {
    const found: ListedEntry[] = [];
    for (const batch of batchesOf(logs, 1)) {
      const read = async (log: LogStep) => ({ log, entries: await this.entriesOf(log) });
      for (const { log, entries } of await Promise.all(batch.map(read))) {
        for (const entry of select(entries, log)) {
          const listed = await this.describe(log, entries, entry, command);
          if (listed !== undefined && found.push(listed) === count) return found;
        }
      }
    }
    return found;
  }
}

/** Returns the result of `decode`, or throws `ARCHIVE` if the entry `index` is malformed. */
function decoding<T>(log: LogStep, index: number, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    // A forged length makes the decoder read beyond the payload.
    if (!isError(error) || error.name !== 'RangeError') rethrowBug(error);
    throw damagedEntry(log, index, 'its requests cannot be decoded');
  }
}

/**
 * Splits objects into batches for concurrent downloads. The first batch has up to `width` objects, and that limit then doubles.
 * Large objects end a batch early, because one log object can expand to 500 MiB.
 */
export function* batchesOf<T extends { readonly sizeBytes: number }>(
  objects: readonly T[],
  width = DOWNLOADS_MAX,
): Generator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  let countMax = width;
  for (const object of objects) {
    bytes += object.sizeBytes;
    if (batch.push(object) < countMax && bytes < DOWNLOADS_MAX * OBJECT_BYTES) continue;
    yield batch;
    batch = [];
    bytes = 0;
    countMax = Math.min(2 * countMax, DOWNLOADS_MAX);
  }
  if (batch.length > 0) yield batch;
}

/** Returns the log objects among these steps. */
export function logsIn(steps: readonly Step[]): LogStep[] {
  return steps.filter((step) => step.kind === 'log');
}
