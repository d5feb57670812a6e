/** Derives `move` events from changes to the placement table and from the shard leaders' reports. */
import { type Configuration, type PlacementTable, rowOf } from '../../../raft/configuration.ts';
import type { LeaderReports } from '../../leader-reports.ts';
import type { WorkerEvent } from '../../protocol.ts';
import type { Moves } from '../moves.ts';
import { movesBetween, type PlannedMove } from '../placement-table.ts';

type MoveEvent = Extract<WorkerEvent, { event: 'move' }>;

/**
 * Tracks moves as one process sees them. A move starts when the placement table reassigns a shard, and ends when its
 * voters match.
 */
export class MoveEvents {
  readonly #reports: LeaderReports;
  readonly #emit: (event: MoveEvent) => void;
  #table: PlacementTable | undefined;
  #running: readonly PlannedMove[] = [];

  constructor(reports: LeaderReports, emit: (event: MoveEvent) => void) {
    this.#reports = reports;
    this.#emit = emit;
  }

  /**
   * Called frequently with shard 0's committed configuration, but only once this process has caught up. Tables replayed
   * at startup must not produce events.
   */
  observe(configuration: Configuration, moves: Pick<Moves, 'status'>): void {
    const { placement = [] } = configuration;
    const before = this.#table ?? placement;
    this.#table = placement;
    if (before === placement && this.#running.length === 0) return;
    const started = placement.flatMap((row, shard) => movesBetween(shard, before[shard] ?? row, row));
    const earlier = this.#running.map((move) => ({ move, state: this.#endOf(move, configuration) }));
    this.#running = [...earlier.flatMap(({ move, state }) => (state === undefined ? move : [])), ...started];
    const emit = ({ shard, from, to }: PlannedMove, state: MoveEvent['state']) => {
      const planned = moves.status(configuration).filter(({ isRunning }) => !isRunning);
      const left = planned.length + this.#running.length - Number(state === 'started');
      this.#emit({ event: 'move', shard, from, to, state, left });
    };
    for (const { move, state } of earlier) if (state !== undefined) emit(move, state);
    for (const move of started) emit(move, 'started');
  }

  /** Returns how a shard move ended, or `undefined` if it is still in progress. */
  #endOf({ shard, from, to }: PlannedMove, configuration: Configuration): MoveEvent['state'] | undefined {
    const hasMoved = (names: readonly string[]) =>
      (to === undefined || names.includes(to)) && (from === undefined || !names.includes(from));
    const copies = this.#reports.get(shard)?.copies;
    if (copies !== undefined && hasMoved(copies)) return 'finished';
    return hasMoved(rowOf(configuration, shard)) ? undefined : 'cancelled';
  }
}
