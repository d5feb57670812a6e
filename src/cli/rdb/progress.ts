/** A progress line on the terminal. */

/** Time before the line appears for the first time. */
const QUIET_MS = 300;
const REDRAW_MS = 100;
const BAR_CHARS = 24;
const MB = 1_000_000;

/** Moves to the start of the line, and clears it. */
const EMPTY_LINE = '\r\x1b[2K';

/** A line on stderr. It shows nothing if stderr is no terminal, or if the command prints to the same terminal. */
export class ProgressLine {
  readonly #isHidden: boolean;
  #label: string;
  #startMs = performance.now();
  #shownMs = this.#startMs + QUIET_MS - REDRAW_MS;
  #isThere = false;

  constructor(label: string, isPrinting = false) {
    this.#isHidden = !process.stderr.isTTY || (isPrinting && process.stdout.isTTY);
    this.#label = label;
  }

  /** Starts another step with its own data rate. */
  begin(label: string): void {
    if (label === this.#label) return;
    this.#label = label;
    this.#startMs = performance.now();
  }

  /** Shows the number of processed bytes. The total is 0 if unknown. */
  show(done: number, total: number): void {
    this.#draw((nowMs) => lineOf(this.#label, done, total, (nowMs - this.#startMs) / 1_000));
  }

  /** Shows what the command is waiting for. */
  say(what: string): void {
    this.#draw(() => `${this.#label}  ${what}`);
  }

  /** Removes the line. */
  end(): void {
    if (this.#isThere) process.stderr.write(EMPTY_LINE);
    this.#isThere = false;
  }

  #draw(textAt: (nowMs: number) => string): void {
    const nowMs = performance.now();
    if (this.#isHidden || nowMs - this.#shownMs < REDRAW_MS) return;
    this.#shownMs = nowMs;
    this.#isThere = true;
    process.stderr.write(EMPTY_LINE + cropped(textAt(nowMs)));
  }
}

/** Cuts the text to the width of the terminal, because a wrapped line could not be removed. */
function cropped(text: string): string {
  const { columns = 0 } = process.stderr;
  return columns > 0 ? text.slice(0, columns - 1) : text;
}

/** Formats the line: a bar if the total is known, the data rate and the remaining time. */
export function lineOf(label: string, done: number, total: number, elapsedS: number): string {
  const rate = done / Math.max(elapsedS, 0.001);
  const speed = `${(rate / MB).toFixed(0)} MB/s`;
  if (total <= 0) return `${label}  ${(done / MB).toFixed(0)} MB  ${speed}`;
  const part = Math.min(done / total, 1);
  const filled = Math.round(part * BAR_CHARS);
  const bar = '█'.repeat(filled) + '░'.repeat(BAR_CHARS - filled);
  const leftS = Math.ceil((total - Math.min(done, total)) / Math.max(rate, 1));
  return `${label}  ${bar}  ${Math.floor(part * 100)} %  ${speed}  ${leftS} s left`;
}
