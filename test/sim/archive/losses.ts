/** The objects that the archive has lost, and which failures of a restore they explain (rule B6). */
import type { ShardHistory, Step } from '../../../src/cluster/archive/history.ts';
import {
  compareEntryIds,
  NO_ENTRY,
  newestEntryId,
  partsOf,
  type Timeline,
} from '../../../src/cluster/archive/layout.ts';
import { type RestorePoint, restoredEntryId } from '../../../src/disk/archive-origin.ts';
import type { EntryId } from '../../../src/raft/types.ts';

/** A log object, a snapshot or a part. */
export interface Loss {
  readonly name: string;
  readonly timeline: number;
  readonly shard: number;
  /** The entry with which the log object or the snapshot ends. */
  readonly end: EntryId;
}

/** Returns the objects that these steps of a restore read. */
export function objectsOf(steps: readonly Step[]): Loss[] {
  return steps.flatMap((step) => {
    if (!('name' in step)) return [];
    const { timeline, shard, end } = step;
    const names = step.kind === 'snapshot' ? [step.name, ...partsOf(step)] : [step.name];
    return names.map((name) => ({ name, timeline, shard, end }));
  });
}

/** The checkers accept an incomplete chain only if it needs one of these objects. */
export class Losses {
  /** When the last object was lost. */
  lastAtMs = Number.NEGATIVE_INFINITY;
  readonly #all: Loss[] = [];
  readonly #timelines: ReadonlyMap<number, Timeline>;

  constructor(timelines: ReadonlyMap<number, Timeline>) {
    this.#timelines = timelines;
  }

  add(loss: Loss, nowMs: number): void {
    this.#all.push(loss);
    this.lastAtMs = nowMs;
  }

  /** Returns the last entry that a lost object of this shard and timeline has had. */
  newestIn(timeline: number, shard: number): EntryId {
    return newestEntryId(NO_ENTRY, ...this.#in(timeline, shard).map(({ end }) => end));
  }

  /** Whether the walk from `point` to its snapshot reaches an entry with which a lost object has ended. */
  async explain(history: ShardHistory, point: RestorePoint): Promise<boolean> {
    const { shard } = history;
    const isLost = (timeline: number, entryId: EntryId): boolean => {
      if (this.#in(timeline, shard).some(({ end }) => compareEntryIds(end, entryId) === 0)) return true;
      const { start = 'empty' } = this.#timelines.get(timeline) ?? {};
      if (typeof start === 'string' || compareEntryIds(restoredEntryId(start, shard), entryId) !== 0)
        return false;
      const parent = start.points[shard];
      return parent !== undefined && isLost(parent.timeline, parent.end);
    };
    if (isLost(point.timeline, point.end)) return true;
    for await (const step of history.backwards(point))
      if (step.kind !== 'empty' && isLost(step.timeline, step.kind === 'log' ? step.from : step.end))
        return true;
    return false;
  }

  #in(timeline: number, shard: number): Loss[] {
    return this.#all.filter((loss) => loss.timeline === timeline && loss.shard === shard);
  }
}
