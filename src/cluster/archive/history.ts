/**
 * Follows the objects of one shard backwards, across earlier restores and rewinds (rule B3).
 *
 * An index alone does not identify an entry, because a lost majority or a power failure lets a leader use it again. An
 * index with its term does, and it also identifies all entries before it. Each log object therefore names the entry id
 * before its first entry, which is exactly the end of another object or the start of the timeline:
 *
 *     start --- log --- log --- log --- log          the chain that ends in the highest term is the history
 *                    |       `- log                  a deposed leader has uploaded this one late
 *                 snapshot
 */
import type { RestorePoint } from '../../disk/archive-origin.ts';
import type { EntryId, LogIndex } from '../../raft/types.ts';
import { endsAfter, isEarlierObject, refuseEarlierLayout } from './earlier-layout.ts';
import {
  compareEntryIds,
  folders,
  type LogObject,
  logsIn,
  NO_ENTRY,
  names,
  partsOf,
  type SnapshotObject,
  snapshotsIn,
  startOf,
  type Timeline,
} from './layout.ts';
import { type Objects, unlessDamaged } from './objects.ts';
import type { StoredObject } from './storage/storage.ts';

/** One step of a restore: start empty, load a snapshot, replay a log object, or switch to the next cluster's log. */
export type Step =
  /** The initial state of a cluster that started with no keys. */
  | { readonly kind: 'empty'; readonly timeline: number }
  | (SnapshotObject & { readonly logId: string })
  /** The entries of this object up to `untilIndex`. */
  | (LogObject & { readonly untilIndex: LogIndex })
  /**
   * Marks where an earlier restore or rewind continued from the state that the preceding steps produce. The next
   * cluster's log starts after the entry id `end`.
   */
  | { readonly kind: 'start'; readonly timeline: number; readonly end: EntryId };

/**
 * Whether a restore can start at this step without any earlier data: a snapshot, or a cluster's initial empty state.
 */
export function isBase({ kind }: Step): boolean {
  return kind === 'snapshot' || kind === 'empty';
}

/** A gapless range of history, in which the state after every entry can be restored. */
export interface Span {
  /** Oldest first. The first step is a snapshot or an empty start. */
  readonly steps: readonly Step[];
  /** The state after the last step. */
  readonly tip: RestorePoint;
}

/** Returns a sentinel that sorts after every restore point in `timeline`. */
function endOf(timeline: number): RestorePoint {
  return { timeline, end: { term: Number.MAX_VALUE, index: 0 }, index: Number.MAX_VALUE };
}

const keyOf = ({ term, index }: EntryId): string => `${term}-${index}`;

/** The cached listings of one shard's snapshots and log objects in one timeline. */
interface Listed {
  readonly timeline: Pick<Timeline, 'number' | 'start' | 'logId'>;
  /** Sorted by `end`. */
  readonly snapshots: readonly SnapshotObject[];
  /** The objects of a development build among those listed so far. This release cannot read them. */
  earlier: readonly StoredObject[];
  /** The log objects that end at `logsFrom` or later, sorted by `end`. `logsByEnd` indexes the same objects. */
  logs: readonly LogObject[];
  logsByEnd: ReadonlyMap<string, readonly LogObject[]>;
  logsFrom: EntryId | undefined;
  /** The names of the parts of all snapshots. */
  parts?: ReadonlySet<string>;
}

/**
 * Returns an empty listing for a timeline that is missing from the archive, so that a backward search for a snapshot
 * stops there.
 */
function deadEnd(number: number): Listed {
  const timeline = { number, start: 'snapshots', logId: '' } as const;
  return {
    timeline,
    snapshots: [],
    earlier: [],
    logs: [],
    logsByEnd: new Map(),
    logsFrom: NO_ENTRY,
  };
}

/** The archived history of one shard. Listings are cached, so objects that arrive later are not seen. */
export class ShardHistory {
  readonly shard: number;
  readonly #objects: Objects;
  readonly #listed = new Map<number, Listed>();
  readonly #timelines: Map<number, Promise<Timeline | undefined>>;
  /** The results of `#continuesChain`, by object and index. Without them, nested checks would take exponential time. */
  readonly #continues = new Map<string, boolean>();
  /** The number of the last timeline that was looked up but does not exist. Retention may have deleted it. */
  missingTimeline: number | undefined;

  constructor(objects: Objects, shard: number, timelines = new Map<number, Promise<Timeline | undefined>>()) {
    this.#objects = objects;
    this.shard = shard;
    this.#timelines = timelines;
  }

  /** Returns a history for each shard. They share a cache, so each `timelines/N` object is downloaded only once. */
  static ofShards(objects: Objects, shards: number): ShardHistory[] {
    const timelines = new Map<number, Promise<Timeline | undefined>>();
    return Array.from({ length: shards }, (_, shard) => new ShardHistory(objects, shard, timelines));
  }

  /**
   * Returns the shard's newest state in timeline `number`, restorable or not. Undefined if the cluster already had data
   * when it began that timeline, and has uploaded nothing for this shard yet.
   */
  async tip(number: number): Promise<RestorePoint | undefined> {
    const listed = await this.#list(number);
    const newest = listed.snapshots.at(-1)?.end;
    await this.#listLogs(listed, newest ?? NO_ENTRY);
    const ends = [startOf(listed.timeline, this.shard), newest, listed.logs.at(-1)?.end];
    const end = ends
      .filter((entryId) => entryId !== undefined)
      .sort(compareEntryIds)
      .at(-1);
    return end && { timeline: number, end, index: end.index };
  }

  /**
   * V8: throws `VERSION` if a development build has stored writes in timeline `number` that a restore to `tip` would miss.
   *
   * @param tip - Undefined if an object is missing, which such a build may have stored under another name.
   */
  async refuseEarlierWrites(number: number, tip: RestorePoint | undefined): Promise<void> {
    const { earlier } = await this.#list(number);
    refuseEarlierLayout(earlier.filter((object) => tip === undefined || endsAfter(object, tip.end)));
  }

  /** Whether timeline `number` now has a snapshot that is not in the cached listing. */
  async hasNewSnapshot(number: number): Promise<boolean> {
    const known = new Set((await this.#list(number)).snapshots.map(({ name }) => name));
    // The cached listing of a missing timeline is empty, so all its snapshots would look new.
    if (this.missingTimeline === number) return false;
    const place = { timeline: number, shard: this.shard };
    const listing = await this.#objects.storage.list(folders.snapshots(place));
    return snapshotsIn(listing, place).some(({ name }) => !known.has(name));
  }

  /** Returns the cluster version of the shard's newest objects in timeline `number`, or 0 if there are none. */
  async newestVersion(number: number): Promise<number> {
    const listed = await this.#list(number);
    const snapshot = listed.snapshots.at(-1);
    await this.#listLogs(listed, snapshot?.end ?? NO_ENTRY);
    return Math.max(snapshot?.version ?? 0, listed.logs.at(-1)?.version ?? 0);
  }

  /** Returns all of the shard's snapshots and log objects in timeline `number`, sorted by their last entry. */
  async all(number: number): Promise<(SnapshotObject | LogObject)[]> {
    const listed = await this.#list(number);
    await this.#listLogs(listed, NO_ENTRY);
    return [...listed.logs, ...listed.snapshots].sort((left, right) => compareEntryIds(left.end, right.end));
  }

  /**
   * Yields the steps that lead to `point`, newest first. Continues past a snapshot as long as older log objects exist,
   * and stops at a missing link.
   *
   * @param onIncomplete - Called for each snapshot that the walk skips because a part is missing.
   */
  async *backwards(
    point: RestorePoint,
    onIncomplete?: (snapshot: SnapshotObject) => void,
  ): AsyncGenerator<Step> {
    for (let { timeline: number, end, index } = point; ;) {
      const listed = await this.#list(number);
      const { start, logId } = listed.timeline;
      const isPassed = end.index <= index;
      const snapshot = isPassed ? await this.#snapshotAt(listed, end, onIncomplete) : undefined;
      if (snapshot !== undefined) yield { ...snapshot, logId };
      const first = startOf(listed.timeline, this.shard);
      if (first === undefined || compareEntryIds(first, end) !== 0) {
        const log = await this.#logEndingAt(listed, end, index);
        if (log === undefined) return;
        yield { ...log, untilIndex: Math.min(index, end.index) };
        end = log.from;
        continue;
      }
      const parent = typeof start === 'string' ? undefined : start.points[this.shard];
      if (parent === undefined) return yield { kind: 'empty', timeline: number };
      if (isPassed) yield { kind: 'start', timeline: number, end };
      number = parent.timeline;
      end = parent.end;
      index = Math.min(index, parent.index);
    }
  }

  /** Returns the steps from the newest snapshot before `point` up to it, or undefined if an object between them is missing. */
  async stepsTo(point: RestorePoint): Promise<Step[] | undefined> {
    const steps: Step[] = [];
    for await (const step of this.backwards(point)) {
      steps.push(step);
      if (isBase(step)) return steps.reverse();
    }
    return undefined;
  }

  /** Returns the shard's newest state in timeline `number` for which no object is missing, if there is one. */
  async newestRestorable(number: number): Promise<RestorePoint | undefined> {
    // The newest state is usually restorable, and checking it lists only the log after the last snapshot.
    const tip = await this.tip(number);
    if (tip === undefined || (await this.stepsTo(tip)) !== undefined) return tip;
    return this.#restorableUpTo(endOf(number));
  }

  /**
   * Yields the gapless, restorable ranges of the shard's history, newest first, from timeline `number` backwards. After
   * a gap, the search resumes at the newest restorable object before the gap, or else in the timeline that the cluster
   * was restored from, if any.
   */
  async *spans(number: number): AsyncGenerator<Span> {
    for (let limit: RestorePoint | undefined = endOf(number); limit !== undefined;) {
      const tip: RestorePoint | undefined = await this.#restorableUpTo(limit);
      if (tip === undefined) {
        const { start }: Listed['timeline'] = (await this.#list(limit.timeline)).timeline;
        limit = typeof start === 'string' ? undefined : start.points[this.shard];
        continue;
      }
      const chain: Step[] = [];
      try {
        for await (const step of this.backwards(tip)) chain.push(step);
      } catch (error) {
        // Reading backwards can run into a damaged backup of an earlier cluster. If a snapshot or empty initial state
        // was already found, the steps from there on are restorable, so ignore the damage.
        if (!chain.some(isBase)) throw error;
        unlessDamaged(error);
      }
      const steps = chain.slice(0, chain.findLastIndex(isBase) + 1).reverse();
      yield { steps, tip };
      const [base] = steps;
      if (base?.kind !== 'snapshot') return;
      limit = { ...endOf(base.timeline), end: { term: base.end.term, index: base.end.index - 1 } };
    }
  }

  /**
   * Returns the log objects in timeline `number` whose preceding object is missing. An archive outage alone never
   * produces these.
   */
  async orphans(number: number): Promise<LogObject[]> {
    const ends = new Set((await this.#ends(number)).map(keyOf));
    return (await this.#list(number)).logs.filter(({ from }) => !ends.has(keyOf(from)));
  }

  /**
   * Returns, in order, the entry ids that a log object can follow in timeline `number`: the initial entry id, if any,
   * and the last entry of each snapshot and log object.
   */
  async #ends(number: number): Promise<EntryId[]> {
    const first = startOf((await this.#list(number)).timeline, this.shard);
    return [...(first === undefined ? [] : [first]), ...(await this.all(number)).map(({ end }) => end)];
  }

  async #restorableUpTo(limit: RestorePoint): Promise<RestorePoint | undefined> {
    const { timeline } = limit;
    const broken = new Set<string>();
    for (const end of (await this.#ends(timeline)).reverse()) {
      if (broken.has(keyOf(end)) || compareEntryIds(end, limit.end) > 0) continue;
      const point = { timeline, end, index: Math.min(end.index, limit.index) };
      for await (const step of this.backwards(point)) {
        if (isBase(step)) return point;
        if (step.kind === 'log' && step.timeline === timeline) broken.add(keyOf(step.end));
      }
    }
    return undefined;
  }

  async #list(number: number): Promise<Listed> {
    const known = this.#listed.get(number);
    if (known !== undefined) return known;
    const place = { timeline: number, shard: this.shard };
    const reading = this.#timelines.getOrInsertComputed(number, () => this.#objects.findTimeline(number));
    const [timeline, listing] = await Promise.all([
      reading,
      this.#objects.storage.list(folders.snapshots(place)),
    ]);
    if (timeline === undefined) this.missingTimeline = number;
    const listed: Listed =
      timeline === undefined
        ? deadEnd(number)
        : {
            timeline,
            snapshots: snapshotsIn(listing, place),
            earlier: listing.filter(isEarlierObject),
            logs: [],
            logsByEnd: new Map(),
            logsFrom: undefined,
          };
    this.#listed.set(number, listed);
    return listed;
  }

  /**
   * Returns the most recently stored complete snapshot at `end`. There can be several, because an idle shard repairs a
   * damaged snapshot by uploading another at the same entry.
   */
  async #snapshotAt(
    listed: Listed,
    end: EntryId,
    onIncomplete?: (snapshot: SnapshotObject) => void,
  ): Promise<SnapshotObject | undefined> {
    const candidates = listed.snapshots.filter((one) => compareEntryIds(one.end, end) === 0);
    for (const snapshot of candidates.sort((left, right) => right.storedAtMs - left.storedAtMs)) {
      if (await this.#hasParts(listed, snapshot)) return snapshot;
      onIncomplete?.(snapshot);
    }
    return undefined;
  }

  /** Whether all parts exist. A restore skips an incomplete snapshot, and uses the previous one plus the log. */
  async #hasParts(listed: Listed, snapshot: SnapshotObject): Promise<boolean> {
    listed.parts ??= new Set(
      (await this.#objects.storage.list(folders.parts(snapshot))).map(({ name }) => name),
    );
    return partsOf(snapshot).every((name) => listed.parts?.has(name));
  }

  /**
   * Finds the log object that ends at `end`, for a restore up to `index`. A week has tens of thousands of log objects, so the first listing starts
   * at the preceding snapshot.
   */
  async #logEndingAt(listed: Listed, end: EntryId, index: LogIndex): Promise<LogObject | undefined> {
    const isListed = listed.logsFrom !== undefined && compareEntryIds(listed.logsFrom, end) <= 0;
    const before = listed.snapshots.findLast((one) => compareEntryIds(one.end, end) < 0);
    // On the first lookup, list only the log objects since the preceding snapshot. A caller that then asks for an older
    // object will probably keep going back, so list the whole log in that case.
    if (!isListed) await this.#listLogs(listed, (listed.logsFrom ? undefined : before?.end) ?? NO_ENTRY);
    const logs = listed.logsByEnd.get(keyOf(end)) ?? [];
    const last = logs.at(-1);
    if (logs.length <= 1) return last;
    // Two processes have uploaded up to the same entry, from different ones. A lost object may precede only one of them.
    // A copied directory can reuse an entry id, so the checksum must match too.
    const candidates = logs.filter(({ endCrc }) => endCrc === last?.endCrc).reverse();
    for (const log of candidates) if (await this.#continuesChain(log, index)) return log;
    return last;
  }

  /** Whether the objects before `log` lead back to a snapshot from which the state at `index` can be restored. */
  async #continuesChain({ name, timeline, from }: LogObject, index: LogIndex): Promise<boolean> {
    const point = { timeline, end: from, index: Math.min(index, from.index) };
    const key = `${name} ${point.index}`;
    const known = this.#continues.get(key);
    if (known !== undefined) return known;
    const steps = await this.stepsTo(point).catch(unlessDamaged);
    this.#continues.set(key, steps !== undefined);
    return steps !== undefined;
  }

  async #listLogs(listed: Listed, from: EntryId): Promise<void> {
    if (listed.logsFrom !== undefined && compareEntryIds(listed.logsFrom, from) <= 0) return;
    const place = { timeline: listed.timeline.number, shard: this.shard };
    const listing = await this.#objects.storage.list(folders.log(place), names.beforeLog(place, from));
    const logs = logsIn(listing, place);
    listed.earlier = [...listed.earlier, ...listing.filter(isEarlierObject)];
    // V8: the objects of a development build are only ignored if a restore has somewhere else to start.
    const start = startOf(listed.timeline, this.shard);
    const isFirst = (log: LogObject) => start !== undefined && compareEntryIds(log.from, start) === 0;
    if (listed.snapshots.length === 0 && !logs.some(isFirst)) refuseEarlierLayout(listed.earlier);
    listed.logs = logs;
    listed.logsByEnd = Map.groupBy(listed.logs, ({ end }) => keyOf(end));
    listed.logsFrom = from;
  }
}
