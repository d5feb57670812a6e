/** A state machine without a cluster, into which the tools replay a shard of an archive. */

import { isMisuse } from '../../../base/kinds.js';
import { native } from '../../../native/addon.js';
import { checkLimits } from '../../../native/collection-limits.js';
import type { Step } from '../../archive/history.js';
import type { Timeline } from '../../archive/layout.js';
import { archiveDamage } from '../../archive/objects.js';
import { processClock } from '../../clock.js';
import type { SnapshotIo } from '../../shard/platform.js';
import { StateMachine } from '../../shard/state-machine.js';
import { Replay, type ReplayDeps } from '../replay.js';
import type { ArchivedShard } from './archived-shard.js';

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
