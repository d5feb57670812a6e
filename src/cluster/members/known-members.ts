/**
 * Tracks what this process knows about the cluster's members, which determines whom it dials. The log is the best
 * source, but catching up on it requires a leader. Until then the process relies on its options, its data directory and
 * reports from other processes. Those reports matter because a rollout can change every address: the leader may be at
 * an address that only the running members know.
 */

import { isSecretMismatch } from '../../base/error-tags.ts';
import type { LinkTarget } from '../../net/link-targets.ts';
import { type Configuration, type Member, revisionOf } from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import type { PeerList } from '../discovery/peer-list.ts';
import type { PeerInfo } from '../protocol.ts';

/** A running process. `isEmpty` means that it has not joined a cluster yet. */
export type KnownProcess = Member &
  Pick<PeerInfo, 'isEmpty' | 'isReplica' | 'isStandby' | 'processes' | 'diskStall'>;

/** Merges the sources of membership information: the options, the data directory, peer reports and the log. */
export class KnownMembers {
  readonly #self: Member;
  readonly #listen: string | undefined;
  readonly #isRestarted: boolean;
  readonly #list: Pick<PeerList, 'fixed' | 'targets'>;
  /** The members stored in the data directory or the bootstrap record. Undefined before joining a cluster. */
  #stored: readonly Member[] | undefined;
  #heard: { readonly from: MemberId; readonly configuration: Configuration } | undefined;
  /** The committed configuration of shard 0, according to the local copy of its log. */
  committed: Configuration | undefined;
  /** The latest configuration in the log of shard 0. Differs from `committed` during a membership change. */
  expected: Configuration | undefined;

  /**
   * @param stored - The members recorded in the data directory. Empty on a first start.
   * @param listen - The address to which this process is bound, if any.
   */
  constructor(
    self: Member,
    list: Pick<PeerList, 'fixed' | 'targets'>,
    stored: readonly Member[],
    listen?: string,
  ) {
    this.#listen = listen;
    this.#isRestarted = stored.length > 0;
    this.#self = self;
    this.#list = list;
    this.#stored = stored.length > 0 ? stored : undefined;
  }

  /** The newest known members. They can be outdated until this process has caught up. */
  get newest(): Configuration | undefined {
    const own = this.committed ?? (this.#stored && { members: this.#stored, outgoing: [] });
    const heard = this.#heard?.configuration;
    return own === undefined || (heard !== undefined && revisionOf(heard) > revisionOf(own)) ? heard : own;
  }

  /** The members shown to the application. */
  get members(): readonly Member[] | undefined {
    return (this.committed ?? this.newest)?.members;
  }

  /** Called on joining or bootstrapping a cluster. Stores its initial members and forgets all previous ones. */
  bootstrapped(members: readonly Member[]): void {
    this.#stored = members;
    this.#heard = undefined;
    this.committed = undefined;
    this.expected = undefined;
  }

  /** Records the configuration that a peer has reported, unless an earlier report had a higher revision. */
  heard(from: MemberId, configuration: Configuration): void {
    const before = this.#heard?.configuration;
    if (before === undefined || revisionOf(configuration) >= revisionOf(before))
      this.#heard = { from, configuration };
  }

  /**
   * Called when the connection to `id` closes. A process that has not joined a cluster forgets the members that `id`
   * reported: that cluster may be gone, and this process would otherwise keep waiting for its members.
   */
  down(id: MemberId): void {
    if (this.#stored === undefined && this.#heard?.from === id) this.#heard = undefined;
  }

  /**
   * Returns the processes to dial. The `peers` option is included until the log provides the committed members, because
   * a rollout may have changed every address since the members were stored.
   *
   * @param needsList - Keep including `peers` afterwards, because any process in it may become a voter, or need our
   * vote after a majority loss.
   */
  targets(needsList: boolean): LinkTarget[] {
    // I6: a single member keeps dialing `peers`, to detect processes that run on copies of its directory.
    const isInCluster = this.committed !== undefined && this.committed.members.length > 1;
    const listed = isInCluster && !needsList ? [] : this.#list.targets();
    // I5: do not dial reported members before joining a cluster. They may belong to another application.
    const known = this.#stored === undefined ? [] : [this.newest, this.expected];
    const members = known.flatMap((configuration) => configuration?.members ?? []);
    // For a discovered member, prefer its current address in the peer list to the one it had when it became a voter.
    const elsewhere = members.filter((member) => listed.every(({ id }) => id !== member.id));
    const all = [
      ...listed.filter((target) => target.id !== undefined || target.name !== this.#self.name),
      ...elsewhere.filter((member) => !this.#isSelf(member)),
    ];
    return [...new Map(all.map((target) => [`${target.name} ${target.address}`, target])).values()];
  }

  /**
   * Whether dialing a member would only reach this process.
   *
   * A voter with our name but a different address is another process, such as the one that we are replacing. We must
   * connect to it, because it may be the leader (rule C14). A member with our id may be the process whose directory
   * ours was copied from (rule I6). So a restarted named peer also dials its own address, unless it is bound to exactly
   * that address.
   */
  #isSelf({ name, address, id }: Member): boolean {
    const self = this.#self;
    if (id === self.id)
      return !this.#isRestarted || this.#list.fixed === undefined || address === this.#listen;
    return name === self.name && (id === 0 || address === self.address);
  }

  /**
   * Returns the members, followed by the running non-members. `processes` includes this process. `errorOf` returns why
   * the last connection attempt to the named peer failed.
   */
  describe(processes: readonly KnownProcess[], errorOf: (name: string) => Error | undefined): PeerInfo[] {
    const initialMembers = (this.#list.fixed ?? []).map(({ name, address }) => {
      return { name, address, id: processes.find((process) => process.name === name)?.id ?? 0 };
    });
    const members: readonly Member[] = this.members ?? initialMembers;
    const described = members.map(({ hasLeft: _, ...member }): PeerInfo => {
      // A process can restart at a new address before the log records it, so the running process takes precedence.
      const running = processes.find(({ id }) => id === member.id);
      const hasVote = member.id !== 0 && this.members !== undefined;
      const error = running === undefined ? errorOf(member.name) : undefined;
      const hasOtherSecret = isSecretMismatch(error);
      const failure = { error: error?.message, ...(hasOtherSecret && { hasOtherSecret }) };
      return {
        ...member,
        ...running,
        isMember: true,
        hasVote,
        isConnected: running !== undefined,
        ...failure,
      };
    });
    const others = processes.filter(({ id }) => members.every((member) => member.id !== id));
    return [
      ...described,
      ...others.map((other) => ({
        ...other,
        isMember: false,
        hasVote: false,
        isConnected: true,
        error: undefined,
      })),
    ];
  }
}
