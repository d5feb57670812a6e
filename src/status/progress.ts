/** The work that grows with the data, and the rule for whether it is progressing (rule S7). */

/** What a process is doing, and whether `done` and `total` are bytes. */
export const STEPS = {
  read: { text: 'reading the log', isBytes: true },
  load: { text: 'loading the snapshot', isBytes: true },
  restore: { text: 'restoring the archive', isBytes: true },
  verify: { text: 'verifying the snapshot', isBytes: true },
  save: { text: 'preparing a snapshot', isBytes: false },
  copy: { text: 'copying the data', isBytes: true },
  replay: { text: 'replaying the log', isBytes: false },
  catchUp: { text: 'applying the latest writes', isBytes: false },
} as const;

/** A sample of how far one step has come. */
export interface Work {
  readonly step: keyof typeof STEPS;
  /** The process that does the work, if it is another one. */
  readonly peer?: string | undefined;
  readonly shard?: number | undefined;
  readonly done: number;
  /** 0 if unknown. */
  readonly total: number;
  /** Rises as the end comes closer. Default: `done - total`, so work that piles up faster than it is done is no progress. */
  readonly position?: number | undefined;
  /** Set during a part that cannot be measured but is certain to end, such as a running command. */
  readonly endsByItself?: boolean | undefined;
}

/** How often a step may start over, as a transfer does when the leader changes. Later attempts must get further. */
const RESTARTS_MAX = 3;

/** Tells progress from work that is stuck or goes in circles. */
export class ProgressWatch {
  readonly #steps = new Map<string, { last: number; best: number; restarts: number }>();

  /** Records the samples, and returns those that show progress. */
  advancing(samples: readonly Work[]): Work[] {
    return samples.filter((work) => this.#advances(work));
  }

  #advances({ peer = '', shard, step, done, total, position = done - total }: Work): boolean {
    const key = `${step} ${shard} ${peer}`;
    const { last, best, restarts } = this.#steps.get(key) ?? {
      last: -Infinity,
      best: -Infinity,
      restarts: 0,
    };
    const startsOver = position < last && restarts < RESTARTS_MAX;
    this.#steps.set(key, {
      last: position,
      best: startsOver ? position : Math.max(best, position),
      restarts: restarts + Number(startsOver),
    });
    return position > best;
  }
}

/** Such as "loading the snapshot of shard 0". It names no peer or path, because probes can be public. */
export function stepText({ step, shard, peer }: Work): string {
  const text = `${STEPS[step].text}${shard === undefined ? '' : ` of shard ${shard}`}`;
  return peer === undefined ? text : `another process is ${text}`;
}

/** Appends how far the work has come, if that is known. */
export function withAmount(text: string, { step, done, total }: Work): string {
  if (total > 0) return `${text} (${Math.min(100, Math.floor((100 * done) / total))} %)`;
  return STEPS[step].isBytes ? `${text} (${Math.floor(done / 1e6)} MB)` : text;
}

/** Such as "peer a is loading the snapshot of shard 0 (40 %)". */
export function workText({ peer, ...work }: Work): string {
  return withAmount(`${peer === undefined ? 'this process' : `peer ${peer}`} is ${stepText(work)}`, work);
}
