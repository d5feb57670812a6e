import { HoldfastError } from '../../base/errors.ts';
import { type VersionRange, versionError } from '../../disk/entry-version.ts';
import type { MemberReply } from '../../engine/member-requests.ts';
import { type ClusterVersion, versionOf } from '../../raft/configuration.ts';
import type { LogIndex, MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { VersionStatus } from '../../status/status.ts';
import type { Clock } from '../clock.ts';
import type { GroupClock } from '../shard/group-clock.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';

/** Dependencies of {@link VersionChanges}. */
export interface VersionChangesDeps {
  readonly shard: ShardId;
  readonly self: { readonly id: MemberId; readonly name: string };
  /** The cluster versions that this release supports. */
  readonly versions: VersionRange;
  readonly rollbackWindowMs: Milliseconds;
  readonly driver: Pick<ShardDriver, 'leads' | 'applied' | 'raft'>;
  readonly network: Pick<Network, 'connected' | 'members' | 'isUp'>;
  readonly clock: Clock;
  readonly groupClock: GroupClock;
}

/**
 * Upgrades the cluster version of one shard (rule V4). The leader of shard 0 opens the rollback window and decides when
 * to upgrade. The leaders of the other shards follow its committed decision (rule C7).
 */
export class VersionChanges {
  readonly #deps: VersionChangesDeps;

  constructor(deps: VersionChangesDeps) {
    this.#deps = deps;
  }

  /** On the leader, advances the upgrade by one step. Throws `VERSION` if the shard's version is unsupported. */
  tick(): void {
    const { shard, driver, network, versions } = this.#deps;
    const current = driver.raft.version;
    // Loading a snapshot only checks the version of the keyspace data. The snapshot's Raft configuration can carry a
    // newer cluster version that this release does not support, so check that here.
    if (current > versions.newest) throw versionError(current, versions, `shard ${shard}`);
    if (!driver.leads) return;
    const decided = network.members === undefined ? current : versionOf(network.members);
    if (shard === 0) this.#decide(current);
    else if (decided > current) this.#propose({ current: decided });
  }

  /**
   * Upgrades immediately, skipping the rollback window, on the leader of shard 0. The reply says whether shard 0 has
   * applied the new version.
   *
   * @throws HoldfastError `NOT_FOUND` if a name in `without` is not a member.
   */
  upgrade(without: readonly string[]): MemberReply {
    const { configuration } = this.#deps.driver.raft.members;
    const unknown = without.find((name) => configuration.members.every((member) => member.name !== name));
    if (unknown !== undefined) throw new HoldfastError('NOT_FOUND', `${unknown} is not a member`);
    const { current, available, blockedBy } = this.status(without);
    if (current === available) return { done: true, version: current };
    if (blockedBy.length > 0)
      return { done: false, reason: blockedBy.map(({ name, reason }) => `${name} ${reason}`).join('; ') };
    if (available > versionOf(configuration)) this.#propose({ current: available });
    return { done: false, reason: 'a majority has not confirmed the new version yet' };
  }

  /** Returns the applied version, and what prevents a higher one. */
  status(without: readonly string[] = []): VersionStatus {
    const { driver, rollbackWindowMs } = this.#deps;
    const configuration = driver.raft.configurationAt(driver.applied);
    const current = versionOf(configuration);
    const processes = this.#processes();
    const available = Math.max(current, ...processes.map(({ newest }) => newest));
    if (available === current) return { current, available, blockedBy: [] };
    const older = processes.filter(({ newest }) => newest < available);
    const absent = this.absentMembers().filter((name) => !without.includes(name));
    const blockedBy = [
      ...older.map(({ name }) => ({ name, reason: `runs a release without cluster version ${available}` })),
      ...absent.map((name) => ({ name, reason: 'is not connected' })),
    ];
    const next = configuration.version?.next;
    return {
      current,
      available,
      blockedBy,
      ...(next && { rollbackUntilMs: next.wallMs + rollbackWindowMs }),
    };
  }

  /** Returns the names of the members that are not connected. They may return with any release. */
  absentMembers(): string[] {
    const { driver, network, self } = this.#deps;
    const { members } = driver.raft.members.configuration;
    return members.filter(({ id }) => id !== self.id && !network.isUp(id)).map(({ name }) => name);
  }

  /** Whether a new snapshot would have a higher version than the one at `index`. */
  hasRisenSince(index: LogIndex): boolean {
    const { raft, applied } = this.#deps.driver;
    const configuration = raft.configurationAt(applied);
    if (versionOf(configuration) <= versionOf(raft.configurationAt(index))) return false;
    // The state machine skips configuration entries, so it learns the new cluster version only from the following
    // entry. A snapshot taken exactly at the configuration entry would still have the old version.
    return configuration === raft.configurationAt(applied - 1);
  }

  /**
   * Opens, cancels or completes the rollback window (rule V4). A connected process on an older release cancels it,
   * because that indicates a rollback. Opening and completing both require all members to be connected, because an
   * absent member might return on an older release and could then never rejoin.
   */
  #decide(current: number): void {
    const { driver, groupClock, rollbackWindowMs } = this.#deps;
    const next = driver.raft.members.configuration.version?.next;
    const version = Math.min(...this.#processes().map(({ newest }) => newest));
    if (next !== undefined && version < next.version) this.#propose({ current });
    else if (version > current && this.absentMembers().length === 0) {
      const { groupMs, wallMs } = groupClock.read();
      if (next === undefined) this.#propose({ current, next: { version, groupMs, wallMs } });
      else if (groupMs - next.groupMs >= rollbackWindowMs) this.#propose({ current: next.version });
    }
  }

  /**
   * Appends a configuration entry with the new cluster version. Does nothing during another configuration change (C2).
   * The driver's next tick persists and sends the entries.
   */
  #propose(version: ClusterVersion): void {
    const { driver, clock, groupClock } = this.#deps;
    const { configuration } = driver.raft.members;
    if (configuration.outgoing.length > 0) return;
    if (typeof driver.raft.change(clock.now(), { ...configuration, version }) !== 'number') return;
    // The state machine only learns the new cluster version from the next ordinary entry. Append one, because an idle
    // shard would otherwise get none.
    driver.raft.propose(clock.now(), groupClock.payload());
  }

  /** This process and the connected ones. Replicas count, because they also execute the log. */
  #processes(): { readonly name: string; readonly newest: number }[] {
    const { self, versions, network } = this.#deps;
    const processes = [{ name: self.name, versions }, ...network.connected.values()];
    return processes.map(({ name, versions: { newest } }) => ({ name, newest }));
  }
}
