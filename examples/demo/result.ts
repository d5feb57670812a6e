import type { PeerName } from './cluster.ts';
import { tableOf } from './output.ts';

/** The result of the demo, as `--json` prints it. */
export interface DemoResult {
  /** Whether no errors were found, and all digests are equal. */
  ok: boolean;
  rdb: string;
  shards: number;
  keysRestored: number;
  restoreMs: number;
  /** Number of acknowledged writes. */
  acknowledged: number;
  /** Number of writes without a result. Each took effect once or not at all. */
  unknown: number;
  /** Number of writes that failed without taking effect. */
  refused: number;
  /** Acknowledged writes per second, over the whole workload with its failover and restart. */
  writesPerSecond: number;
  /** Acknowledged writes per second in the last phase, when all three peers are writing. */
  lastWritesPerSecond: number;
  /** CPU time per write in the last phase, summed over the three peers, in microseconds. */
  cpuUsPerWrite: number;
  /** Acknowledged writes that are missing. This and the next three counts are the maximum across peers. */
  lost: number;
  duplicated: number;
  /** Writes that exist although they failed or were never issued. */
  stray: number;
  /** Transactions that took effect partially. */
  torn: number;
  killed: PeerName;
  newLeader: PeerName;
  term: number;
  /** The longest time without an acknowledged write after the leader was killed. */
  unavailableMs: number;
  /** How long the restarted peer took to load its code, start its threads and reach another peer. */
  startMs: number;
  /** How long the restarted peer then took to replay its log and apply the writes that it had missed. */
  catchUpMs: number;
  digests: Record<PeerName, string>;
  digestsEqual: boolean;
  /** Descriptions of the first errors. */
  examples: string[];
}

const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
/** Formats an integer with thousands separators. */
export const number = (value: number): string => grouped.format(value);

/** Formats the result as a table. */
export function resultTable(result: DemoResult): string {
  const rows = [
    ['keys restored', number(result.keysRestored)],
    ['restore time', `${number(result.restoreMs)} ms`],
    ['writes acknowledged', number(result.acknowledged)],
    ['writes per second', number(result.writesPerSecond)],
    ['  in the last phase', number(result.lastWritesPerSecond)],
    ['CPU time per write', `${number(result.cpuUsPerWrite)} µs`],
    ['outcome unknown', number(result.unknown)],
    ['lost', number(result.lost)],
    ['duplicated', number(result.duplicated)],
    ['stray, torn', `${number(result.stray)}, ${number(result.torn)}`],
    ['killed leader', result.killed],
    ['new leader', `${result.newLeader}, term ${result.term}`],
    ['unavailable', `${number(result.unavailableMs)} ms`],
    ['process startup', `${number(result.startMs)} ms`],
    ['catch-up', `${number(result.catchUpMs)} ms`],
    ...Object.entries(result.digests).map(([name, digest]) => [`peer ${name} digest`, digest]),
  ];
  return tableOf(rows, { colAligns: ['left', 'right'] });
}

/** Explains what limits the demo's throughput, formatted for a terminal. */
export function rateExplanation(result: DemoResult, inFlight: number, processors: number): string {
  const busy = (result.lastWritesPerSecond * result.cpuUsPerWrite) / 1_000_000;
  return [
    'This is not peak throughput. All three peers share one machine and one disk, and they',
    `used ${busy.toFixed(1)} of ${processors} CPUs in the last phase. Each peer keeps up to ${inFlight} writes in flight`,
    '(--in-flight), and every write waits for a majority to sync it to disk. Writes also cost',
    'about twice as much CPU until the JIT warms up, so try a longer run (--seconds).',
  ].join('\n');
}
