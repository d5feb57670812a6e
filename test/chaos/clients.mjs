// The callers on one machine. They write and read keys at a steady rate, and report each call as a `Call` of `history.ts`.
//
// All machines use the same eight keys, and change to new keys at the same time. Each key therefore has a bounded number
// of calls and of concurrent callers, which porcupine-rs needs to reach a verdict.

/** Keys with different tags are in different shards, if there are several. A call can use both keys of a tag. */
const TAGS = ['{a}', '{b}', '{c}', '{d}'];
/** Each id is padded to this length, so that the length of a value shows the number of its ids. */
const ID_BYTES = 12;
/** The limits of pending calls for one key on one machine. */
const PENDING_MAX = { write: 1, read: 2 };
const READS_PER_TICK = 2;
const TICKS_PER_WRITE = 2;
/** The share of slow calls. It is small, because every peer runs a slow write, and again when it replays its log. */
const SLOW_SHARE = 1 / 150;
const REPORT_MS = 50;

// The monotonic clock of the machine, the same for all processes.
export const nowMs = () => Number(process.hrtime.bigint()) / 1e6;

const pick = (choices) => choices[Math.floor(Math.random() * choices.length)];
const keysOf = (tag, period) => [`${tag}${period}x`, `${tag}${period}y`];

function replyOf(value) {
  const text = value ?? '';
  return { id: text.slice(-ID_BYTES).trim(), length: text.length / ID_BYTES };
}

export class Clients {
  #ways;
  #options;
  #send;
  #records = [];
  #timers = [];
  #running = new Set();
  /** The number of pending calls for each key. */
  #pending = { write: new Map(), read: new Map() };
  #writes = 0;

  /**
   * @param options - `ClientOptions` of `system.ts`.
   * @param send - Sends records to the parent, and resolves when a kill of this process can no longer lose them.
   */
  constructor(options, send) {
    this.#options = options;
    this.#send = send;
  }

  get #period() {
    return Math.floor(nowMs() / this.#options.periodMs);
  }

  /** Records the recent keys of a store that has just been opened. It must contain all writes before `beganMs`. */
  readAtOpen(store, beganMs) {
    const periods = [0, 1, 2].map((age) => Math.floor(beganMs / this.#options.periodMs) - age);
    const tags = this.#options.localKeys ?? TAGS;
    for (const key of tags.flatMap((tag) => periods.flatMap((period) => keysOf(tag, period)))) {
      const reply = replyOf(store.local.get(key));
      const call = { kind: 'read', way: 'local after open', peer: this.#options.peer, key, beganMs };
      this.#records.push({ ...call, ...reply, endedMs: nowMs(), outcome: 'ok' });
    }
  }

  /** `ways` are the writes and reads of `ways.mjs`. */
  start(ways) {
    this.#ways = ways;
    let ticks = 0;
    const tick = () => {
      for (let i = 0; i < READS_PER_TICK; i++) this.#begin('read');
      // A read waits for the earlier writes of its caller. A peer that is cut off with a pending write would therefore
      // never serve the stale read that this test looks for. So in each period, every third machine only reads.
      const mayWrite = this.#period % 3 !== this.#options.place % 3;
      if (++ticks % TICKS_PER_WRITE === 0 && mayWrite) this.#begin('write');
    };
    this.#timers = [setInterval(tick, this.#options.tickMs), setInterval(() => this.#report(), REPORT_MS)];
  }

  /** Waits for all pending calls, and reports them. Returns the names of all ways, also of those that never connected. */
  async stop() {
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all(this.#running);
    await this.#report();
    this.#ways.close();
    const { write, read, slow } = this.#ways;
    return [...write, ...read, ...slow.write, ...slow.read].map(({ name }) => name);
  }

  #report() {
    return this.#send(this.#records.splice(0));
  }

  /** Begins a random call without waiting for it, so that a call that hangs does not stop the reads of other keys. */
  #begin(kind) {
    const isSlow = !this.#options.onlyFastCalls && Math.random() < SLOW_SHARE;
    const way = pick((isSlow ? this.#ways.slow : this.#ways)[kind]);
    if (way.isReady?.() === false) return;
    const both = keysOf(pick(TAGS), this.#period);
    const keys = (Math.random() < 0.5 ? both : both.reverse()).slice(0, way.keys ?? 1);
    const pending = this.#pending[kind];
    if (keys.some((key) => pending.get(key) >= PENDING_MAX[kind])) return;
    const count = (change) => {
      for (const key of keys) pending.set(key, (pending.get(key) ?? 0) + change);
    };
    count(1);
    const running = (kind === 'write' ? this.#write(way, keys) : this.#read(way, keys)).then((outcome) => {
      // A write with an unknown outcome stays pending, because each one doubles the search of porcupine-rs.
      if (outcome !== 'unknown') count(-1);
      this.#running.delete(running);
    });
    this.#running.add(running);
  }

  #record(kind, way, keys, beganMs, resultOf) {
    const { peer } = this.#options;
    const endedMs = nowMs();
    for (const [at, key] of keys.entries())
      this.#records.push({ kind, way: way.name, peer, key, beganMs, endedMs, ...resultOf(at) });
  }

  /** Returns the outcome. */
  async #write(way, keys) {
    const id = `${this.#options.tag}.${(this.#writes++).toString(36)}`;
    // The parent must know of the write before it can take effect, because this process may be killed at any time.
    this.#record('write', way, keys, nowMs(), () => ({ id, outcome: 'unknown', length: 0 }));
    await this.#report();
    const beganMs = nowMs();
    try {
      const bytes = await way.call(keys, id.padEnd(ID_BYTES));
      this.#record('write', way, keys, beganMs, (at) => ({
        id,
        outcome: 'ok',
        length: bytes[at] / ID_BYTES,
      }));
      // A kill would turn a write that is not yet reported into an unknown one, and its loss would go unnoticed.
      this.#report();
      return 'ok';
    } catch (error) {
      const outcome = way.isRefusal(error) ? 'refused' : 'unknown';
      this.#record('write', way, keys, beganMs, () => ({ id, outcome, length: 0, error: textOf(error) }));
      return outcome;
    }
  }

  async #read(way, keys) {
    const beganMs = nowMs();
    try {
      const values = await way.call(keys);
      this.#record('read', way, keys, beganMs, (at) => ({ ...replyOf(values[at]), outcome: 'ok' }));
    } catch (error) {
      if (way.isExpected?.(error)) return;
      const result = { id: '', outcome: 'refused', length: 0, error: textOf(error) };
      this.#record('read', way, keys, beganMs, () => result);
    }
  }
}

/** A defect of a program keeps its class in the text, so that `run.ts` can distinguish it from the effect of a fault. */
const textOf = (error) =>
  error instanceof TypeError || error instanceof RangeError || error instanceof ReferenceError
    ? `${error.name}: ${error.message}`
    : (error.code ?? error.message);
