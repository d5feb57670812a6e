/** A period during which a shard steadily acknowledged writes, in monotonic milliseconds. */
export interface AckSpan {
  shard: number;
  fromMs: number;
  toMs: number;
}

/** The largest gap between acknowledgements within a span, and therefore the measurement resolution. */
export const STEADY_MS = 5;

/** Reads the machine-wide monotonic clock, in milliseconds. Values are comparable across processes. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Merges acknowledgements into spans. */
export class AckRecorder {
  #spans: AckSpan[] = [];
  readonly #open = new Map<number, AckSpan>();

  note(shard: number, atMs: number): void {
    const span = this.#open.get(shard);
    if (span !== undefined && atMs - span.toMs <= STEADY_MS) {
      span.toMs = atMs;
      return;
    }
    const next = { shard, fromMs: atMs, toMs: atMs };
    this.#open.set(shard, next);
    this.#spans.push(next);
  }

  /** Returns the spans since the last call. */
  take(): AckSpan[] {
    const spans = this.#spans;
    this.#spans = [];
    this.#open.clear();
    return spans;
  }
}

/** Combines the spans of several processes. */
export class Availability {
  #spans: AckSpan[] = [];

  add(spans: readonly AckSpan[]): void {
    this.#spans.push(...spans);
  }

  /** Drops the spans that have ended before this time. */
  forget(beforeMs: number): void {
    this.#spans = this.#spans.filter(({ toMs }) => toMs >= beforeMs);
  }

  /** Whether a write of the shard was acknowledged at or after this time. */
  since(shard: number, atMs: number): boolean {
    return this.#spans.some((span) => span.shard === shard && span.toMs >= atMs);
  }

  /** Returns the longest time without an acknowledgement that overlaps `fromMs` to `toMs`. */
  longestGapMs(shard: number, fromMs: number, toMs: number): number {
    const spans = this.#spans
      .filter((span) => span.shard === shard)
      .sort((one, other) => one.fromMs - other.fromMs);
    let longestMs = 0;
    let lastMs: number | undefined;
    for (const span of [...spans, { shard, fromMs: toMs, toMs }]) {
      const gapStartMs = lastMs ?? fromMs;
      const touches = span.fromMs >= fromMs && gapStartMs <= toMs;
      if (touches) longestMs = Math.max(longestMs, span.fromMs - gapStartMs);
      lastMs = Math.max(lastMs ?? span.toMs, span.toMs);
    }
    return longestMs;
  }
}
