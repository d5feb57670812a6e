/**
 * Follows the objects of one shard backwards, through the timelines (rule B3).
 *
 * An index alone does not identify an entry, because a roll call or a power failure lets a leader use it again. An index
 * with its term does, and it also identifies all entries before it. Each log object therefore names the mark before its
 * first entry, which is exactly the end of another object or the start of the timeline:
 *
 *     start --- log --- log --- log --- log          the chain that ends in the highest term is the history
 *                    |       `- log                  a deposed leader has uploaded this one late
 *                 snapshot
 */
import { codeOf } from '../../base/kinds.js';
import type { RestorePoint } from '../../disk/archive-origin.js';
import type { LogIndex, SnapshotMark } from '../../raft/types.js';
import {
  compareMarks,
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
} from './layout.js';
import { type Objects, unlessDamaged } from './objects.js';

/** One step on the way to a state. */
export type Step =
  /** The beginning of a timeline without keys. */
  | { readonly kind: 'empty'; readonly timeline: number }
  | (SnapshotObject & { readonly logId: string })
  /** The entries of this object up to `untilIndex`. */
  | (LogObject & { readonly untilIndex: LogIndex })
  /** The beginning of a restored timeline: the state continues at this mark. */
  | { readonly kind: 'start'; readonly timeline: number; readonly end: SnapshotMark };

/** Whether a replay can start from this step: a snapshot or an empty timeline start. */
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

/** Returns an upper bound for all restore points of a timeline. */
function endOf(timeline: number): RestorePoint {
  return { timeline, end: { term: Number.MAX_VALUE, index: 0 }, index: Number.MAX_VALUE };
}

const keyOf = ({ term, index }: SnapshotMark): string => `${term}-${index}`;

/** The cached listings of one shard in one timeline. */
interface Listed {
  readonly timeline: Pick<Timeline, 'number' | 'start' | 'logId'>;
  /** Sorted by `end`. */
  readonly snapshots: readonly SnapshotObject[];
  /** The log objects that end at `logsFrom` or later, sorted by `end`. `logsByEnd` indexes the same objects. */
  logs: readonly LogObject[];
  logsByEnd: ReadonlyMap<string, LogObject>;
  logsFrom: SnapshotMark | undefined;
  /** The names of the parts of all snapshots. */
  parts?: ReadonlySet<string>;
}

/** A placeholder for a missing timeline. It has no parent and no objects, so every chain ends there. */
function deadEnd(number: number): Listed {
  const timeline = { number, start: 'snapshots', logId: '' } as const;
  return { timeline, snapshots: [], logs: [], logsByEnd: new Map(), logsFrom: NO_ENTRY };
}

/** Resolves to undefined if the timeline does not exist, and rejects if it is damaged. */
function findTimeline(objects: Objects, number: number): Promise<Timeline | undefined> {
  return objects.timeline(number).catch(async (error) => {
    if (codeOf(error) !== 'ARCHIVE' || (await objects.find(names.timeline(number))) !== undefined)
      throw error;
    return undefined;
  });
}

/** The archived history of one shard. Listings are cached, so objects that arrive later are not seen. */
export class ShardHistory {
  readonly shard: number;
  readonly #objects: Objects;
  readonly #listed = new Map<number, Listed>();
  readonly #timelines: Map<number, Promise<Timeline | undefined>>;
  /** The most recent timeline that a chain referred to but that does not exist. Retention may have deleted it. */
  missingTimeline: number | undefined;

  constructor(objects: Objects, shard: number, timelines = new Map<number, Promise<Timeline | undefined>>()) {
    this.#objects = objects;
    this.shard = shard;
    this.#timelines = timelines;
  }

  /** Returns a history for each shard. Together, they read each timeline only once. */
  static ofShards(objects: Objects, shards: number): ShardHistory[] {
    const timelines = new Map<number, Promise<Timeline | undefined>>();
    return Array.from({ length: shards }, (_, shard) => new ShardHistory(objects, shard, timelines));
  }

  /** Returns a timeline's newest state, restorable or not. Undefined if it still awaits its first snapshot. */
  async tip(number: number): Promise<RestorePoint | undefined> {
    const listed = await this.#list(number);
    const newest = listed.snapshots.at(-1)?.end;
    await this.#listLogs(listed, newest ?? NO_ENTRY);
    const ends = [startOf(listed.timeline, this.shard), newest, listed.logs.at(-1)?.end];
    const end = ends
      .filter((mark) => mark !== undefined)
      .sort(compareMarks)
      .at(-1);
    return end && { timeline: number, end, index: end.index };
  }

  /** Returns all snapshots and log objects of a timeline, in the order of their ends. */
  async all(number: number): Promise<(SnapshotObject | LogObject)[]> {
    const listed = await this.#list(number);
    await this.#listLogs(listed, NO_ENTRY);
    return [...listed.logs, ...listed.snapshots].sort((left, right) => compareMarks(left.end, right.end));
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
    for (let { timeline: number, end, index } = point; ; ) {
      const listed = await this.#list(number);
      const { start, logId } = listed.timeline;
      const isPassed = end.index <= index;
      const snapshot = isPassed ? await this.#snapshotAt(listed, end, onIncomplete) : undefined;
      if (snapshot !== undefined) yield { ...snapshot, logId };
      const first = startOf(listed.timeline, this.shard);
      if (first === undefined || compareMarks(first, end) !== 0) {
        const log = await this.#logEndingAt(listed, end);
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

  /** Returns the newest state of a timeline that has all of its objects, or undefined if there is none. */
  async newestRestorable(number: number): Promise<RestorePoint | undefined> {
    // The tip is usually restorable, and checking it lists only the log after the last snapshot.
    const tip = await this.tip(number);
    if (tip === undefined || (await this.stepsTo(tip)) !== undefined) return tip;
    return this.#restorableUpTo(endOf(number));
  }

  /**
   * Yields all restorable spans up to the end of a timeline, newest first. A span starts at a snapshot whose
   * predecessor is missing. Before that gap, the search continues with the newest restorable object that has a lower
   * mark, or else in the parent timeline. A timeline that starts with snapshots has no parent.
   */
  async *spans(number: number): AsyncGenerator<Span> {
    for (let limit: RestorePoint | undefined = endOf(number); limit !== undefined; ) {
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
        // The walk goes past the snapshot that `tip` needs, and can hit a damaged earlier timeline. That only ends the
        // span.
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

  /** Returns a timeline's log objects whose predecessor is missing. An archive outage alone never produces these. */
  async orphans(number: number): Promise<LogObject[]> {
    const ends = new Set((await this.#ends(number)).map(keyOf));
    return (await this.#list(number)).logs.filter(({ from }) => !ends.has(keyOf(from)));
  }

  /** Returns the start of a timeline and the ends of its objects, in their order. */
  async #ends(number: number): Promise<SnapshotMark[]> {
    const first = startOf((await this.#list(number)).timeline, this.shard);
    return [...(first === undefined ? [] : [first]), ...(await this.all(number)).map(({ end }) => end)];
  }

  async #restorableUpTo(limit: RestorePoint): Promise<RestorePoint | undefined> {
    const { timeline } = limit;
    const broken = new Set<string>();
    for (const end of (await this.#ends(timeline)).reverse()) {
      if (broken.has(keyOf(end)) || compareMarks(end, limit.end) > 0) continue;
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
    const reading = this.#timelines.get(number) ?? findTimeline(this.#objects, number);
    this.#timelines.set(number, reading);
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
    end: SnapshotMark,
    onIncomplete?: (snapshot: SnapshotObject) => void,
  ): Promise<SnapshotObject | undefined> {
    const candidates = listed.snapshots.filter((one) => compareMarks(one.end, end) === 0);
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
   * Finds the log object that ends at `end`. A week has tens of thousands of log objects, so the first listing starts
   * at the preceding snapshot.
   */
  async #logEndingAt(listed: Listed, end: SnapshotMark): Promise<LogObject | undefined> {
    const isListed = listed.logsFrom !== undefined && compareMarks(listed.logsFrom, end) <= 0;
    const before = listed.snapshots.findLast((one) => compareMarks(one.end, end) < 0);
    // A caller that walks past the first listing will probably follow the whole chain, so list everything then.
    if (!isListed) await this.#listLogs(listed, (listed.logsFrom ? undefined : before?.end) ?? NO_ENTRY);
    return listed.logsByEnd.get(keyOf(end));
  }

  async #listLogs(listed: Listed, from: SnapshotMark): Promise<void> {
    if (listed.logsFrom !== undefined && compareMarks(listed.logsFrom, from) <= 0) return;
    const place = { timeline: listed.timeline.number, shard: this.shard };
    const listing = await this.#objects.storage.list(folders.log(place), names.beforeLog(place, from));
    listed.logs = logsIn(listing, place);
    listed.logsByEnd = new Map(listed.logs.map((log) => [keyOf(log.end), log]));
    listed.logsFrom = from;
  }
}
