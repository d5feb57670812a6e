import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../base/errors.js';
import { limits } from '../../base/limits.js';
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

/**
 * How long resolving the peer list must keep failing before the application is warned, so one lost query is ignored.
 */
const LIST_FAILED_MS = 10_000;
/** Refused connections are retried regularly, so a refusal that does not recur within this time is considered over. */
const REFUSAL_MS = 2 * limits.linkRefusedRetryMs;

/** Dependencies of {@link ListedPeers}. */
export interface ListedPeersDeps
  extends Pick<RollCallDeps, 'self' | 'clock' | 'shard' | 'archive' | 'keepOnly' | 'guard'> {
  readonly network: RollCallDeps['network'] &
    Pick<Network, 'members'> & {
      /** On a standby: the member that holds the directory lock. */
      readonly holder: MemberId | undefined;
    };
  readonly list: ReturnType<typeof peerListOf>;
  readonly settings: WorkerSetup['settings'];
  readonly founding: RollCallFounding & Pick<Membership, 'start' | 'offeredBy' | 'sharesCluster'>;
  /** Closes the connections to a process, and reports the reason on both sides. */
  readonly refuse: (peer: ConnectedPeer, error: HoldfastError) => void;
  readonly emit: (event: HostEvent) => void;
}

/**
 * Connects the peer list (the addresses that `peers` resolves to) and roll calls to the sockets and the application. A
 * roll call is an election that needs every listed process. It bootstraps a cluster, or revives one that has lost its
 * majority.
 */
export class ListedPeers {
  readonly rollCall: RollCall;
  readonly list: ListedPeersDeps['list'];
  readonly #deps: ListedPeersDeps;
  readonly #startedAtMs: Milliseconds;
  #cancelFounding: (() => void) | undefined;
  #reportedWait: ListWait | undefined;
  /** Set while the peer list cannot be resolved. */
  #outage: { readonly sinceMs: Milliseconds; isReported: boolean } | undefined;
  /** The last connection refusal for each listed process, by name. */
  readonly #refusals = new Map<string, { readonly message: string; readonly atMs: Milliseconds }>();
  /** The processes whose offer to join their cluster was pending at the last {@link declineOffers} call. */
  #openOffers: readonly MemberId[] = [];

  constructor(deps: ListedPeersDeps) {
    const { role, recovery, dir, shards, voters, listLagMs } = deps.settings;
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.list = deps.list;
    this.rollCall = new RollCall({
      ...deps,
      mayLead: role === 'member',
      // A replica may have `dir` even if the voters do not. It must still answer, or it would block their roll calls.
      heals: recovery === 'automatic' && (dir === undefined || role === 'replica'),
      shardCount: shards,
      voters,
      listLagMs,
      onContinued: (shard, leader) => deps.emit({ event: 'rollCall', shard, leader }),
    });
  }

  /** Allows this process to bootstrap a cluster after `delayMs`. */
  foundAfter(delayMs: number): void {
    this.#cancelFounding = this.#deps.clock.after(delayMs, () => {
      this.#deps.founding.start();
      this.tick();
    });
  }

  /** Starts or advances a roll call. Called when the peer list or the connections change. */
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

  /** Whether to stay connected to every listed process, because any of them may become a voter or hold a roll call. */
  get needsList(): boolean {
    return this.list.fixed === undefined || this.listing.isTrusted;
  }

  /**
   * Whether this process cannot become a voter until it appears in the peer list (rule C13). `open()` does not resolve
   * meanwhile, however long that takes. Suppose that DNS keeps serving a stale list. If each new process became ready
   * after some timeout, a rollout would stop one voter after another, and no new process could replace them.
   */
  get awaitsOwnAddress(): boolean {
    const { self, network } = this.#deps;
    return this.#isUnlisted && !network.members?.members.some(({ id }) => id === self);
  }

  /** Whether this process must be in the peer list, but has not found itself there. */
  get #isUnlisted(): boolean {
    const { isTrusted, address } = this.listing;
    return this.#deps.settings.role === 'member' && isTrusted && address === '';
  }

  /** The deadline by which a healthy peer list must include this process. Undefined once it has passed. */
  get #listedByMs(): Milliseconds | undefined {
    const untilMs = caughtUpByMs(this.#deps.settings, this.#startedAtMs);
    return this.#deps.clock.now() < untilMs ? untilMs : undefined;
  }

  /**
   * Whether this standby must wait because the lock holder is not ready, for example because the holder is about to
   * become a voter (rules C13, I9). The orchestrator treats the whole pod as ready once any of its processes is, and
   * would then stop the next voter.
   */
  get awaitsHolder(): boolean {
    // A standby can catch up from other members before the holder accepts its connection, or after the holder gives up.
    return this.#deps.network.holder !== undefined && !this.#connectedHolder?.hasJoined;
  }

  get #connectedHolder(): ConnectedPeer | undefined {
    const { holder, connected } = this.#deps.network;
    return holder === undefined ? undefined : connected.get(holder);
  }

  /** Whether this process is waiting for the peer list to change, so that the list should be polled more often. */
  get isUrgent(): boolean {
    const isWaiting =
      this.rollCall.wait !== undefined || (this.#isUnlisted && this.#listedByMs !== undefined);
    return !this.#deps.founding.hasRecord || isWaiting || this.hasEmptyPeer;
  }

  /** Whether a connected process has not joined this cluster. It may be waiting to appear in our list (rule I5). */
  get hasEmptyPeer(): boolean {
    const { network, founding } = this.#deps;
    return [...network.connected.keys()].some((id) => !founding.sharesCluster(id));
  }

  /** Uses the peer list to judge whether the cluster of these connected processes is ours to join (rule I5). */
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
   * While this process has an offer to join a cluster that it cannot accept yet: the deadline by which a lagging peer
   * list must have caught up. Undefined without an offer, after the deadline, or if the list is static or failing.
   */
  get #offerDeadlineMs(): Milliseconds | undefined {
    const mayCatchUp = this.list.constant === undefined && this.list.problem === undefined;
    return mayCatchUp && this.#deps.founding.offeredBy.length > 0 ? this.#listedByMs : undefined;
  }

  /**
   * Disconnects the processes whose offers were already pending at the previous call, and reports the reason on both
   * sides (rule I5). Otherwise their cluster would mistake this process for a replacement that is about to join, and
   * wait for it.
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

  /** Whether a process has been listed for longer than `listLagMs`, so that its entry cannot be stale (rule C16). */
  isLongListed(id: MemberId): boolean {
    const { addresses = [], askedAtMs = 0 } = this.list.answer ?? {};
    return addresses.some((address) => {
      const found = this.list.processAt(address);
      return found?.id === id && askedAtMs - found.sinceMs > this.#deps.settings.listLagMs;
    });
  }

  /** Records a refused connection, in either direction. Anyone can claim any name, so only listed names are kept. */
  refused(name: string | undefined, message: string): void {
    const listed = new Set(this.list.targets().map((target) => target.name));
    if (name !== undefined) this.#refusals.set(name, { message, atMs: this.#deps.clock.now() });
    for (const known of this.#refusals.keys()) if (!listed.has(known)) this.#refusals.delete(known);
  }

  /**
   * Returns why connections to `address` are refused. The list's probe checks only the secret and the certificates.
   * Other mismatches, such as `dir`, show up only when the real link connects.
   */
  #refusalAt(address: string): string | undefined {
    const target = this.list.targets().find((one) => one.address === address);
    const refusal = target && this.#refusals.get(target.name);
    const isRecent = refusal !== undefined && this.#deps.clock.now() - refusal.atMs < REFUSAL_MS;
    return this.list.refusalAt(address) ?? (isRecent ? refusal.message : undefined);
  }

  /** Notifies the application thread when the reason for waiting changes, or when the peer list keeps failing. */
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

  /** What this process is waiting for from the peer list or the listed processes, as user-facing text. */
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
    // A lock holder that is already a voter may be waiting for a quorum instead, which `open()` explains better.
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
    // A process with `dir` starts its first roll call only after a delay, but is waiting for the list from startup.
    const lacksList = !founding.hasRecord && this.list.answer === undefined;
    const wait: RollCallWait | undefined = lacksList ? { for: 'list', isFounding: true } : this.rollCall.wait;
    // A replica need not be listed, and does not know whether its cluster holds roll calls at all.
    if (settings.role === 'replica' && wait?.for !== 'list' && wait?.for !== 'lag') return undefined;
    // While named peers are bootstrapping, `open()` describes the wait itself, using their names.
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

  /** `untilMs` is set while the list may merely be lagging. After that, the wait counts against `openTimeoutMs`. */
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
