import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach } from 'vitest';
import { LogFile, type LogFileOptions, type OpenedLog } from '../../src/disk/log-file.js';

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

/** Opens the log in `dir`, and creates it first if need be. */
export function openLog(dir: string, options: LogFileOptions): OpenedLog {
  createLog(dir, options);
  return LogFile.open(dir, options);
}

/** Returns the path of a segment file. */
export function segmentPath(dir: string, sequence: number): string {
  return join(dir, `${String(sequence).padStart(16, '0')}.log`);
}
