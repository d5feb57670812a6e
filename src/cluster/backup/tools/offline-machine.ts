/** A state machine without a cluster, into which the tools replay a shard of an archive. */

import { isMisuse } from '../../../base/kinds.ts';
import { native } from '../../../native/addon.ts';
import { checkLimits } from '../../../native/collection-limits.ts';
import type { Step } from '../../archive/history.ts';
import type { Timeline } from '../../archive/layout.ts';
import { archiveDamage } from '../../archive/objects.ts';
import { processClock } from '../../clock.ts';
import type { SnapshotIo } from '../../shard/platform.ts';
import { StateMachine } from '../../shard/state-machine.ts';
import { Replay, type ReplayDeps } from '../replay.ts';
import type { ArchivedShard } from './archived-shard.ts';

/** What the replays of one command share. */
export type OfflineDeps = Pick<ReplayDeps, 'get' | 'onProgress'> & { readonly io: SnapshotIo };

/** Throws `ARCHIVE` if no cluster could have had the limits of `timeline`. */
function limitsOf({ limits }: Timeline, where: string): ReturnType<typeof checkLimits> {
  try {
    return checkLimits(limits);
  } catch (error) {
    throw isMisuse(error) ? archiveDamage(`${where} has invalid limits: ${error.message}`) : error;
  }
}

/** Holds the keys of one shard in memory until {@link close}. */
export class OfflineMachine {
  /** The id of its keyspace. */
  readonly id: number;
  readonly #deps: ReplayDeps;

  /** Uses the settings of the cluster that made the backup, because the effects of the entries depend on them. */
  constructor({ end: { timeline }, shard, where }: ArchivedShard, deps: OfflineDeps) {
    this.id = native.machineCreate(undefined, undefined, limitsOf(timeline, where));
    native.machineSetShard(this.id, shard, timeline.shards);
    const machine = new StateMachine(this.id);
    machine.hashBy(timeline.hashSecret);
    this.#deps = { ...deps, machine, clock: processClock };
  }

  /** Executes `steps` on top of the current state. */
  async replay(steps: readonly Step[]): Promise<void> {
    await new Replay(steps, this.#deps).run();
  }

  close(): void {
    native.machineClose(this.id);
  }
}
