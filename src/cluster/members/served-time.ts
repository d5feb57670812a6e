/**
 * Counts how long a data directory has served with a majority, summed across restarts (rule I6). Process uptime would
 * not work: after a restart, a store with a month of data would lose to a stale copy that started a minute earlier.
 */
import { closeSync, readFileSync, write } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { rethrowBug } from '../../base/bugs.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import type { Served } from '../../net/handshake.ts';
import { OPEN_OR_CREATE } from '../../platform/files.ts';
import { openPrivateSync } from '../../platform/private-files.ts';
import { processClock } from '../clock.ts';

const SERVED_FILE = 'served';
/**
 * Bounds on the interval at which the time-in-service counter is saved, normally a twentieth of the uptime. A crash
 * loses at most one interval.
 */
const UPDATE_MS = { min: 1_000, max: 60_000 } as const;
/** The count is zero-padded to a fixed width, so that each write fully overwrites the previous one. */
const DIGITS = 15;

/**
 * Counts how long a data directory has been part of a working majority. The count only decides which of two copies of
 * the directory keeps running, so it never fails the store or blocks its thread: updates are asynchronous, are not
 * synced, and ignore errors. A missing or damaged file counts as zero.
 */
export class ServedTime {
  readonly #path: string;
  readonly #incarnation: string;
  readonly #startedAtMs = processClock.now();
  readonly #startedAtWallMs = Math.floor(processClock.wall());
  /** How long the directory had been part of a working majority before this process opened it. */
  #beforeMs = 0;
  /** How long this process has been part of a working majority, up to the last sample. */
  #servedMs = 0;
  #sample = { atMs: this.#startedAtMs, isServing: false };
  readonly #isServing: () => boolean;
  /** Undefined until the file has been read. */
  #fd: number | undefined;
  #timer: NodeJS.Timeout | undefined;
  #updating: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  /**
   * The caller must hold the lock of `dir`. A count stored under another `incarnation` (directory id), as before a
   * repair, is ignored.
   */
  constructor(dir: string, incarnation: string, isServing: () => boolean) {
    this.#isServing = isServing;
    this.#path = join(dir, SERVED_FILE);
    this.#incarnation = incarnation;
    this.#open();
    this.#schedule();
  }

  /** Updates and returns how long this directory has been part of a working majority, for use in a handshake. */
  get served(): Served {
    this.#open();
    const before = this.#sample;
    const sample = { atMs: processClock.now(), isServing: this.#isServing() };
    if (before.isServing || sample.isServing) this.#servedMs += sample.atMs - before.atMs;
    this.#sample = sample;
    return {
      forMs: this.#beforeMs + Math.floor(this.#servedMs),
      sinceMs: Math.max(0, this.#startedAtWallMs - this.#beforeMs),
    };
  }

  get #runMs(): number {
    return Math.floor(processClock.now() - this.#startedAtMs);
  }

  /** Saves the time-in-service counter one last time and closes its file. Idempotent. */
  close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#closing ??= this.#update().then(() => {
      if (this.#fd !== undefined) closeSync(this.#fd);
    });
    return this.#closing;
  }

  /**
   * Opens and reads the time-in-service counter's file. Retried on each use, so that briefly running out of file
   * descriptors does not make an old store look new.
   */
  #open(): void {
    if (this.#fd !== undefined || this.#closing !== undefined) return;
    let fd: number | undefined;
    try {
      fd = openPrivateSync(this.#path, OPEN_OR_CREATE);
      const [, owner, ms] = /^(\w+) (\d{1,15})\n/.exec(readFileSync(fd, 'latin1')) ?? [];
      if (owner === this.#incarnation) this.#beforeMs = Number(ms);
      this.#fd = fd;
    } catch (error) {
      if (fd !== undefined) closeSync(fd);
      rethrowBug(error);
    }
  }

  #schedule(): void {
    if (this.#closing !== undefined) return;
    const delayMs = Math.min(UPDATE_MS.max, Math.max(UPDATE_MS.min, this.#runMs / 20));
    this.#timer = setTimeout(() => void this.#update().then(() => this.#schedule()), delayMs).unref();
  }

  #update(): Promise<unknown> {
    const line = `${this.#incarnation} ${String(this.served.forMs).padStart(DIGITS, '0')}\n`;
    const fd = this.#fd;
    if (fd !== undefined)
      this.#updating = this.#updating.then(() => promisify(write)(fd, line, 0)).catch(rethrowBug);
    return this.#updating;
  }
}
