/** A steady stream of writes through the Service, and the check that the acknowledged ones still exist. */
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../src/base/kinds.ts';
import { forgetPermittedLosses, type MajorityLoss } from '../../chaos/discovery/losses.ts';
import { type Call, History, isOk, nowMs } from '../../chaos/history.ts';
import type { Client } from './clients.ts';
import type { Installation } from './installation.ts';
import { waitUntil } from './wait.ts';

/** A write does not wait for the previous one, so this is also the resolution of the measured pauses. */
const WRITE_EVERY_MS = 100;
/** How many writes in a row must succeed before and after a case. */
const STEADY_WRITES = 10;
const KEY = 'writes';

/** What the clients have seen during one case. */
export interface LoadResult {
  readonly acknowledged: number;
  readonly failures: number;
  /** The longest time in which writes were sent, but none of them was acknowledged. */
  readonly pauseSeconds: number;
  /** Lost, duplicated or reordered writes. */
  readonly violations: readonly string[];
  /** Acknowledged writes that were lost within the documented limit for a killed majority. */
  readonly permittedLosses: number;
}

export class Load {
  readonly #installation: Installation;
  readonly #client: Client;
  /** Covers all cases of the suite, so each case also checks the writes of the earlier ones. */
  readonly #history = new History();
  /** Violations stay in the history, but should fail only the case that has caused them. */
  readonly #reported = new Set<string>();
  readonly #inFlight = new Set<Promise<void>>();
  #sent = 0;
  #successesInARow = 0;
  #majorityLoss: MajorityLoss | undefined;

  constructor(installation: Installation) {
    this.#installation = installation;
    this.#client = installation.app.newClient();
  }

  /** Writes while `work` runs, and then reads everything back. */
  async during(work: () => Promise<void>): Promise<LoadResult> {
    const startMs = nowMs();
    const timer = setInterval(() => {
      const write: Promise<void> = this.#write().finally(() => this.#inFlight.delete(write));
      this.#inFlight.add(write);
    }, WRITE_EVERY_MS);
    try {
      await this.#untilSteady();
      await work();
      await this.#untilSteady();
    } finally {
      clearInterval(timer);
    }
    await Promise.all(this.#inFlight);
    const calls = this.#history.calls.filter(({ beganMs }) => beganMs >= startMs);
    return {
      acknowledged: calls.filter(isOk).length,
      failures: calls.filter((call) => !isOk(call)).length,
      pauseSeconds: longestPauseMs(calls) / 1_000,
      ...(await this.#verify()),
    };
  }

  /**
   * Call this after killing a majority, with the addresses of the pods. The last writes that the killed pods have acknowledged
   * may be lost (rule L6), but none that the survivor has acknowledged or must have received.
   */
  permitLastWritesToBeLost(killed: readonly string[], survivor: string): void {
    this.#majorityLoss = { atMs: nowMs(), gone: new Set(killed), survivors: new Set([survivor]) };
  }

  #untilSteady(): Promise<void> {
    this.#successesInARow = 0;
    return waitUntil('writes succeed', 60, () => this.#successesInARow >= STEADY_WRITES);
  }

  async #write(): Promise<void> {
    const { endpoints } = this.#installation;
    const endpoint = endpoints[++this.#sent % endpoints.length];
    const id = `w${this.#sent}`;
    const call = {
      kind: 'write',
      way: 'write',
      key: KEY,
      id,
      peer: endpoint?.host ?? '',
      beganMs: nowMs(),
    } as const;
    try {
      if (endpoint === undefined) throw new Error('the Service has no endpoint');
      const length = await this.#client.write(endpoint, id);
      this.#history.add({ ...call, outcome: 'ok', length, endedMs: nowMs() });
      this.#successesInARow++;
    } catch (error) {
      this.#history.add({
        ...call,
        outcome: 'unknown',
        length: 0,
        endedMs: nowMs(),
        error: messageOf(error),
      });
      this.#successesInARow = 0;
    }
  }

  async #verify(): Promise<Pick<LoadResult, 'violations' | 'permittedLosses'>> {
    const history = this.#history;
    const sent = history.calls.map(({ id }) => id);
    const { endpoints } = this.#installation;
    // Reading a list is cheap, and shows pods that have formed different clusters. Each order takes its own request.
    const readers = this.#client.isOrdered ? endpoints : endpoints.slice(0, 1);
    const [final = [], ...others] = await Promise.all(readers.map((pod) => this.#client.read(pod, sent)));
    await history.finish(async () => [final.join(' ')]);
    const permittedLosses = this.#majorityLoss ? forgetPermittedLosses(history, this.#majorityLoss) : 0;
    this.#majorityLoss = undefined;
    const violations = (history.keys.get(KEY)?.violations(history.zeroMs) ?? [])
      .filter((text) => this.#client.isOrdered || text.includes('lost write'))
      .filter((text) => !this.#reported.has(text));
    for (const text of violations) this.#reported.add(text);
    if (others.some((ids) => !isDeepStrictEqual(ids, final)))
      violations.unshift('the pods have different data');
    return { violations, permittedLosses };
  }
}

/**
 * Returns the longest time from sending a write until that write or a later one was acknowledged. The gaps between
 * acknowledgements would also count the times in which a busy machine has kept this process from sending.
 */
function longestPauseMs(calls: readonly Call[]): number {
  let nextAckMs = nowMs();
  let longestMs = 0;
  for (const call of calls.toSorted((a, b) => b.beganMs - a.beganMs)) {
    if (isOk(call)) nextAckMs = Math.min(nextAckMs, call.endedMs);
    longestMs = Math.max(longestMs, nextAckMs - call.beganMs);
  }
  return longestMs;
}
