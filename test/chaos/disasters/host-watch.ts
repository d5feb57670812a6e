/** Measures how long processes wait for a processor (Linux), to tell a late upload from an overloaded host. */
import { readdirSync, readFileSync } from 'node:fs';
import { nowMs } from '../history.ts';

/** For each thread of a process, the milliseconds for which it has been ready to run without running. */
type Waits = ReadonlyMap<string, number>;

/** Samples of groups of processes. An upload passes through one process of each group. */
export class HostWatch {
  readonly #samples: { readonly atMs: number; readonly groups: readonly Waits[] }[] = [];

  sample(groups: readonly (readonly number[])[]): void {
    this.#samples.push({ atMs: nowMs(), groups: groups.map((pids) => new Map(pids.flatMap(waitsOf))) });
  }

  /** Returns the sum, over the groups, of the longest wait of a thread between the samples around these times. */
  waitedMs(fromMs: number, untilMs: number): number {
    const first = this.#samples.findLast(({ atMs }) => atMs <= fromMs) ?? this.#samples[0];
    const last = this.#samples.find(({ atMs }) => atMs >= untilMs) ?? this.#samples.at(-1);
    const longest = (last?.groups ?? []).map((waits, group) =>
      Math.max(0, ...[...waits].map(([thread, ms]) => ms - (first?.groups[group]?.get(thread) ?? 0))),
    );
    return Math.round(longest.reduce((sum, ms) => sum + ms, 0));
  }
}

function waitsOf(pid: number): [string, number][] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => {
      const [, waitedNs] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ');
      return [thread, Number(waitedNs) / 1e6];
    });
  } catch {
    // The process or one of its threads has just ended, or the system has no `/proc`.
    return [];
  }
}
