/** Creates the shard components that differ under partial replication. */
import type { WorkerSettings } from '../../../options/open.js';
import { memberOf, revisionOf } from '../../../raft/configuration.js';
import type { MemberChangesDeps } from '../../members/member-changes.js';
import type { HostStatus } from '../../protocol.js';
import type { RoleDeps } from '../../shard/role.js';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.js';
import type { Moves } from '../moves.js';
import { MoveEvents } from './move-events.js';
import { SpreadMachine } from './spread-machine.js';
import { SpreadMembers } from './spread-members.js';
import { SpreadShard, type SpreadShardDeps } from './spread-shard.js';
import { SpreadSnapshots } from './spread-snapshots.js';
import { SurvivorShard } from './survivor-shard.js';

type Parts = SnapshotsDeps &
  RoleDeps &
  Omit<SpreadShardDeps, 'snapshots' | 'survivor' | 'machine'> & { readonly settings: WorkerSettings };

/** Creates a shard's membership and snapshot components, and replaces `host.role`. */
export function openSpreadShard(parts: Parts, changing: MemberChangesDeps) {
  const { shard, self, settings, host, machine, reports } = parts;
  if (!(machine instanceof SpreadMachine))
    throw new TypeError('the platform does not support the option copies');
  const members = new SpreadMembers({ ...changing, machine, reports });
  const snapshots = new SpreadSnapshots(parts);
  const member = memberOf({ ...settings.self, id: self, zone: settings.zone });
  const deps = { ...parts, machine, snapshots, survivor: new SurvivorShard({ ...parts, member, snapshots }) };
  host.role = shard === 0 ? new FirstShard(deps, members.moves) : new SpreadShard(deps);
  return { members, snapshots };
}

/** Shard 0 has the placement table, and so reports the moves. */
class FirstShard extends SpreadShard {
  readonly #deps: Parts;
  readonly #moves: Moves;
  readonly #moveEvents: MoveEvents;

  constructor(deps: Parts & SpreadShardDeps, moves: Moves) {
    super(deps);
    this.#deps = deps;
    this.#moves = moves;
    this.#moveEvents = new MoveEvents(deps.reports, (event) => deps.post({ type: 'event', event }));
  }

  override reported(): void {
    // Wake the leader of shard 0, which may be waiting for this report to start the next move.
    if (this.#deps.host.leads) this.#deps.alarm.changed();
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
  override status(): Partial<HostStatus> {
    const { raft } = this.#deps;
    const status = super.status();
    if (this.isReady)
      return { ...status, moves: this.#moves.status(raft.configurationAt(raft.status().commit)) };
    const { configuration } = raft.members;
    const storedTable = { revision: revisionOf(configuration), rows: configuration.placement ?? [] };
    return { ...status, moves: [], storedTable };
  }
}
