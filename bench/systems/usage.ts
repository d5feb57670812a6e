/** CPU time, system calls and memory of other processes, from `/proc` of Linux. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Whether this computer reports the CPU time of each thread. */
export const HAS_USAGE = existsSync('/proc/self/schedstat');

/** Returns the text of a file, or nothing if its thread has ended meanwhile. */
function read(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

/**
 * Starts to measure the CPU time of all threads of the processes. The result returns the milliseconds since then.
 * `schedstat` counts nanoseconds, whereas the totals of a process count ticks of 10 ms.
 */
export function watchCpu(pids: readonly number[]): () => number | null {
  if (!HAS_USAGE) return () => null;
  const files = () =>
    pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}/schedstat`));
  const ms = (file: string) => (Number.parseInt(read(file), 10) || 0) / 1e6;
  const before = new Map(files().map((file) => [file, ms(file)]));
  return () => files().reduce((sum, file) => sum + Math.max(0, ms(file) - (before.get(file) ?? 0)), 0);
}

/**
 * Starts to count the calls of `write` and `writev` in the processes: for sockets, for files, and to wake a thread. Linux
 * does not count `send` there. The result returns the calls since then, or null if this computer does not report them.
 */
export function watchWriteCalls(pids: readonly number[]): () => number | null {
  const callsOf = (pid: number) => Number(/^syscw: (\d+)/m.exec(read(`/proc/${pid}/io`))?.[1]);
  const total = () => pids.reduce((sum, pid) => sum + callsOf(pid), 0);
  const before = total();
  return () => (Number.isNaN(before) ? null : total() - before);
}

function memoryMb(field: 'VmRSS' | 'RssAnon', pids: readonly number[]): number | null {
  if (!HAS_USAGE) return null;
  const line = new RegExp(`^${field}:\\s*(\\d+)`, 'm');
  const kibibytes = (pid: number) => Number(line.exec(read(`/proc/${pid}/status`))?.[1]);
  return (pids.reduce((sum, pid) => sum + kibibytes(pid), 0) * 1_024) / 1e6;
}

/** Returns the resident memory of the processes together, in MB. */
export const residentMb = (pids: readonly number[]): number | null => memoryMb('VmRSS', pids);

/** Like {@link residentMb}, without mapped files such as the code of Node.js, which all processes share. */
export const anonymousMb = (pids: readonly number[]): number | null => memoryMb('RssAnon', pids);
