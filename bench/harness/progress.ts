/** Shows progress on stderr. Results go to stdout, so they can be redirected separately. */
import { createLogUpdate } from 'log-update';
import { formatDuration } from '../report/format.ts';

const BAR_WIDTH = 30;
/** Redraw rarely, because drawing competes with the benchmark for CPU. */
const REDRAW_MS = 1_000;
/** Without a TTY, each update prints a new line. */
const LOG_EVERY_MS = 10_000;

/** The question fields that the progress display needs. */
export interface Planned {
  readonly id: string;
  readonly seconds: number;
}

/** Shows the current question, its step, and the remaining time of the run. */
export class Progress {
  readonly #plan: readonly Planned[];
  readonly #stream: NodeJS.WriteStream;
  readonly #update: ReturnType<typeof createLogUpdate> | undefined;
  readonly #runStartMs = performance.now();
  #timer: NodeJS.Timeout | undefined;
  #index = 0;
  #step = '';
  /** The last known progress of the question. The remaining time counts down from there. */
  #done = { part: 0, atMs: 0 };

  constructor(plan: readonly Planned[], stream: NodeJS.WriteStream) {
    this.#plan = plan;
    this.#stream = stream;
    this.#update = stream.isTTY ? createLogUpdate(stream, { showCursor: true }) : undefined;
  }

  /** Shows the question at `index` of the plan until {@link end}. */
  begin(index: number): void {
    this.#index = index;
    this.#step = 'starting';
    this.#done = { part: 0, atMs: performance.now() };
    this.#timer = setInterval(() => this.#draw(), this.#update === undefined ? LOG_EVERY_MS : REDRAW_MS);
    this.#draw();
  }

  /** Sets the step for the next redraw. `done` is the fraction of the question completed. */
  step(step: string, done: number | undefined): void {
    this.#step = step;
    if (done !== undefined && done !== this.#done.part) this.#done = { part: done, atMs: performance.now() };
  }

  /** Prints the output of a child process above the display. */
  print(text: string): void {
    this.#update?.clear();
    this.#stream.write(text.endsWith('\n') ? text : `${text}\n`);
  }

  /** Removes the display, so that results can be printed. */
  end(): void {
    clearInterval(this.#timer);
    this.#update?.clear();
  }

  #draw(): void {
    const { id = '', seconds = 0 } = this.#plan[this.#index] ?? {};
    const nowMs = performance.now();
    const own = seconds * (1 - this.#done.part) - (nowMs - this.#done.atMs) / 1_000;
    const left = this.#plan
      .slice(this.#index + 1)
      .reduce((sum, next) => sum + next.seconds, Math.max(1, own));
    const spent = (nowMs - this.#runStartMs) / 1_000;
    const place = `[${this.#index + 1}/${this.#plan.length}] ${id}: ${this.#step}`;
    const time = `${formatDuration(spent)} elapsed, about ${formatDuration(left)} left`;
    const bar = '█'.repeat(Math.round((BAR_WIDTH * spent) / (spent + left))).padEnd(BAR_WIDTH, '░');
    if (this.#update === undefined) this.#stream.write(`${place} (${time})\n`);
    else this.#update(`\n${place}\n${bar} ${time}`);
  }
}
