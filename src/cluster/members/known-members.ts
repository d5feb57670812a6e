/**
 * What a process knows about the members of its cluster, and so which processes it connects to. The log is the best source,
 * but a process can read it only through a leader. Until then it depends on its options, its directory, and on what other
 * processes report. Those reports matter because each deployment can change all addresses: the leader may be at an address
 * that only the running members know.
 */
import type { LinkTarget } from '../../net/link-targets.js';
import { type Configuration, type Member, revisionOf } from '../../raft/configuration.js';
import type { MemberId } from '../../raft/types.js';
import type { PeerList } from '../discovery/peer-list.js';
import type { PeerInfo } from '../protocol.js';

/** A running process, and whether it belongs to no cluster yet. */
export type KnownProcess = Member & Pick<PeerInfo, 'isEmpty' | 'isReplica' | 'isStandby' | 'processes'>;

/** The sources of the members, from the options to the log. */
export class KnownMembers {
  readonly #self: Member;
  readonly #listen: string | undefined;
  readonly #isRestarted: boolean;
  readonly #list: Pick<PeerList, 'fixed' | 'targets'>;
  /** From the directory or the founding record. */
  #stored: readonly Member[] | undefined;
  #heard: { readonly from: MemberId; readonly configuration: Configuration } | undefined;
  /** The members that shard 0 has committed, as far as this process has its log. */
  committed: Configuration | undefined;
  /** The newest members in that log. They differ from `committed` during a change. */
  expected: Configuration | undefined;

  /**
   * @param stored - The members at the end of the last run. Empty if there was none.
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

  /** The members that this process reports to its application. */
  get members(): readonly Member[] | undefined {
    return (this.committed ?? this.newest)?.members;
  }

  /**
   * Records that this process belongs to a new cluster with these first members, and forgets those of any
   * other one.
   */
  founded(members: readonly Member[]): void {
    this.#stored = members;
    this.#heard = undefined;
    this.committed = undefined;
    this.expected = undefined;
  }

  /**
   * Records the members that another process has reported, unless an earlier report has a higher revision.
   */
  heard(from: MemberId, configuration: Configuration): void {
    const before = this.#heard?.configuration;
    if (before === undefined || revisionOf(configuration) >= revisionOf(before))
      this.#heard = { from, configuration };
  }

  /**
   * Called when a connection has closed. A process without a cluster forgets the members that `id` has
   * reported. That cluster may have ended, and this process would otherwise keep waiting for its members.
   */
  down(id: MemberId): void {
    if (this.#stored === undefined && this.#heard?.from === id) this.#heard = undefined;
  }

  /**
   * Returns the processes to connect to. The option `peers` counts until the committed members are known from
   * the log, because a deployment may have changed all addresses since the members were stored.
   *
   * @param needsList - Whether it also counts afterwards, because any listed process can get a vote or hold a roll call.
   */
  targets(needsList: boolean): LinkTarget[] {
    // I6: a single member keeps dialing its list, where copies of its directory may run.
    const isInCluster = this.committed !== undefined && this.committed.members.length > 1;
    const listed = isInCluster && !needsList ? [] : this.#list.targets();
    // I5: members that an empty process has only heard of may belong to another application.
    const known = this.#stored === undefined ? [] : [this.newest, this.expected];
    const members = known.flatMap((configuration) => configuration?.members ?? []);
    // A discovered member is where the list has found it, and not where it was when it got its vote.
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
   * A member with our name is another process if it has a vote and a different address. Its successor has to connect to
   * it, because it may be the leader (rule C14). A member with our id can be the process whose directory ours was copied
   * from (rule I6). So a restarted named peer dials its own address too, unless it is bound to exactly that address.
   */
  #isSelf({ name, address, id }: Member): boolean {
    const self = this.#self;
    if (id === self.id)
      return !this.#isRestarted || this.#list.fixed === undefined || address === this.#listen;
    return name === self.name && (id === 0 || address === self.address);
  }

  /**
   * Returns the members, followed by the other running processes. `processes` includes this one. `errorOf` returns why the
   * last connection to a name failed.
   */
  describe(processes: readonly KnownProcess[], errorOf: (name: string) => string | undefined): PeerInfo[] {
    const founders = (this.#list.fixed ?? []).map(({ name, address }) => {
      return { name, address, id: processes.find((process) => process.name === name)?.id ?? 0 };
    });
    const members: readonly Member[] = this.members ?? founders;
    const described = members.map(({ hasLeft: _, ...member }): PeerInfo => {
      // A process can return at another address before the log has it.
      const running = processes.find(({ id }) => id === member.id);
      const hasVote = member.id !== 0 && this.members !== undefined;
      const error = running === undefined ? errorOf(member.name) : undefined;
      return { ...member, ...running, isMember: true, hasVote, up: running !== undefined, error };
    });
    const others = processes.filter(({ id }) => members.every((member) => member.id !== id));
    return [
      ...described,
      ...others.map((other) => ({ ...other, isMember: false, hasVote: false, up: true, error: undefined })),
    ];
  }
}
