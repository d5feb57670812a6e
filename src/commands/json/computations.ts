/** Lets the callers of `getOrCompute` in this process share their requests and their computation. */

import { backOff } from '../../base/backoff.ts';
import type { HoldfastError } from '../../base/errors.ts';
import { clearInterval, setInterval } from '../../base/timers.ts';
import { untilAborted } from '../../base/wait.ts';
import type { Bytes } from '../../native/addon.ts';
import { keyId } from '../arguments.ts';
import { claimIdOf } from '../claim-text.ts';
import type { ExpiryOptions } from '../families/strings.ts';
import { Claim, type ClaimCommands, RENEW_MS } from './claim.ts';
import { Deadline } from './deadline.ts';

/** The computations of a client API. A symbol, so that it is not part of the public API. */
export const COMPUTATIONS = Symbol('computations');

/** What a caller of `getOrCompute` wants to run if its process gets the claim. */
export interface Job {
  readonly key: Bytes;
  readonly expiry: ExpiryOptions;
  readonly timeoutMs: number;
  /** Returns the JSON text of the value. */
  compute(signal: AbortSignal): Promise<string>;
}

/** One try of this process to get the claim of a key, and then to compute its value. */
class Attempt {
  readonly claim: Claim;
  /** The number of callers that wait for {@link result}. */
  callers = 0;
  /** The computed text, or `undefined` if the key has changed, so that the callers have to read it again. */
  readonly result: Promise<string | undefined>;
  readonly #job: Job;
  readonly #ending = new AbortController();

  /** `seen` is the text in the key. `onClaimed` is called before the computation starts. */
  constructor(commands: ClaimCommands, job: Job, seen: string | null, onClaimed: () => void) {
    this.claim = new Claim(commands, job.key, claimIdOf(seen));
    this.#job = job;
    this.result = this.#run(seen, onClaimed);
  }

  /** Rejects the callers with `reason`. The claim is released in this turn, while the store still accepts the call. */
  close(reason: HoldfastError): void {
    void this.claim.release();
    this.#ending.abort(reason);
  }

  async #run(seen: string | null, onClaimed: () => void): Promise<string | undefined> {
    try {
      const isClaimed = await (claimIdOf(seen) === undefined ? this.claim.take(seen) : this.#takeOver());
      if (!isClaimed) return undefined;
      onClaimed();
      const text = await this.#compute();
      await this.claim.fulfil(text, this.#job.expiry);
      return text;
    } catch (error) {
      await this.claim.release();
      throw error;
    }
  }

  /** Waits while another process computes. Returns true if that process has stopped, and this one has the claim now. */
  async #takeOver(): Promise<boolean> {
    for (let pauses = 1; ; pauses++) {
      const text = await this.claim.current();
      if (text === undefined || this.callers === 0) return false;
      if (await this.claim.isAbandoned()) return this.claim.take(text);
      await backOff(pauses);
    }
  }

  async #compute(): Promise<string> {
    this.#ending.signal.throwIfAborted();
    const renewal = setInterval(() => void this.claim.renew(), RENEW_MS);
    // Without a limit, one computation that hangs would block the callers of this key on all peers forever.
    const limit = new Deadline(this.#job, this.#ending.signal);
    try {
      return await untilAborted(this.#job.compute(limit.signal), limit.signal);
    } finally {
      clearInterval(renewal);
      limit.clear();
    }
  }
}

/** The attempts of one client API. */
export class Computations {
  readonly #commands: ClaimCommands;
  /** By the id of the claim and the key. An attempt that stores a new claim is also listed without an id until it has it. */
  readonly #attempts = new Map<string, Attempt>();

  constructor(commands: ClaimCommands) {
    this.#commands = commands;
  }

  /**
   * Waits for the attempt that belongs to `seen`, which the caller has read from the key, and starts one if necessary.
   * Returns the computed text, or `undefined` if the caller has to read the key again.
   *
   * Callers do not simply share the computation of a key. A caller that starts after a deletion sees another claim
   * or none, so it never receives a value that was computed from older data.
   */
  async join(job: Job, seen: string | null, signal: AbortSignal): Promise<string | undefined> {
    signal.throwIfAborted();
    const attempt = this.#attempts.get(nameOf(job, claimIdOf(seen))) ?? this.#start(job, seen);
    attempt.callers++;
    try {
      return await untilAborted(attempt.result, signal);
    } finally {
      attempt.callers--;
    }
  }

  /** Ends all computations, because the store closes. */
  close(reason: HoldfastError): void {
    for (const attempt of this.#attempts.values()) attempt.close(reason);
  }

  #start(job: Job, seen: string | null): Attempt {
    const forget = (id?: string): void => {
      if (this.#attempts.get(nameOf(job, id)) === attempt) this.#attempts.delete(nameOf(job, id));
    };
    const attempt: Attempt = new Attempt(this.#commands, job, seen, () => forget());
    const end = (): void => {
      forget();
      forget(attempt.claim.id);
    };
    this.#attempts.set(nameOf(job, claimIdOf(seen)), attempt).set(nameOf(job, attempt.claim.id), attempt);
    // Catch-all: the callers that have joined the attempt receive its error.
    attempt.result.then(end, end);
    return attempt;
  }
}

/** The key is part of the name, because `RENAME` and `COPY` can put a claim into another key. */
function nameOf({ key }: Job, claimId = ''): string {
  return `${claimId} ${keyId(key)}`;
}
