import { HoldfastError } from '../../base/errors.js';
import { type VersionRange, versionError } from '../../disk/entry-version.js';
import type { MemberReply } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { type ClusterVersion, versionOf } from '../../raft/configuration.js';
import type { LogIndex, MemberId, Milliseconds } from '../../raft/types.js';
import type { VersionStatus } from '../../status/status.js';
import type { Clock } from '../clock.js';
import type { GroupClock } from '../shard/group-clock.js';
import type { ShardHost } from '../shard/shard-host.js';
import type { ConnectedPeer, Network } from '../transport.js';

/** Dependencies of {@link VersionChanges}. */
export interface VersionChangesDeps {
  readonly shard: ShardId;
  readonly self: { readonly id: MemberId; readonly name: string };
  /** The cluster versions that this release supports. */
  readonly versions: VersionRange;
  readonly rollbackWindowMs: Milliseconds;
  readonly host: Pick<ShardHost, 'leads' | 'applied' | 'raft'>;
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
    const { shard, host, network, versions } = this.#deps;
    const current = host.raft.version;
    // Loading a snapshot checks only the version of its keys. Its configuration can have a newer one, which
    // is found here.
    if (current > versions.newest) throw versionError(current, versions, `shard ${shard}`);
    if (!host.leads) return;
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
    const { configuration } = this.#deps.host.raft.members;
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
    const { host, rollbackWindowMs } = this.#deps;
    const configuration = host.raft.configurationAt(host.applied);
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
    const { host, network, self } = this.#deps;
    const { members } = host.raft.members.configuration;
    return members.filter(({ id }) => id !== self.id && !network.isUp(id)).map(({ name }) => name);
  }

  /** Whether a new snapshot would have a higher version than the one at `index`. */
  hasRisenSince(index: LogIndex): boolean {
    const { raft, applied } = this.#deps.host;
    const configuration = raft.configurationAt(applied);
    if (versionOf(configuration) <= versionOf(raft.configurationAt(index))) return false;
    // The state machine skips configurations, so it has the new version only after the next entry. A snapshot
    // at the configuration itself would still have the old one.
    return configuration === raft.configurationAt(applied - 1);
  }

  /**
   * Opens, cancels or completes the rollback window (rule V4). A connected process on an older release cancels it,
   * because that indicates a rollback. Opening and completing both require all members to be connected, because an
   * absent member might return on an older release and could then never rejoin.
   */
  #decide(current: number): void {
    const { host, groupClock, rollbackWindowMs } = this.#deps;
    const next = host.raft.members.configuration.version?.next;
    const version = Math.min(...this.#processes().map(({ newest }) => newest));
    if (next !== undefined && version < next.version) this.#propose({ current });
    else if (version > current && this.absentMembers().length === 0) {
      const { groupMs, wallMs } = groupClock.read();
      if (next === undefined) this.#propose({ current, next: { version, groupMs, wallMs } });
      else if (groupMs - next.groupMs >= rollbackWindowMs) this.#propose({ current: next.version });
    }
  }

  /** Does nothing during another configuration change (C2). The host's next tick persists and sends the entries. */
  #propose(version: ClusterVersion): void {
    const { host, clock, groupClock } = this.#deps;
    const { configuration } = host.raft.members;
    if (configuration.outgoing.length > 0) return;
    if (typeof host.raft.change(clock.now(), { ...configuration, version }) !== 'number') return;
    // The state machine learns the version from an ordinary entry, and an idle shard would get none.
    host.raft.propose(clock.now(), groupClock.payload());
  }

  /** This process and the connected ones. Replicas count, because they also execute the log. */
  #processes(): Pick<ConnectedPeer, 'name' | 'newest'>[] {
    const { self, versions, network } = this.#deps;
    return [{ name: self.name, newest: versions.newest }, ...network.connected.values()];
  }
}
