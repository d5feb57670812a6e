/** A progress line on the terminal. */

/** Time before the line appears for the first time. */
const QUIET_MS = 300;
const REDRAW_MS = 100;
const BAR_CHARS = 24;
const MB = 1_000_000;

/** Moves to the start of the line, and clears it. */
const EMPTY_LINE = '\r\x1b[2K';

let isDrawn = false;

/** Removes the line until it is next drawn, so that other output starts on an empty line. */
export function clearProgressLine(): void {
  if (isDrawn) process.stderr.write(EMPTY_LINE);
  isDrawn = false;
}

/** A line on stderr. It shows nothing if stderr is no terminal, or if the command prints to the same terminal. */
export class ProgressLine {
  readonly #isHidden: boolean;
  #label: string;
  #doneBefore = 0;
  #startMs = performance.now();
  #shownMs = this.#startMs + QUIET_MS - REDRAW_MS;

  constructor(label: string, isPrinting = false) {
    this.#isHidden = !process.stderr.isTTY || (isPrinting && process.stdout.isTTY);
    this.#label = label;
  }

  /** Starts another step with its own data rate, which excludes the amount that is already `done`. */
  begin(label: string, done = 0): void {
    if (label === this.#label) return;
    this.#label = label;
    this.#startMs = performance.now();
    this.#doneBefore = done;
  }

  /** Shows the processed amount. The total is 0 if unknown. Only bytes have a rate. */
  show(done: number, total: number, isBytes = true): void {
    this.#draw((nowMs) =>
      isBytes && (done === 0 || done > this.#doneBefore)
        ? lineOf(this.#label, done, total, (nowMs - this.#startMs) / 1_000, this.#doneBefore)
        : `${this.#label}  ${barOf(done, total)}`,
    );
  }

  /** Shows what the command is waiting for. */
  say(what: string): void {
    this.#draw(() => `${this.#label}  ${what}`);
  }

  /** Removes the line. */
  end(): void {
    clearProgressLine();
  }

  #draw(textAt: (nowMs: number) => string): void {
    const nowMs = performance.now();
    if (this.#isHidden || nowMs - this.#shownMs < REDRAW_MS) return;
    this.#shownMs = nowMs;
    isDrawn = true;
    process.stderr.write(EMPTY_LINE + cropped(textAt(nowMs)));
  }
}

/** Cuts the text to the width of the terminal, because a wrapped line could not be removed. */
function cropped(text: string): string {
  const { columns = 0 } = process.stderr;
  return columns > 0 ? text.slice(0, columns - 1) : text;
}

function barOf(done: number, total: number): string {
  if (total <= 0) return '';
  const part = Math.min(done / total, 1);
  const filled = Math.round(part * BAR_CHARS);
  return `${'█'.repeat(filled)}${'░'.repeat(BAR_CHARS - filled)}  ${Math.floor(part * 100)} %`;
}

/** Formats the line: a bar if the total is known, the data rate and the remaining time. */
export function lineOf(label: string, done: number, total: number, elapsedS: number, doneBefore = 0): string {
  const rate = Math.max(0, done - doneBefore) / Math.max(elapsedS, 0.001);
  const speed = `${(rate / MB).toFixed(0)} MB/s`;
  if (total <= 0) return `${label}  ${(done / MB).toFixed(0)} MB  ${speed}`;
  const leftS = Math.ceil((total - Math.min(done, total)) / Math.max(rate, 1));
  return `${label}  ${barOf(done, total)}  ${speed}  ${leftS} s left`;
}
