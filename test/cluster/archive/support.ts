/** Archives in temporary directories, and stores that use them. */
import { cpSync, readdirSync, readFileSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { type BackupOptions, type OpenOptions, open, type Store, type StoreEvents } from 'holdfast';
import { expect } from 'vitest';
import { logSizeOf } from '../../../dist/cluster/archive/layout.js';
import { CHECKSUM_BYTES } from '../../../dist/cluster/archive/objects.js';
import { native } from '../../../dist/native/addon.js';
import { temporaryDirectory } from '../../support/cluster.ts';

export const INTERVAL_MS = 100;
/** For `expect.poll`. Nothing here takes that long, unless the machine is busy. */
export const PATIENT = { timeout: 30_000 };

type ArchiveEvent = 'backup' | 'backupFailed' | 'emptyArchive' | 'restore' | 'unsafeClose';

/** A directory as an archive. It records the events of all stores that it has opened. */
export class TestArchive implements Disposable {
  readonly #dir = temporaryDirectory();
  readonly path = this.#dir.path;
  readonly events: { [E in ArchiveEvent]: StoreEvents[E][0][] } = {
    backup: [],
    backupFailed: [],
    emptyArchive: [],
    restore: [],
    unsafeClose: [],
  };

  /** Returns the options with which a store uses this archive. */
  options(backup: Partial<BackupOptions> = {}): Pick<OpenOptions, 'backup' | 'on'> {
    const listeners = Object.entries(this.events).map(([name, list]) => [
      name,
      (detail: never) => list.push(detail),
    ]);
    return {
      backup: { archive: this.path, intervalMs: INTERVAL_MS, ...backup },
      on: Object.fromEntries(listeners),
    };
  }

  open(options: OpenOptions = {}, backup: Partial<BackupOptions> = {}): Promise<Store> {
    return open({ ...this.options(backup), ...options });
  }

  /** Returns the names of the objects that match, in their order. The temporary file of a running put is no object. */
  names(pattern = /./): string[] {
    const all = readdirSync(this.path, { recursive: true, encoding: 'utf8' });
    const isFile = (name: string) => statSync(join(this.path, name), { throwIfNoEntry: false })?.isFile();
    return all.filter((name) => !name.startsWith('.') && pattern.test(name) && isFile(name)).sort();
  }

  /** Returns the content of each object by its name. */
  content(): Record<string, string> {
    return Object.fromEntries(
      this.names().map((name) => [name, readFileSync(join(this.path, name), 'base64')]),
    );
  }

  /** Returns the uncompressed entries of a log object, or undefined if it is damaged. */
  entries(name: string): Buffer | undefined {
    const block = readFileSync(join(this.path, name)).subarray(0, -CHECKSUM_BYTES);
    return native.lz4Decompress(block, logSizeOf(name) ?? 0) ?? undefined;
  }

  /** Backdates the manifests of a stopped store, so that a restore need not wait for its lease. */
  expireLease(): void {
    for (const name of this.names(/\/manifest\//)) utimesSync(join(this.path, name), 1e9, 1e9);
  }

  /** Returns a copy, which no store may be changing. */
  copy(): TestArchive {
    const copy = new TestArchive();
    cpSync(this.path, copy.path, { recursive: true, preserveTimestamps: true });
    return copy;
  }

  [Symbol.dispose](): void {
    this.#dir.remove();
  }
}

/** Resolves when the status of the store says that the archive has all writes until now. */
export async function archived(store: Pick<Store, 'status'>): Promise<void> {
  const sinceMs = performance.now();
  const isComplete = async () => {
    const askedMs = performance.now();
    const { lagMs = Number.POSITIVE_INFINITY } = (await store.status()).backup ?? {};
    return askedMs - lagMs > sinceMs;
  };
  await expect.poll(isComplete, PATIENT).toBe(true);
}
