/**
 * Scheduled backups, one at a time. The next one is due an interval after the newest existing one, also after
 * a restart. Failures are reported, and the next attempt follows after an interval.
 */
import { rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { HoldfastError } from '../errors.js';
import { messageOf } from '../kinds.js';
import { isMadeUp } from '../log/made-up-name.js';
import { native } from '../native/addon.js';
import type { Duration } from '../option-checks.js';
import { mkdirPrivate } from '../private-files.js';
import { clearTimeout, setTimeout } from '../timers.js';
import {
  type BackupFile,
  type BadBackup,
  backupPath,
  type GoodBackup,
  latestBackup,
  listBackups,
  listTemporaries,
} from './files.js';

/** Options of scheduled backups. */
export interface BackupOptions {
  /** Directory for the files. It is created if missing. Several peers can use the same one. */
  dir: string | URL;
  /** Interval, 1,000 to 2^31 - 1 milliseconds. Default: an hour. */
  everyMs?: Duration;
  /**
   * Number of backups of this peer to keep, 1 to 10,000. Older ones are deleted. If `peers` has no names, as many are kept
   * for all former processes together. Default: 24.
   */
  keep?: number;
}

/** The options of scheduled backups with their defaults, and with the interval in milliseconds. */
export interface CheckedBackupOptions extends Required<BackupOptions> {
  dir: string;
  everyMs: number;
  /** Whether processes make up their names, so that no later one continues the backups of one that has ended. */
  isDiscovered?: boolean;
}

/** The store to back up. */
export interface BackedUp {
  /** Name of the peer. */
  readonly name: string;
  /** Writes a backup. */
  save(
    path: string,
    options: { readonly signal: AbortSignal },
  ): Promise<{ readonly keys: number; readonly bytes: number }>;
  /** Called after each backup. Must not throw. */
  made(backup: GoodBackup): void;
  /** Called if a backup fails, or if an existing one is damaged. Must not throw. */
  failed(failure: {
    readonly path: string | undefined;
    readonly code: string;
    readonly message: string;
  }): void;
}

/** The scheduled backups of a store. */
export class BackupSchedule {
  readonly #options: CheckedBackupOptions;
  readonly #store: BackedUp;
  readonly #ending = new AbortController();
  /** Damaged backups. They are not deleted, and do not count towards `keep`. */
  readonly #damaged = new Set<string>();
  #latest: GoodBackup | undefined;
  #timer: NodeJS.Timeout | undefined;
  #work: Promise<void> = Promise.resolve();

  constructor(options: CheckedBackupOptions, store: BackedUp) {
    this.#options = options;
    this.#store = store;
  }

  /** The newest backup of this peer that is known to be intact. */
  get latest(): GoodBackup | undefined {
    return this.#latest;
  }

  /** The interval, and the time and the size of the newest backup. Both are 0 without one. */
  get metrics(): { everyMs: number; savedAtMs: number; bytes: number } {
    const { savedAtMs = 0, bytes = 0 } = this.#latest ?? {};
    return { everyMs: this.#options.everyMs, savedAtMs, bytes };
  }

  /** Checks the existing backups, and schedules the next one. */
  start(): void {
    this.#work = this.#guarded(undefined, () => this.#find()).then(() => this.#waitForNext());
  }

  /** Stops the schedule, and aborts a backup in progress. Never rejects. */
  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#ending.abort(new HoldfastError('CLOSED', 'the store is closed'));
    await this.#work;
  }

  async #find(): Promise<void> {
    const { dir } = this.#options;
    await createDirectory(dir);
    for (const temporary of await listTemporaries(dir, this.#store.name))
      await rm(temporary, { force: true });
    const { signal } = this.#ending;
    const { backup, damaged } = await latestBackup(dir, { name: this.#store.name, signal });
    this.#latest = backup;
    for (const bad of damaged) this.#skip(bad);
  }

  #skip({ path, code, message }: BadBackup): void {
    this.#damaged.add(path);
    this.#store.failed({ path, code, message });
  }

  #waitForNext(): void {
    if (this.#ending.signal.aborted) return;
    const { everyMs } = this.#options;
    const sinceMs = native.wallMs() - (this.#latest?.savedAtMs ?? Number.NEGATIVE_INFINITY);
    // If the clock was set back, the next backup follows after one interval at the latest.
    const waitMs = Math.min(everyMs, Math.max(0, everyMs - sinceMs));
    this.#later(waitMs);
  }

  #later(waitMs: number): void {
    if (this.#ending.signal.aborted) return;
    this.#timer = setTimeout(() => {
      const savedAtMs = Math.floor(native.wallMs());
      const path = backupPath(this.#options.dir, this.#store.name, savedAtMs);
      this.#work = this.#guarded(path, () => this.#make(path, savedAtMs)).then(() =>
        this.#later(this.#options.everyMs),
      );
    }, waitMs);
    // The timer must not keep the process alive.
    this.#timer.unref();
  }

  async #make(path: string, savedAtMs: number): Promise<void> {
    await createDirectory(this.#options.dir);
    const { keys, bytes } = await this.#store.save(path, { signal: this.#ending.signal });
    this.#latest = { path, name: this.#store.name, savedAtMs, keys, bytes };
    this.#store.made(this.#latest);
    await this.#removeOldest(savedAtMs);
  }

  async #removeOldest(nowMs: number): Promise<void> {
    const { dir, keep } = this.#options;
    const all = (await listBackups(dir)).filter(({ path }) => !this.#damaged.has(path));
    const own = all.filter(({ name }) => name === this.#store.name);
    // Backups with a later time were made before the clock was set back, so they are older than the new one.
    const past = own.filter(({ savedAtMs }) => savedAtMs <= nowMs);
    const future = own.filter(({ savedAtMs }) => savedAtMs > nowMs);
    for (const { path } of [
      ...[...past, ...future].slice(keep),
      ...this.#leftBehind(all, nowMs).slice(keep),
    ]) {
      // Skip the file in future if it cannot be deleted.
      this.#damaged.add(path);
      await this.#guarded(path, async () => {
        await rm(path, { force: true });
        this.#damaged.delete(path);
      });
    }
  }

  /**
   * Returns the backups that no running process would keep, the newest first. Each deployment brings new names, so without
   * a limit they would fill the directory. They are limited by number and not by age, because after a long outage they
   * are the only ones with the data.
   */
  #leftBehind(all: readonly BackupFile[], nowMs: number): BackupFile[] {
    const { isDiscovered, everyMs, keep } = this.#options;
    if (!isDiscovered) return [];
    const recent = all.filter(({ savedAtMs }) => savedAtMs > nowMs - keep * everyMs);
    const running = new Set([this.#store.name, ...recent.map(({ name }) => name)]);
    return all.filter(({ name }) => isMadeUp(name) && !running.has(name));
  }

  async #guarded(path: string | undefined, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#ending.signal.aborted) return;
      const code = error instanceof HoldfastError ? error.code : 'IO';
      const message = messageOf(error);
      this.#store.failed({ path, code, message });
    }
  }
}

/** Creates a directory and its parents. In `/proc`, the option `recursive` of `mkdir` would never return. */
async function createDirectory(path: string): Promise<void> {
  const exists = () =>
    stat(path).then(
      (found) => found.isDirectory(),
      () => false,
    );
  if (await exists()) return;
  const parent = dirname(path);
  if (parent !== path) await createDirectory(parent);
  await mkdirPrivate(path).catch(async (error) => {
    // Another process may have created it.
    if (!(await exists())) throw error;
  });
}
