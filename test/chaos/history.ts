/**
 * The history of all calls to a system, and our own check that it is linearizable.
 *
 * The value of a key is a sequence of ids. A write appends a new id, and returns the number of ids. A read returns the
 * number of ids and the last one. All times are from the monotonic clock of the machine, which all processes share.
 */

/** One call. A call with several keys is recorded once for each key. */
export interface Call {
  readonly kind: 'write' | 'read';
  /** The method and the client, such as `mget` or `port get`. */
  readonly way: string;
  /** The machine of the caller. */
  readonly peer: string;
  readonly key: string;
  /** The id that a write appends, or the last id that a read saw. Empty if a read saw none. */
  readonly id: string;
  readonly beganMs: number;
  /** Equal to `beganMs` if the process was killed before the call ended. */
  readonly endedMs: number;
  /** `refused`: the caller was told that the call has no effect. `unknown`: it may take effect at any later time. */
  readonly outcome: 'ok' | 'refused' | 'unknown';
  /** The number of ids in the reply, or 0 without a reply. */
  readonly length: number;
  /** The error of a call that has failed. */
  readonly error?: string;
}

/** The way of the first reads of a process. They begin with its `open()`, which promises all earlier writes. */
export const AT_OPEN = 'local after open';

/** The way of a slow write ends with this name; see `store-ways.mjs`. */
const SLOW_WRITE_WAY = 'slow eval';

/** Returns the time in the clock of the histories. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Everything that callers did with one key. */
export class KeyHistory {
  readonly key: string;
  readonly reads: Call[] = [];
  /** By id. */
  readonly writes = new Map<string, Call>();
  /** The ids that the key had after all calls. Undefined if the run has ended early. */
  final: readonly string[] | undefined;

  constructor(key: string) {
    this.key = key;
  }

  get calls(): Call[] {
    return [...this.writes.values(), ...this.reads];
  }

  /** The number of reads with a reply that began while an acknowledged slow write was in flight, and saw its result. */
  get readsBehindSlowWrites(): number {
    const slow = [...this.writes.values()].filter(
      (write) => isOk(write) && write.way.endsWith(SLOW_WRITE_WAY),
    );
    const isBehind = (read: Call, write: Call) =>
      write.beganMs < read.beganMs && read.beganMs < write.endedMs && read.length >= write.length;
    return this.reads.filter((read) => isServed(read) && slow.some((write) => isBehind(read, write))).length;
  }

  /** Describes each observation that a single copy of the data could not have produced. Times count from `zeroMs`. */
  violations(zeroMs: number): string[] {
    const describe = (call: Call) => describeCall(call, zeroMs);
    const found = [...this.#losses(describe), ...this.#order(describe), ...this.#positions(describe)];
    return found.map((text) => `${this.key}: ${text}`);
  }

  /** The final value contains each acknowledged write once, and no write that was refused or never sent. */
  *#losses(describe: (call: Call) => string): Generator<string> {
    if (this.final === undefined) return;
    const kept = new Set<string>();
    for (const id of this.final) {
      const write = this.writes.get(id);
      if (write === undefined) yield `unknown write: no caller has sent ${id}`;
      else if (write.outcome === 'refused') yield `refused write: ${describe(write)} took effect`;
      else if (kept.has(id)) yield `doubled write: ${describe(write)} took effect twice`;
      kept.add(id);
    }
    for (const write of this.writes.values()) {
      if (write.outcome === 'ok' && !kept.has(write.id)) yield `lost write: ${describe(write)} is gone`;
    }
  }

  /** A call that began after another one had ended saw no fewer ids. A write saw at least one more. */
  *#order(describe: (call: Call) => string): Generator<string> {
    const byStart = this.calls.filter(isOk).sort((a, b) => a.beganMs - b.beganMs);
    const byEnd = [...byStart].sort((a, b) => a.endedMs - b.endedMs);
    let ended = 0;
    let newest: Call | undefined;
    for (const call of byStart) {
      for (let next = byEnd[ended]; next && next.endedMs < call.beganMs; next = byEnd[++ended]) {
        if (next.length > (newest?.length ?? 0)) newest = next;
      }
      if (newest === undefined || call.length >= newest.length + (call.kind === 'write' ? 1 : 0)) continue;
      yield `stale ${call.kind}: ${describe(call)} began after ${describe(newest)}`;
    }
  }

  /** All replies agree with each other and with the final value about the id at each position. */
  *#positions(describe: (call: Call) => string): Generator<string> {
    const ids = new Map(this.final?.map((id, at) => [at + 1, id]));
    for (const call of this.calls) {
      if (!isOk(call) || call.id === '') continue;
      const write = this.writes.get(call.id);
      if (write === undefined || write.outcome === 'refused' || write.beganMs > call.endedMs)
        yield `impossible read: ${describe(call)} saw a write that was refused, or not yet sent`;
      if (this.final === undefined && !ids.has(call.length)) ids.set(call.length, call.id);
      const id = ids.get(call.length);
      if (id !== call.id) yield `conflict: ${describe(call)}, but this position has ${id ?? 'nothing'}`;
    }
  }
}

/** Everything that all callers of one run saw. */
export class History {
  readonly keys = new Map<string, KeyHistory>();
  /** The times in messages count from this moment. */
  readonly zeroMs: number;

  constructor(zeroMs = nowMs()) {
    this.zeroMs = zeroMs;
  }

  /** A write is added twice: as `unknown` before it is sent, and with its outcome if its caller survives. */
  add(call: Call): void {
    const history = this.keys.get(call.key) ?? new KeyHistory(call.key);
    this.keys.set(call.key, history);
    if (call.kind === 'write') history.writes.set(call.id, call);
    else history.reads.push(call);
  }

  /** Adds the final value of each key. `read` returns the text of a key, or null if the key does not exist. */
  async finish(read: (keys: readonly string[]) => Promise<readonly (string | null)[]>): Promise<void> {
    const values = await read([...this.keys.keys()]);
    for (const [at, history] of [...this.keys.values()].entries())
      history.final = values[at]?.match(/\S+/g) ?? [];
  }

  get calls(): Call[] {
    return [...this.keys.values()].flatMap((history) => history.calls);
  }

  /** The sum of {@link KeyHistory.readsBehindSlowWrites} over all keys. */
  get readsBehindSlowWrites(): number {
    return [...this.keys.values()].reduce((sum, history) => sum + history.readsBehindSlowWrites, 0);
  }
}

export const isOk = (call: Call): boolean => call.outcome === 'ok';

/** Whether a call has a reply. The reads at the start of a process cannot fail, so they do not count. */
export const isServed = (call: Call): boolean => isOk(call) && call.way !== AT_OPEN;

/** Returns a call in words. Times count from `zeroMs`. */
export function describeCall(call: Call, zeroMs: number): string {
  const seconds = (ms: number) => ((ms - zeroMs) / 1_000).toFixed(4);
  const reply = isOk(call) ? `length ${call.length}` : (call.error ?? 'no reply');
  const facts = [call.id, reply, `${seconds(call.beganMs)} to ${seconds(call.endedMs)} s`];
  return `${call.way} on ${call.peer} (${facts.filter((fact) => fact !== '').join(', ')})`;
}
