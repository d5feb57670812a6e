/** The size of the data directory. The status has only the log since the last snapshot, which can be a small part of it. */
import { lstat, opendir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { stopwatchMs } from '../../base/histogram.ts';
import { codeOf } from '../../base/kinds.ts';
import { freeBytesIn } from '../../disk/durable-file.ts';
import type { DiskUsage } from '../protocol.ts';
import { Latest } from './latest.ts';

const MEASURE_EVERY_MS = 10_000;
/** A store has far fewer files, but the application may keep its own in the same directory. */
const ENTRIES_MAX = 10_000;

/** Compaction deletes files during the walk, and only root can read a volume's `lost+found`. */
function unlessInaccessible<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error) => {
    if (!['ENOENT', 'EACCES', 'EPERM'].includes(codeOf(error) ?? '')) throw error;
    return undefined;
  });
}

/**
 * Sums the file sizes below `root`, without following symlinks. Returns `undefined` beyond `entriesMax` entries.
 * The calls are sequential, so a hung disk occupies only one thread of the application's libuv pool.
 */
export async function usedBytesOf(root: string, entriesMax = ENTRIES_MAX): Promise<number | undefined> {
  const dirs = [root];
  let bytes = 0;
  let count = 0;
  for (const dir of dirs) {
    const entries = await (dir === root ? opendir(dir) : unlessInaccessible(opendir(dir)));
    for await (const entry of entries ?? []) {
      if (++count > entriesMax) return undefined;
      const path = join(dir, entry.name);
      if (entry.isDirectory()) dirs.push(path);
      else if (entry.isFile()) bytes += (await unlessInaccessible(lstat(path)))?.size ?? 0;
    }
  }
  return bytes;
}

/** The latest measurement of a directory. */
export class DiskMeter extends Latest<DiskUsage> {
  #dueAtMs = Number.NEGATIVE_INFINITY;

  /** Measures again, unless the previous measurement is recent or still running. Never rejects. */
  async measure(dir: string): Promise<void> {
    if (stopwatchMs() < this.#dueAtMs) return;
    this.#dueAtMs = stopwatchMs() + MEASURE_EVERY_MS;
    await this.refresh(async () => {
      const freeBytes = freeBytesIn(await statfs(dir));
      return { usedBytes: await usedBytesOf(dir), ...(Number.isFinite(freeBytes) && { freeBytes }) };
    });
  }
}
