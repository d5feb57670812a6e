/** Creates the shard components that differ under partial replication. */
import type { WorkerSettings } from '../../../options/open.ts';
import { memberOf, revisionOf } from '../../../raft/configuration.ts';
import type { MemberChangesDeps } from '../../members/member-changes.ts';
import type { DriverStatus } from '../../protocol.ts';
import type { HooksDeps } from '../../shard/hooks.ts';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.ts';
import type { Moves } from '../moves.ts';
import { MoveEvents } from './move-events.ts';
import { PartialModeMachine } from './partial-machine.ts';
import { PartialModeMembers } from './partial-members.ts';
import { PartialModeShard, type PartialModeShardDeps } from './partial-shard.ts';
import { PartialModeSnapshots } from './partial-snapshots.ts';
import { SurvivorShard } from './survivor-shard.ts';

type Parts = SnapshotsDeps &
  HooksDeps &
  Omit<PartialModeShardDeps, 'snapshots' | 'survivor' | 'machine'> & { readonly settings: WorkerSettings };

/** Creates a shard's membership and snapshot components, and replaces `driver.hooks`. */
export function openPartialModeShard(parts: Parts, changing: MemberChangesDeps) {
  const { shard, self, settings, driver, machine, reports } = parts;
  if (!(machine instanceof PartialModeMachine))
    throw new TypeError('the platform does not support the copies option');
  const members = new PartialModeMembers({ ...changing, machine, reports });
  const snapshots = new PartialModeSnapshots(parts);
  const member = memberOf({ ...settings.self, id: self, zone: settings.zone });
  const deps = { ...parts, machine, snapshots, survivor: new SurvivorShard({ ...parts, member, snapshots }) };
  driver.hooks = shard === 0 ? new FirstShard(deps, members.moves) : new PartialModeShard(deps);
  return { members, snapshots };
}

/** Shard 0 has the placement table, and so reports the moves. */
class FirstShard extends PartialModeShard {
  readonly #deps: Parts;
  readonly #moves: Moves;
  readonly #moveEvents: MoveEvents;

  constructor(deps: Parts & PartialModeShardDeps, moves: Moves) {
    super(deps);
    this.#deps = deps;
    this.#moves = moves;
    this.#moveEvents = new MoveEvents(deps.reports, (event) => deps.post({ type: 'event', event }));
  }

  override reported(): void {
    // Wake the leader of shard 0, which may be waiting for this report to start the next move.
    if (this.#deps.driver.leads) this.#deps.alarm.maintainSoon();
    this.maintained();
  }

  override maintained(): void {
    const { raft } = this.#deps;
    if (this.isReady) this.#moveEvents.observe(raft.configurationAt(raft.status().commit), this.#moves);
  }

  /**
   * Reports moves only once this process is ready. After a restart, shard 0's commit index is that of its snapshot
   * until a leader announces a newer one. The table at that index can be arbitrarily old, and its differences from the
   * current voters would look like moves.
   */
  override status(): Partial<DriverStatus> {
    const { raft } = this.#deps;
    const status = super.status();
    if (this.isReady)
      return { ...status, moves: this.#moves.status(raft.configurationAt(raft.status().commit)) };
    const { configuration } = raft.members;
    const storedTable = { revision: revisionOf(configuration), rows: configuration.placement ?? [] };
    return { ...status, moves: [], storedTable };
  }
}
