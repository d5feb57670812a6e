import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { peerListOf } from '../discovery/index.js';
import { caughtUpByMs, listingOf } from '../members/listing.js';
import type { Membership } from '../members/membership.js';
import { Evidence, type Relation } from '../members/own-cluster.js';
import type { HostEvent, ListWait, WorkerSetup } from '../protocol.js';
import {
  RollCall,
  type RollCallDeps,
  type RollCallFounding,
  type RollCallWait,
} from '../roll-call/roll-call.js';
import { describeWait } from '../roll-call/wait-text.js';
import type { ConnectedPeer, Listing, Network } from '../transport.js';

/** How long the list must fail before the application is warned. A single lost query is no reason for that. */
const LIST_FAILED_MS = 10_000;
/** A refused connection is tried again regularly, so a refusal that is not repeated within this time has ended. */
const REFUSAL_MS = 2 * limits.linkRefusedRetryMs;

/** Dependencies of {@link ListedPeers}. */
export interface ListedPeersDeps
  extends Pick<RollCallDeps, 'self' | 'clock' | 'shard' | 'archive' | 'keepOnly' | 'guard'> {
  readonly network: RollCallDeps['network'] &
    Pick<Network, 'members'> & {
      /** While this process waits for the lock of a directory: the member that has it. */
      readonly holder: MemberId | undefined;
    };
  readonly list: ReturnType<typeof peerListOf>;
  readonly settings: WorkerSetup['settings'];
  readonly founding: RollCallFounding & Pick<Membership, 'start' | 'offeredBy' | 'sharesCluster'>;
  /** Closes the connections to a process, and reports the reason on both sides. */
  readonly refuse: (peer: ConnectedPeer, error: HoldfastError) => void;
  readonly emit: (event: HostEvent) => void;
}

/** Connects the list of peers and the roll calls of a process to its sockets and its application. */
export class ListedPeers {
  readonly rollCall: RollCall;
  readonly list: ListedPeersDeps['list'];
  readonly #deps: ListedPeersDeps;
  readonly #startedAtMs: Milliseconds;
  #cancelFounding: (() => void) | undefined;
  #reportedWait: ListWait | undefined;
  /** Set while the list cannot be read. */
  #outage: { readonly sinceMs: Milliseconds; isReported: boolean } | undefined;
  /** The last refused connection with each listed process, by its name. */
  readonly #refusals = new Map<string, { readonly message: string; readonly atMs: Milliseconds }>();
  /** The processes with an open offer of a founding record, at the last call of {@link declineOffers}. */
  #openOffers: readonly MemberId[] = [];

  constructor(deps: ListedPeersDeps) {
    const { role, recovery, dir, shards, voters, listLagMs } = deps.settings;
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.list = deps.list;
    this.rollCall = new RollCall({
      ...deps,
      mayLead: role === 'member',
      // A replica can have a directory although the voters have none. It must answer, or it would block their roll calls.
      heals: recovery === 'automatic' && (dir === undefined || role === 'replica'),
      shardCount: shards,
      voters,
      listLagMs,
      onContinued: (shard, leader) => deps.emit({ event: 'rollCall', shard, leader }),
    });
  }

  /** Allows this process to found a cluster after `delayMs`. */
  foundAfter(delayMs: number): void {
    this.#cancelFounding = this.#deps.clock.after(delayMs, () => {
      this.#deps.founding.start();
      this.tick();
    });
  }

  /** Begins or continues a roll call, because the list or the connections have changed. */
  tick(): void {
    this.#deps.guard(() => this.rollCall.tick());
  }

  stop(): void {
    this.#cancelFounding?.();
    this.rollCall.stop();
  }

  get listing(): Listing {
    return listingOf(this.list, this.#deps.settings);
  }

  /** Whether this process stays connected to all listed ones, because they can get a vote or hold a roll call. */
  get needsList(): boolean {
    return this.list.fixed === undefined || this.listing.isTrusted;
  }

  /**
   * C13: whether this process cannot get a vote until it appears in the list. `open()` then never resolves, however long
   * that takes. Suppose that DNS keeps serving an old list. If each new process turned ready after some time limit, a rollout
   * would stop one voter after the other, and none of the new processes could take a vote.
   */
  get awaitsOwnAddress(): boolean {
    const { self, network } = this.#deps;
    return this.#isUnlisted && !network.members?.members.some(({ id }) => id === self);
  }

  /** Whether this process has to be in the list, and has not found itself there. */
  get #isUnlisted(): boolean {
    const { isTrusted, address } = this.listing;
    return this.#deps.settings.role === 'member' && isTrusted && address === '';
  }

  /** The time by which a working list must have this process. Undefined after that time. */
  get #listedByMs(): Milliseconds | undefined {
    const untilMs = caughtUpByMs(this.#deps.settings, this.#startedAtMs);
    return this.#deps.clock.now() < untilMs ? untilMs : undefined;
  }

  /**
   * C13, I9: whether the process with the lock of our directory is not ready yet, for example because it is about to get a vote.
   * A platform takes any worker that is ready for the whole pod, and would stop the next voter.
   */
  get awaitsHolder(): boolean {
    // We can catch up with the other members before the holder has accepted our connection, or after it has given up.
    return this.#deps.network.holder !== undefined && !this.#connectedHolder?.hasJoined;
  }

  get #connectedHolder(): ConnectedPeer | undefined {
    const { holder, connected } = this.#deps.network;
    return holder === undefined ? undefined : connected.get(holder);
  }

  /** Whether this process waits for news of the list, which should therefore be read more often. */
  get isUrgent(): boolean {
    const isWaiting =
      this.rollCall.wait !== undefined || (this.#isUnlisted && this.#listedByMs !== undefined);
    return !this.#deps.founding.hasRecord || isWaiting || this.hasEmptyPeer;
  }

  /** Whether a connected process has not joined the cluster. It may be waiting to appear in our list (rule I5). */
  get hasEmptyPeer(): boolean {
    const { network, founding } = this.#deps;
    return [...network.connected.keys()].some((id) => !founding.sharesCluster(id));
  }

  /** I5: judges the cluster of these connected processes by the list. */
  relationTo(ids: readonly MemberId[], hasSamePeers: boolean): Relation {
    const { network, settings } = this.#deps;
    const { listLagMs, role, listen } = settings;
    const applicant = {
      list: this.list,
      listLagMs,
      isReplica: role === 'replica',
      listens: listen !== undefined,
    };
    const processes = ids.flatMap((id) => network.connected.get(id) ?? []);
    return new Evidence(applicant, { processes, hasSamePeers }).relation;
  }

  /**
   * While this process holds an offer that it cannot accept yet: the time by which a late list must have caught up.
   * Undefined without an offer, after that time, and if the list is fixed or failing.
   */
  get #offerDeadlineMs(): Milliseconds | undefined {
    const mayCatchUp = this.list.constant === undefined && this.list.problem === undefined;
    return mayCatchUp && this.#deps.founding.offeredBy.length > 0 ? this.#listedByMs : undefined;
  }

  /**
   * I5: disconnects the processes whose offers were already open at the previous call, and tells both applications why.
   * Otherwise their cluster would take this process for a successor that is about to join, and wait for it.
   */
  declineOffers(): void {
    const { founding, network, refuse } = this.#deps;
    const isSettled = this.#offerDeadlineMs === undefined && this.list.isProbed && !this.list.problem;
    const overdue = this.#openOffers.filter((id) => isSettled && founding.offeredBy.includes(id));
    for (const peer of overdue.flatMap((id) => network.connected.get(id) ?? [])) {
      const members = peer.members?.members.map(({ name, address }) => address || name).join(', ');
      const reason = `the option peers of ${this.#deps.settings.self.name} does not describe the cluster of ${peer.name}, whose members are ${members}`;
      const step =
        'To join that cluster, list its members in peers. If it belongs to another application, give each its own secret';
      refuse(peer, new HoldfastError('FOREIGN', `${reason}. ${step}`));
    }
    this.#openOffers = founding.offeredBy;
  }

  /** C16: whether the list has had a process for longer than `listLagMs`, so that its address is no leftover. */
  isLongListed(id: MemberId): boolean {
    const { addresses = [], askedAtMs = 0 } = this.list.answer ?? {};
    return addresses.some((address) => {
      const found = this.list.processAt(address);
      return found?.id === id && askedAtMs - found.sinceMs > this.#deps.settings.listLagMs;
    });
  }

  /** Notes a refused connection, in either direction. Any stranger can claim a name, so only listed names are kept. */
  refused(name: string | undefined, message: string): void {
    const listed = new Set(this.list.targets().map((target) => target.name));
    if (name !== undefined) this.#refusals.set(name, { message, atMs: this.#deps.clock.now() });
    for (const known of this.#refusals.keys()) if (!listed.has(known)) this.#refusals.delete(known);
  }

  /** A probe checks only the secret and the certificates. Other differences, such as `dir`, show when the link connects. */
  #refusalAt(address: string): string | undefined {
    const target = this.list.targets().find((one) => one.address === address);
    const refusal = target && this.#refusals.get(target.name);
    const isRecent = refusal !== undefined && this.#deps.clock.now() - refusal.atMs < REFUSAL_MS;
    return this.list.refusalAt(address) ?? (isRecent ? refusal.message : undefined);
  }

  /** Tells the application's thread what this process waits for if that has changed, and that the list keeps failing. */
  report(): void {
    this.#reportOutage();
    const { wait } = this;
    if (!isDeepStrictEqual(wait, this.#reportedWait)) this.#deps.emit({ event: 'listWait', wait });
    this.#reportedWait = wait;
  }

  #reportOutage(): void {
    const { clock, founding, emit } = this.#deps;
    const { problem } = this.list;
    this.#outage =
      problem === undefined ? undefined : (this.#outage ?? { sinceMs: clock.now(), isReported: false });
    // A process without a cluster reports the problem as the reason why `open()` waits.
    if (this.#outage === undefined || this.#outage.isReported || !founding.hasRecord) return;
    if (clock.now() - this.#outage.sinceMs < LIST_FAILED_MS) return;
    this.#outage.isReported = true;
    const effect =
      'The cluster continues with the processes that it knows, but cannot replace those that die. Repair the source of the option peers';
    emit({ event: 'listFailed', message: `${problem}. ${effect}` });
  }

  /** What this process expects of the list or of the listed processes, in words for users. */
  get wait(): ListWait | undefined {
    const { settings, founding } = this.#deps;
    const offerDeadlineMs = this.#offerDeadlineMs;
    if (offerDeadlineMs !== undefined)
      return {
        reason:
          'a cluster is connected, but the option peers does not show yet that it belongs to this application',
        step: 'this wait ends by itself. Check that peers lists each process even before it is ready',
        untilMs: offerDeadlineMs,
      };
    const untilMs = this.#listedByMs;
    // A holder with a vote may be waiting for a majority instead, which `open()` explains better.
    const isHolderVoter = this.#deps.network.members?.members.some(
      ({ id }) => id === this.#deps.network.holder,
    );
    if (this.awaitsHolder && !isHolderVoter && untilMs !== undefined)
      return {
        reason: 'the process with the lock of this directory is still joining the cluster',
        step: 'this wait ends by itself',
        untilMs,
      };
    const holder = this.awaitsHolder ? this.#connectedHolder : undefined;
    if (holder?.listing?.isTrusted && holder.address === '') return this.#unlistedWait(undefined);
    // A process with `dir` begins its first roll call only after a delay, but it needs the list from its start.
    const lacksList = !founding.hasRecord && this.list.answer === undefined;
    const wait: RollCallWait | undefined = lacksList ? { for: 'list', isFounding: true } : this.rollCall.wait;
    // A replica need not be listed, and does not know whether its cluster holds roll calls at all.
    if (settings.role === 'replica' && wait?.for !== 'list' && wait?.for !== 'lag') return undefined;
    // `open()` describes the founding of named peers by their names.
    if (wait !== undefined)
      return wait.isFounding && this.list.fixed
        ? undefined
        : describeWait(
            wait,
            this.list,
            settings,
            (address) => this.#refusalAt(address),
            untilMs !== undefined,
          );
    return founding.hasRecord && this.awaitsOwnAddress ? this.#unlistedWait(untilMs) : undefined;
  }

  /** `untilMs` is set while the list may just be late. Afterwards the wait counts against `openTimeoutMs`. */
  #unlistedWait(untilMs: Milliseconds | undefined): ListWait {
    const reason =
      'this process has joined the cluster, but the option peers does not list it, so it cannot get a vote';
    const ifNever = 'If peers will never list this process, set replica: true';
    if (untilMs !== undefined)
      return { reason: `${reason} yet`, step: `this wait ends by itself. ${ifNever}`, untilMs };
    return {
      reason: `${reason}. The list should have caught up by now${this.list.problem ? `, but ${this.list.problem}` : ''}`,
      step: `check that the DNS name or function in peers is up to date, and lists each process even before it is ready. ${ifNever}`,
    };
  }
}
