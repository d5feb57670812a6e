/**
 * Restores the keys of a file in batches, with a limited number of bytes in flight. Keys are sent again until
 * they have a result, or until there is no progress for too long.
 */

import { access, constants } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { backoffMs, type PauseRange } from '../../../base/backoff.ts';
import { logBug, rethrowBug } from '../../../base/bugs.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { messageOf } from '../../../base/kinds.ts';
import {
  clearInterval,
  nextTurn as immediate,
  performance,
  setInterval,
  sleep,
} from '../../../base/timers.ts';
import { Waiters, within } from '../../../base/wait.ts';
import type { Checked } from '../../check.ts';
import { consistencyOfFile } from '../../consistency.ts';
import { checkRdb, type KeyFilter, requests, type Watched } from '../../index.ts';
import { readableTwice } from '../../twice.ts';
import type { Addresses } from './first-contact.ts';
import type { RestoreRdbOptions } from './index.ts';
import { checkRestoreOptions } from './options.ts';
import { keysOf } from './records.ts';
import { RedisTarget } from './redis-target.ts';
import { RestoreError, type RestoreReport } from './report.ts';
import { type RestoreKey, restoreKeyBytes, type Verdict } from './restore-key.ts';
import { Tally } from './tally.ts';

/** What to do with a key that exists. */
export type Conflict = 'skip' | 'replace' | 'fail';

/** Progress of a restore. */
export interface RestoreProgress {
  /** `'check'`: the file is being verified. `'restore'`: its keys are being sent. */
  readonly stage: 'check' | 'restore';
  /** Number of bytes read, of `totalBytes`. */
  readonly readBytes: number;
  readonly totalBytes: number;
  /** The current counts. */
  readonly report: RestoreReport;
}

/** Options of a restore. */
interface RunOptions {
  readonly filter: KeyFilter;
  readonly prefix: string | Uint8Array;
  readonly onConflict: Conflict;
  readonly skipUnsupported: boolean;
  /** Maximum time without progress. 0: no key is sent again. */
  readonly retryMs: number;
  readonly onProgress: ((progress: RestoreProgress) => void) | undefined;
  readonly signal: AbortSignal | undefined;
  /** Aborted when the restore ends early. */
  readonly ending: AbortController;
  /** Set if the file has already been verified. */
  readonly checked?: Checked | undefined;
}

/** A batch is a pipeline of requests. It accepts no more keys when it has this number, or this size. */
const BATCH_KEYS_MAX = 256;
const BATCH_BYTES = 64 * 1024;
/** Size of the keys without a reply above which reading the file pauses. */
const AHEAD_BYTES_MAX = 4 * 1024 * 1024;
/** The memory of a pending key in addition to its name and value, so that tiny keys also fill the window. */
const KEY_OVERHEAD_BYTES = 16;
/** Maximum size of a value in Redis (`proto-max-bulk-len`) and in holdfast. */
const KEY_BYTES_MAX = 512 * 1024 * 1024;
/** How long to wait for pending replies if the restore ends early. */
const SETTLE_MS = 2_000;
const RETRY_PAUSES: PauseRange = { minMs: 20, maxMs: 500 };
/** The first RDB version of servers with function libraries. */
const LIBRARIES_VERSION = 10;
const WATCH_MS = 250;
/** Maximum time without progress if there are no retries, equal to Redis's default `repl-timeout`. */
const SILENCE_MS = 60_000;

/** Number of lost connections in a row, without progress, after which keys are sent in smaller groups. */
const CUTS_MAX = 3;

/** The reason for a key that broke the connection each time, although it was sent alone. */
const CUT_OFF = `the server closed the connection in all ${CUTS_MAX} attempts to send this key; the value may exceed its limit`;

/** Errors that end the restore, because they do not depend on the key. */
const ENDING: ReadonlySet<string> = new Set(['OOM', 'NOAUTH', 'WRONGPASS']);
/** `NOPERM` for the command affects all keys. `NOPERM` for a key affects only that key. */
const isEnding = (code: string, message: string): boolean =>
  ENDING.has(code) || (code === 'NOPERM' && /permissions? to run /.test(message));

/** A key that was sent. `lost`: a reply is missing, so it may have been restored. */
interface Sent {
  readonly key: RestoreKey;
  lost: boolean;
}

/** Verifies the file of a restore. Many keys need temporary files, which a read-only container can only create on a volume. */
export async function checkFile(path: string, watched: Watched): Promise<Checked> {
  const tmpDir = await access(tmpdir(), constants.W_OK).then(tmpdir, (error) => {
    rethrowBug(error);
    return dirname(path);
  });
  return checkRdb(path, { ...watched, tmpDir });
}

/** @internal Like `restoreRdb`, for parsed addresses. `checked` is the result of `checkFile`, if the caller has it. */
export async function restoreTo(
  path: string,
  addresses: Addresses,
  options: RestoreRdbOptions,
  checked?: Checked,
): Promise<RestoreReport> {
  const { timeoutMs, ...restoring } = checkRestoreOptions(options);
  const { onProgress, signal } = options;
  // Aborts connection attempts if the restore ends early. Requests that were sent can still receive a reply.
  const ending = new AbortController();
  const target = new RedisTarget(addresses, { timeoutMs, signal: ending.signal });
  try {
    return await new RestoreRun(path, target, { ...restoring, onProgress, signal, ending, checked }).run();
  } finally {
    await target.close();
  }
}

/** One restore of a file. */
class RestoreRun {
  readonly #path: string;
  readonly #target: RedisTarget;
  readonly #options: RunOptions;
  readonly #tally = new Tally();
  readonly #underWay = new Set<Sent>();
  #readBytes = 0;
  /** Number of batches without a result. */
  #deliveries = 0;
  #underWayBytes = 0;
  #movedAtMs = 0;
  #lastTrouble: Verdict | undefined;
  #failure: { readonly code: string; readonly message: string; readonly cause?: unknown } | undefined;
  readonly #change = new Waiters();

  constructor(path: string, target: RedisTarget, options: RunOptions) {
    this.#path = path;
    this.#target = target;
    this.#options = options;
  }

  /**
   * Runs the restore. Rejects with a {@link RestoreError}, or with an error of the file if nothing was sent.
   */
  async run(): Promise<RestoreReport> {
    const { signal } = this.#options;
    const aborted = () => this.#fail('ABORTED', messageOf(signal?.reason), signal?.reason);
    const watch = setInterval(() => this.#watch(), WATCH_MS);
    signal?.addEventListener('abort', aborted, { once: true });
    if (signal?.aborted) aborted();
    try {
      await this.#prepare();
      if (this.#failure === undefined) await this.#sendAll();
    } finally {
      clearInterval(watch);
      signal?.removeEventListener('abort', aborted);
    }
    this.#tell();
    if (this.#failure === undefined) return this.#report();
    const { code, message, cause } = this.#failure;
    throw new RestoreError(code, message, this.#report(), cause);
  }

  /** Verifies the whole file first, so that a damaged one changes nothing. */
  async #prepare(): Promise<void> {
    try {
      await this.#target.open(this.#options.retryMs);
      await readableTwice(this.#path);
      const { keys, functions, bytes, otherDatabases, lastDatabase } =
        this.#options.checked ??
        (await checkFile(this.#path, {
          signal: this.#options.ending.signal,
          onProgress: (done, total) => this.#tell({ stage: 'check', readBytes: done, totalBytes: total }),
        }));
      this.#tally.file = { keys, functions, bytes, ...(await consistencyOfFile(this.#path)) };
      if (lastDatabase >= this.#target.databases && this.#options.filter.db === undefined)
        throw this.#manyDatabases(otherDatabases);
    } catch (error) {
      if (this.#failure === undefined) throw error;
    }
  }

  #manyDatabases(keys: number): HoldfastError {
    const text = `${keys} of its ${this.#tally.file.keys} keys are not in database 0; select a database with db or --db`;
    return new HoldfastError('NOT_SUPPORTED', `${this.#path}: ${text}`);
  }

  async #sendAll(): Promise<void> {
    const isDelivered = () => this.#deliveries === 0;
    try {
      await this.#read();
      await this.#until(isDelivered);
    } catch (error) {
      if (this.#failure === undefined) this.#failWith(error);
      else logBug(error);
    }
    if (this.#failure === undefined) return;
    await within(this.#change.until(isDelivered), SETTLE_MS);
    await this.#target.close();
    // Closing the target completes the remaining requests without a reply.
    await this.#change.until(isDelivered);
  }

  async #read(): Promise<void> {
    const { filter, prefix, skipUnsupported } = this.#options;
    const { version, isRedis } = this.#target;
    const isWhole = filter.match === undefined && !filter.types?.length && prefix.length === 0;
    const records = requests(this.#path, {
      filter,
      prefix,
      isRedis,
      skipUnsupported,
      withLibraries: isWhole && (version === undefined || version >= LIBRARIES_VERSION),
      namesRefused: true,
      signal: this.#options.ending.signal,
      ...(version !== undefined && { version }),
      onProgress: (readBytes, _, stats) => {
        this.#readBytes = readBytes;
        this.#tally.readStats = stats;
      },
    });
    let batch = new Batch();
    for await (const piece of records) {
      for (const each of keysOf(piece)) {
        if (each.kind === 'refused') this.#tally.refuse(each.key, each.code, each.reason);
        else if (each.key.isLibrary) await this.#sendLibrary(each.key);
        else if (restoreKeyBytes(each.key) > KEY_BYTES_MAX)
          this.#tally.refuse(each.key.key, 'TOO_LARGE', 'too large');
        else if (batch.add(each.key)) {
          await this.#until(() => this.#underWayBytes < AHEAD_BYTES_MAX);
          this.#send(batch);
          batch = new Batch();
          // A chunk can contain tens of thousands of keys, so let other events run in between.
          await immediate();
          this.#options.ending.signal.throwIfAborted();
        }
      }
      this.#tell();
      this.#options.ending.signal.throwIfAborted();
    }
    this.#send(batch);
  }

  /** Waits for the result. Libraries are the first records of a file, so a refusal leaves all keys unchanged. */
  async #sendLibrary(library: RestoreKey): Promise<void> {
    const batch = new Batch();
    batch.add(library);
    this.#send(batch);
    await this.#until(() => this.#deliveries === 0);
    this.#options.ending.signal.throwIfAborted();
  }

  #send({ keys, bytes }: Batch): void {
    if (keys.length === 0) return;
    for (const key of keys) this.#underWay.add(key);
    this.#underWayBytes += bytes;
    if (this.#deliveries++ === 0) this.#movedAtMs = performance.now();
    this.#deliver(keys)
      // Catch-all: the restore rejects with it, and with `INTERNAL` for a bug.
      .catch((error) => this.#failWith(error))
      .finally(() => {
        this.#underWayBytes -= bytes;
        this.#deliveries--;
        this.#change.wake();
      });
  }

  /** Sends keys until each of them has a result. */
  async #deliver(keys: readonly Sent[], isAlone = false): Promise<void> {
    let left = keys;
    let cuts = 0;
    for (let pauses = 0; ; pauses++) {
      const each = left.map(({ key }) => key);
      const verdicts = await this.#target.restore(each, this.#options.onConflict === 'replace', isAlone);
      const rest = left.filter((sent, i) => !this.#settled(sent, verdicts[i]));
      if (rest.length < left.length) {
        this.#movedAtMs = performance.now();
        pauses = 0;
        cuts = 0;
      } else if (verdicts.some(({ isCut }) => isCut)) cuts++;
      if (rest.length > 0 && this.#options.retryMs === 0) this.#giveUp('retries are disabled');
      if (rest.length === 0 || this.#failure !== undefined) return;
      if (cuts >= (isAlone && rest.length > 1 ? 1 : CUTS_MAX)) return this.#deliverApart(rest, isAlone);
      left = rest;
      await sleep(backoffMs(pauses, RETRY_PAUSES));
    }
  }

  /**
   * Finds the key that makes the server close the connection, by halving the group. If a key is sent alone,
   * the server's error is not lost, such as one for a value that is too long.
   */
  async #deliverApart(keys: readonly Sent[], wereAlone: boolean): Promise<void> {
    const [first] = keys;
    if (keys.length === 1 && first !== undefined && wereAlone) {
      this.#underWay.delete(first);
      this.#movedAtMs = performance.now();
      return this.#refusedBy(first.key, { outcome: 'refused', code: 'IO', message: CUT_OFF });
    }
    const middle = Math.ceil(keys.length / 2);
    await this.#deliver(keys.slice(0, middle), true);
    if (middle < keys.length && this.#failure === undefined) await this.#deliver(keys.slice(middle), true);
  }

  /** Records the result of a key. Returns false if it must be sent again. */
  #settled(sent: Sent, verdict: Verdict | undefined): boolean {
    switch (verdict?.outcome) {
      case 'restored':
        if (sent.key.isLibrary) this.#tally.counts.restoredFunctions++;
        else this.#tally.counts.restored++;
        break;
      case 'exists':
        if (!sent.key.isLibrary) this.#there(sent);
        break;
      case 'refused':
        this.#refusedBy(sent.key, verdict);
        break;
      default:
        sent.lost ||= verdict?.outcome === 'unknown';
        this.#lastTrouble = verdict;
        return false;
    }
    this.#underWay.delete(sent);
    return true;
  }

  #there({ key, lost }: Sent): void {
    if (lost) this.#tally.counts.unsure++;
    else this.#tally.counts.skipped++;
    if (lost || this.#options.onConflict !== 'fail') return;
    const advice =
      'Restore into an empty store, or set onConflict or --on-conflict to skip or replace. Those modes merge key by key, so a BullMQ queue that exists on both sides loses jobs';
    this.#fail('BUSYKEY', `the key ${JSON.stringify(key.key.toString())} already exists. ${advice}`);
  }

  #refusedBy({ key, isLibrary }: RestoreKey, { code = 'ERR', message = '' }: Verdict): void {
    if (isLibrary) {
      this.#fail(
        code,
        `the function library ${key} was refused: ${message}. To restore only the keys, set match or --match to *`,
      );
      return;
    }
    // The error does not depend on the key, so the next keys would fail, too.
    if (isEnding(code, message)) this.#fail(code, message);
    this.#tally.refuse(key, code, message);
  }

  #watch(): void {
    const patienceMs = this.#options.retryMs || SILENCE_MS;
    if (this.#deliveries === 0 || performance.now() - this.#movedAtMs < patienceMs) return;
    this.#giveUp(`no progress for ${patienceMs} ms`);
  }

  #giveUp(reason: string): void {
    const { code = 'TIMEOUT', message = 'no reply' } = this.#lastTrouble ?? {};
    this.#fail(code, `${reason}; last error: ${message}`);
  }

  #failWith(error: unknown): void {
    this.#fail(error instanceof HoldfastError ? error.code : 'INTERNAL', messageOf(error), error);
  }

  #fail(code: string, message: string, cause?: unknown): void {
    this.#failure ??= { code, message, cause };
    this.#options.ending.abort(new HoldfastError(code, message));
    this.#change.wake();
  }

  /** Waits for a condition that depends on replies. A failure ends the wait. */
  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      this.#options.ending.signal.throwIfAborted();
      await this.#change.wait();
    }
  }

  #tell(
    progress: Omit<RestoreProgress, 'report'> = {
      stage: 'restore',
      readBytes: this.#readBytes,
      totalBytes: this.#tally.file.bytes,
    },
  ): void {
    try {
      this.#options.onProgress?.({ ...progress, report: this.#report() });
    } catch (error) {
      this.#fail('ABORTED', messageOf(error), error);
    }
  }

  #report(): RestoreReport {
    return this.#tally.report([...this.#underWay].filter(({ key, lost }) => lost && !key.isLibrary).length);
  }
}

/** Keys that are sent together. */
class Batch {
  readonly keys: Sent[] = [];
  bytes = 0;

  /** Adds a key. Returns whether the batch is full. */
  add(key: RestoreKey): boolean {
    this.keys.push({ key, lost: false });
    this.bytes += restoreKeyBytes(key) + KEY_OVERHEAD_BYTES;
    return this.keys.length >= BATCH_KEYS_MAX || this.bytes >= BATCH_BYTES;
  }
}
