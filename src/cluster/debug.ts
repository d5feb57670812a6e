/**
 * The output of `NODE_DEBUG=holdfast`: the protocol's decisions, with their reasons. Components get a {@link Debug} function from
 * their platform, and call it as `debug?.(...)`, which builds no string while the output is off.
 */
import { writeSync } from 'node:fs';
import { debuglog } from 'node:util';
import { attempt } from '../base/bugs.ts';
import { printable } from '../base/printable.ts';
import type { Debug } from '../raft/types.ts';
import { type Clock, processClock } from './clock.ts';

/** How many similar lines a shard prints in a row. Further ones are summarized. */
const STREAK_MAX = 3;
const SUMMARY_EVERY_MS = 5_000;
/** A streak ends after this long without a similar line. Longer than the interval of any retry. */
const STREAK_ENDS_MS = 15_000;
/** Strangers choose the names in some lines. With this many streaks, all other lines count as similar. */
const STREAKS_MAX = 10_000;
/** Keeps a line short enough for a pipe to take it whole. */
const LINE_LENGTH_MAX = 1_000;

/** A number that is not part of a name or an IP address. Lines that differ only in these are similar. */
const FIGURE = /(?<![\w.-])\d+(?![\w.-])/g;
/**
 * Lines pass on error messages. Those about damaged snapshots quote keys, and that of a `peers` function may contain a URL.
 * So a line ends at its first quotation, or at the credentials or the query of a URL.
 */
const PRIVATE = /((?<!\w)["']|(?<=\/\/)[^\s/]*@|\?\w).*/s;

/** Formats lines, and summarizes repetitions: a stuck cluster repeats itself several times a second in each shard. */
export class DebugOutput {
  readonly #clock: Pick<Clock, 'now' | 'wall' | 'after'>;
  readonly #write: (line: string) => void;
  readonly #streaks = new Map<string, { readonly count: number; readonly atMs: number }>();
  /** The latest of each kind of line that was held back, in any shard. Oldest first. */
  readonly #held = new Map<string, { readonly count: number; readonly line: string }>();
  #hasTimer = false;

  constructor(clock: Pick<Clock, 'now' | 'wall' | 'after'>, write: (line: string) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  readonly print: Debug = (raw) => {
    const text = printable(raw.replace(PRIVATE, '...')).slice(0, LINE_LENGTH_MAX);
    const line = `HOLDFAST ${process.pid} ${new Date(this.#clock.wall()).toISOString()} ${text}`;
    const isFlooded = this.#streaks.size >= STREAKS_MAX;
    const kind = isFlooded ? '' : text.replaceAll(FIGURE, '#');
    const key = isFlooded ? '' : `${/shard \d+/.exec(text)} ${kind}`;
    const count = (this.#streaks.get(key)?.count ?? 0) + 1;
    this.#streaks.set(key, { count, atMs: this.#clock.now() });
    if (count > STREAK_MAX) this.#hold(kind, line);
    else {
      // Otherwise an old "loses the pre-vote" could follow "leads", and look like the current state.
      this.#writeHeld();
      this.#write(line);
    }
    this.#schedule();
  };

  #hold(kind: string, line: string): void {
    const count = (this.#held.get(kind)?.count ?? 0) + 1;
    this.#held.delete(kind);
    this.#held.set(kind, { count, line });
  }

  #schedule(): void {
    if (this.#hasTimer || this.#streaks.size === 0) return;
    this.#hasTimer = true;
    this.#clock.after(SUMMARY_EVERY_MS, () => this.#summarize(), { ref: false });
  }

  #writeHeld(): void {
    for (const { count, line } of this.#held.values())
      this.#write(count === 1 ? line : `${line} [and ${count - 1} similar]`);
    this.#held.clear();
  }

  #summarize(): void {
    this.#writeHeld();
    for (const [key, { atMs }] of this.#streaks)
      if (this.#clock.now() - atMs >= STREAK_ENDS_MS) this.#streaks.delete(key);
    this.#hasTimer = false;
    this.#schedule();
  }
}

/**
 * Drops the line if stderr is closed or full. `process.stderr` and `debuglog` would send a worker's lines through the application's
 * thread, where they wait while it is busy, and are lost if the process is then killed.
 */
function writeToStderr(line: string): void {
  attempt(() => writeSync(2, `${line}\n`));
}

/** Bun's `debuglog` has no `enabled`. */
const isEnabled: boolean = debuglog('holdfast').enabled ?? /\bholdfast\b/i.test(process.env.NODE_DEBUG ?? '');

// The first use of `process.stderr` makes a pipe non-blocking. Otherwise a full pipe would stop the shard worker on Bun.
if (isEnabled) void process.stderr;

/** Prints to the stderr of this process. Undefined without `NODE_DEBUG=holdfast`. */
export const processDebug = isEnabled ? new DebugOutput(processClock, writeToStderr).print : undefined;

/** Returns a function that starts each line with `prefix`. */
export function prefixed(debug: Debug | undefined, prefix: string): Debug | undefined {
  return debug && ((line) => debug(`${prefix} ${line}`));
}
