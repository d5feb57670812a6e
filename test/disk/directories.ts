import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach } from 'vitest';
import { LogFile, type LogFileOptions, type OpenedLog } from '../../src/disk/log-file.ts';
import type { Entry } from '../../src/raft/types.ts';

/** Where tests create their directories: in memory if possible, since some of them sync thousands of times. */
export const testRoot = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
const made: string[] = [];
afterEach(() => {
  for (const dir of made.splice(0)) rmSync(dir, { recursive: true, force: true });
});

/** An empty directory that is gone after the test. */
export function emptyDirectory(): string {
  const dir = mkdtempSync(join(testRoot, 'holdfast-test-'));
  made.push(dir);
  return dir;
}

/** Creates a log in `dir` if the directory is empty or missing. */
export function createLog(dir: string, options: LogFileOptions): void {
  mkdirSync(dir, { recursive: true });
  if (readdirSync(dir).length === 0) LogFile.create(dir, options);
}

/** An open log with all its entries. */
export type LoadedLog = Omit<OpenedLog, 'entries'> & { readonly entries: readonly Entry[] };

/** Opens the existing log in `dir`, and reads its entries back in small pages. */
export function loadLog(dir: string, options: LogFileOptions): LoadedLog {
  const opened = LogFile.open(dir, { pageBytes: 200, ...options });
  return { ...opened, entries: [...opened.entries] };
}

/** Opens the log in `dir`, and creates it first if need be. */
export function openLog(dir: string, options: LogFileOptions): LoadedLog {
  createLog(dir, options);
  return loadLog(dir, options);
}

/** Returns the path of a segment file. */
export function segmentPath(dir: string, sequence: number): string {
  return join(dir, `${String(sequence).padStart(16, '0')}.wal`);
}
