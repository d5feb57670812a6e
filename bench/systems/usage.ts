/** Reads other processes' CPU time, wake-ups, system calls and memory from Linux's `/proc`. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Whether this computer reports the CPU time of each thread. */
export const HAS_USAGE = existsSync('/proc/self/schedstat');

/** Returns a `/proc` file's contents, or an empty string if its thread has exited. */
function read(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

/** Starts watching a counter in the file `name` of each thread of `pids`. A thread that exits takes its count with it. */
function watchThreads(
  pids: readonly number[],
  name: string,
  parse: (text: string) => number,
  threadsOf = (pid: number): readonly (string | number)[] => readdirSync(`/proc/${pid}/task`),
): () => number | null {
  if (!HAS_USAGE) return () => null;
  const files = () => pids.flatMap((pid) => threadsOf(pid).map((id) => `/proc/${pid}/task/${id}/${name}`));
  const count = (file: string) => parse(read(file)) || 0;
  const before = new Map(files().map((file) => [file, count(file)]));
  return () => files().reduce((sum, file) => sum + Math.max(0, count(file) - (before.get(file) ?? 0)), 0);
}

const cpuMsIn = (schedstat: string): number => Number.parseInt(schedstat, 10) / 1e6;

/**
 * Starts measuring CPU time across all threads of `pids`, and returns a function that gives the milliseconds
 * used so far. Uses `schedstat`, which counts nanoseconds, because per-process totals count 10 ms ticks.
 */
export const watchCpu = (pids: readonly number[]): (() => number | null) =>
  watchThreads(pids, 'schedstat', cpuMsIn);

/** Like {@link watchCpu}, for the main thread of each process. */
export const watchMainCpu = (pids: readonly number[]): (() => number | null) =>
  watchThreads(pids, 'schedstat', cpuMsIn, (pid) => [pid]);

/** Like {@link watchCpu}, for voluntary context switches. A process's own `status` counts only its main thread. */
export const watchWakeUps = (pids: readonly number[]): (() => number | null) =>
  watchThreads(pids, 'status', (text) => Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(text)?.[1]));

/**
 * Starts counting `write` and `writev` calls in `pids`, for sockets, files and thread wakeups. Linux does not
 * include `send` in this counter. The returned function gives the count so far, or null if it is unavailable.
 */
export const watchWriteCalls = (pids: readonly number[]): (() => number | null) => watchIo('syscw', pids);

/** Like {@link watchWriteCalls}, for the bytes that `pids` and their exited children have sent to a disk. */
export const watchDiskBytes = (pids: readonly number[]): (() => number | null) =>
  watchIo('write_bytes', pids);

function watchIo(field: string, pids: readonly number[]): () => number | null {
  const line = new RegExp(`^${field}: (\\d+)`, 'm');
  const total = () => pids.reduce((sum, pid) => sum + Number(line.exec(read(`/proc/${pid}/io`))?.[1]), 0);
  const before = total();
  return () => (Number.isNaN(before) ? null : total() - before);
}

function memoryMb(field: 'VmRSS' | 'VmHWM' | 'RssAnon', pids: readonly number[]): number | null {
  if (!HAS_USAGE) return null;
  const line = new RegExp(`^${field}:\\s*(\\d+)`, 'm');
  const kibibytes = (pid: number) => Number(line.exec(read(`/proc/${pid}/status`))?.[1]);
  return (pids.reduce((sum, pid) => sum + kibibytes(pid), 0) * 1_024) / 1e6;
}

/** Returns the resident memory of the processes together, in MB. */
export const residentMb = (pids: readonly number[]): number | null => memoryMb('VmRSS', pids);

/** Like {@link residentMb}, without mapped files such as the code of Node.js, which all processes share. */
export const anonymousMb = (pids: readonly number[]): number | null => memoryMb('RssAnon', pids);

/** Returns the sum of each process's highest resident memory so far, in MB. */
export const peakMb = (pids: readonly number[]): number | null => memoryMb('VmHWM', pids);
