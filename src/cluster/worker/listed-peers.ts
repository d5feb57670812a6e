import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../base/errors.js';
import { limits } from '../../base/limits.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { peerListOf } from '../discovery/index.js';
import { caughtUpByMs, listingOf } from '../members/listing.js';
import type { Membership } from '../members/membership.js';
import { Evidence, type Relation } from '../members/own-cluster.js';
import type { ListWait, WorkerEvent, WorkerSetup } from '../protocol.js';
import {
  RollCall,
  type RollCallBootstrap,
  type RollCallDeps,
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
      /** Set while this process waits for its directory's lock: the member that has the lock. */
      readonly active: MemberId | undefined;
    };
  readonly list: ReturnType<typeof peerListOf>;
  readonly settings: WorkerSetup['settings'];
  readonly bootstrap: RollCallBootstrap & Pick<Membership, 'start' | 'offeredBy' | 'sharesCluster'>;
  /** Closes the connections to a process, and reports the reason on both sides. */
  readonly refuse: (peer: ConnectedPeer, error: HoldfastError) => void;
  readonly emit: (event: WorkerEvent) => void;
}

/**
 * Connects the peer list (the addresses that `peers` resolves to) and roll calls to the sockets and the application. A
 * roll call is an election that needs the vote of every process on that list. It bootstraps a cluster, or revives one
 * that has lost its majority.
 */
export class ListedPeers {
  readonly rollCall: RollCall;
  readonly list: ListedPeersDeps['list'];
  readonly #deps: ListedPeersDeps;
  readonly #startedAtMs: Milliseconds;
  #cancelBootstrap: (() => void) | undefined;
  #reportedWait: ListWait | undefined;
  /** Set while the peer list cannot be resolved. */
  #outage: { readonly sinceMs: Milliseconds; isReported: boolean } | undefined;
  /** The last connection refusal for each process in the `peers` option, by name. */
  readonly #refusals = new Map<string, { readonly message: string; readonly atMs: Milliseconds }>();
  /** The processes whose offer to join their cluster was pending at the last {@link declineOffers} call. */
  #openOffers: readonly MemberId[] = [];

  constructor(deps: ListedPeersDeps) {
    const { peerKind, autoHeal, dir, shards, voters, listLagMs } = deps.settings;
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.list = deps.list;
    this.rollCall = new RollCall({
      ...deps,
      mayLead: peerKind === 'member',
      // A replica may have `dir` even if the voters do not. It must still take part in the election after a majority
      // loss (the roll call), which needs every process in `peers`.
      heals: autoHeal && (dir === undefined || peerKind === 'replica'),
      shardCount: shards,
      voters,
      listLagMs,
      onContinued: (shard, leader) => deps.emit({ event: 'rollCall', shard, leader }),
    });
  }

  /** Allows this process to bootstrap a cluster after `delayMs`. */
  bootstrapAfter(delayMs: number): void {
    this.#cancelBootstrap = this.#deps.clock.after(delayMs, () => {
      this.#deps.bootstrap.start();
      this.tick();
    });
  }

  /**
   * Starts or advances a roll call: the unanimous election that bootstraps a cluster, or restarts it after quorum loss.
   * Called when the addresses in `peers` or the connections change.
   */
  tick(): void {
    this.#identify();
    this.#deps.guard(() => this.rollCall.tick());
  }

  #identify(): void {
    const { bootstrap, network } = this.#deps;
    this.list.identify?.(this.needsList || !bootstrap.hasRecord ? [...network.connected.values()] : []);
  }

  stop(): void {
    this.#cancelBootstrap?.();
    this.rollCall.stop();
  }

  get listing(): Listing {
    return listingOf(this.list, this.#deps.settings, this.#deps.network.connected);
  }

  /**
   * Whether to stay connected to every process in `peers`, and not only to members. Any of them may become a voter, or
   * need our vote after a majority loss.
   */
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

  /** Whether this process must be among the addresses in `peers` to become a voter, but has not found itself there. */
  get #isUnlisted(): boolean {
    const { isTrusted, address } = this.listing;
    return this.#deps.settings.peerKind === 'member' && isTrusted && address === '';
  }

  /** The time by which a lagging `peers` source, such as DNS, must list this process. Undefined once it has passed. */
  get #listedByMs(): Milliseconds | undefined {
    const untilMs = caughtUpByMs(this.#deps.settings, this.#startedAtMs);
    return this.#deps.clock.now() < untilMs ? untilMs : undefined;
  }

  /**
   * Whether `open()` must wait because the process that has locked our data directory is not ready, for example because
   * it is about to become a voter (rules C13, I9). The orchestrator treats the whole pod as ready once any of its
   * processes is, and would then stop the next voter.
   */
  get awaitsActive(): boolean {
    // Also wait while the process with the directory lock is not connected to us. Having caught up proves nothing about
    // that process, because we can get the data from other members.
    return this.#deps.network.active !== undefined && !this.#connectedActive?.hasJoined;
  }

  get #connectedActive(): ConnectedPeer | undefined {
    const { active, connected } = this.#deps.network;
    return active === undefined ? undefined : connected.get(active);
  }

  /** Whether this process is waiting for the `peers` option to resolve differently, and should poll it more often. */
  get isUrgent(): boolean {
    const isWaiting =
      this.rollCall.wait !== undefined || (this.#isUnlisted && this.#listedByMs !== undefined);
    return !this.#deps.bootstrap.hasRecord || isWaiting || this.hasEmptyPeer;
  }

  /**
   * Whether a connected process has not joined this cluster. It may be waiting for our `peers` to include it (rule I5).
   */
  get hasEmptyPeer(): boolean {
    const { network, bootstrap } = this.#deps;
    return [...network.connected.keys()].some((id) => !bootstrap.sharesCluster(id));
  }

  /**
   * Uses the `peers` option to judge whether this process should join the cluster of the connected peers `ids` (rule
   * I5).
   */
  relationTo(ids: readonly MemberId[], hasSamePeers: boolean): Relation {
    const { network, settings } = this.#deps;
    const { listLagMs, peerKind, listen } = settings;
    const applicant = {
      list: this.list,
      listLagMs,
      isReplica: peerKind === 'replica',
      listens: listen !== undefined,
    };
    const processes = ids.flatMap((id) => network.connected.get(id) ?? []);
    return new Evidence(applicant, { processes, hasSamePeers }).relation;
  }

  /**
   * How long to keep an invitation to join a cluster pending: the time by which a lagging `peers` source, such as DNS,
   * must be up to date. Undefined without an invitation, after that time, or if the source is static or failing.
   */
  get #offerDeadlineMs(): Milliseconds | undefined {
    const mayCatchUp = this.list.constant === undefined && this.list.problem === undefined;
    return mayCatchUp && this.#deps.bootstrap.offeredBy.length > 0 ? this.#listedByMs : undefined;
  }

  /**
   * Disconnects peers that invited this process into a cluster which its `peers` option does not describe, and reports
   * the reason on both sides (rule I5). Otherwise that cluster would keep waiting for this process to join. An
   * invitation is declined only if it was already pending at the previous call.
   */
  declineOffers(): void {
    const { bootstrap, network, refuse } = this.#deps;
    const isSettled = this.#offerDeadlineMs === undefined && this.list.isProbed && !this.list.problem;
    const overdue = this.#openOffers.filter((id) => isSettled && bootstrap.offeredBy.includes(id));
    for (const peer of overdue.flatMap((id) => network.connected.get(id) ?? [])) {
      const members = peer.members?.members.map(({ name, address }) => address || name).join(', ');
      const reason = `the peers option of ${this.#deps.settings.self.name} does not describe the cluster of ${peer.name}, whose members are ${members}`;
      const step =
        'To join that cluster, list its members in peers. If it belongs to another application, give each its own secret';
      refuse(peer, new HoldfastError('FOREIGN', `${reason}. ${step}`));
    }
    this.#openOffers = bootstrap.offeredBy;
  }

  /**
   * Whether a process has been in the peer list for longer than `listLagMs`, so that its entry cannot be stale
   * (rule C16).
   */
  isLongListed(id: MemberId): boolean {
    const { addresses = [], askedAtMs = 0 } = this.list.answer ?? {};
    return addresses.some((address) => {
      const found = this.list.processAt(address);
      return found?.id === id && askedAtMs - found.sinceMs > this.#deps.settings.listLagMs;
    });
  }

  /**
   * Records a refused connection, in either direction. Anyone can claim any name, so only names in the peer list are
   * kept.
   */
  refused(name: string | undefined, message: string): void {
    const listed = new Set(this.list.targets().map((target) => target.name));
    if (name !== undefined) this.#refusals.set(name, { message, atMs: this.#deps.clock.now() });
    for (const known of this.#refusals.keys()) if (!listed.has(known)) this.#refusals.delete(known);
  }

  /**
   * Returns why connections to `address` are refused. There are two sources: the discovery probe checks only the secret
   * and the certificates, while other mismatches, such as `dir`, show up only in the full peer handshake.
   */
  #refusalAt(address: string): string | undefined {
    const target = this.list.targets().find((one) => one.address === address);
    const refusal = target && this.#refusals.get(target.name);
    const isRecent = refusal !== undefined && this.#deps.clock.now() - refusal.atMs < REFUSAL_MS;
    return this.list.refusalAt(address) ?? (isRecent ? refusal.message : undefined);
  }

  /** Notifies the application thread when the reason for waiting changes, or when the peer list keeps failing. */
  report(): void {
    this.#identify();
    this.#reportOutage();
    const { wait } = this;
    if (!isDeepStrictEqual(wait, this.#reportedWait)) this.#deps.emit({ event: 'listWait', wait });
    this.#reportedWait = wait;
  }

  #reportOutage(): void {
    const { clock, bootstrap, emit } = this.#deps;
    const { problem } = this.list;
    this.#outage =
      problem === undefined ? undefined : (this.#outage ?? { sinceMs: clock.now(), isReported: false });
    // Emit nothing before this process has joined a cluster: `open()` is still waiting, and reports the problem itself.
    if (this.#outage === undefined || this.#outage.isReported || !bootstrap.hasRecord) return;
    if (clock.now() - this.#outage.sinceMs < LIST_FAILED_MS) return;
    this.#outage.isReported = true;
    const effect =
      'The cluster continues with the processes that it knows, but cannot replace those that die. Repair the source of the peers option';
    emit({ event: 'listFailed', message: `${problem}. ${effect}` });
  }

  /** What this process is waiting for from the peer list or the processes on it, as user-facing text. */
  get wait(): ListWait | undefined {
    const { settings, bootstrap } = this.#deps;
    const offerDeadlineMs = this.#offerDeadlineMs;
    if (offerDeadlineMs !== undefined)
      return {
        reason:
          'a cluster is connected, but the peers option does not show yet that it belongs to this application',
        step: 'this resolves on its own. Check that peers lists each process even before it is ready',
        untilMs: offerDeadlineMs,
      };
    const untilMs = this.#listedByMs;
    // If the process with the directory lock is already a voter, do not report it as "still joining". It may be waiting
    // for a quorum instead, for which `open()` has a better message.
    const isActiveVoter = this.#deps.network.members?.members.some(
      ({ id }) => id === this.#deps.network.active,
    );
    if (this.awaitsActive && !isActiveVoter && untilMs !== undefined)
      return {
        reason: 'the active process of this directory is still joining the cluster',
        step: 'this resolves on its own',
        untilMs,
      };
    const active = this.awaitsActive ? this.#connectedActive : undefined;
    if (active?.listing?.isTrusted && active.address === '') return this.#unlistedWait(undefined);
    // Check for an unresolved `peers` option here instead of relying on the bootstrap election (`rollCall`) to report
    // it. With `dir`, that election starts only after a delay.
    const lacksList = !bootstrap.hasRecord && this.list.answer === undefined;
    const wait: RollCallWait | undefined = lacksList
      ? { for: 'list', isBootstrapping: true }
      : this.rollCall.wait;
    // On a replica, report only waits for the `peers` option to resolve or catch up. The other reasons could mislead: a
    // replica need not appear in `peers`, and does not know whether its cluster resumes automatically after quorum
    // loss.
    if (settings.peerKind === 'replica' && wait?.for !== 'list' && wait?.for !== 'lag') return undefined;
    // If a fixed list of named peers is still bootstrapping, return nothing: `open()` names the missing peers itself.
    if (wait !== undefined)
      return wait.isBootstrapping && this.list.fixed
        ? undefined
        : describeWait(
            wait,
            this.list,
            settings,
            (address) => this.#refusalAt(address),
            untilMs !== undefined,
          );
    return bootstrap.hasRecord && this.awaitsOwnAddress ? this.#unlistedWait(untilMs) : undefined;
  }

  /**
   * Explains that `open()` is waiting for `peers` to list this process. `untilMs` is set while the list may merely be
   * lagging. After that, the wait counts against `openTimeoutMs`.
   */
  #unlistedWait(untilMs: Milliseconds | undefined): ListWait {
    const reason =
      'this process has joined the cluster, but the peers option does not list it, so it cannot get a vote';
    const ifNever = 'If peers will never list this process, set replica: true';
    if (untilMs !== undefined)
      return { reason: `${reason} yet`, step: `this resolves on its own. ${ifNever}`, untilMs };
    return {
      reason: `${reason}. The list should have caught up by now${this.list.problem ? `, but ${this.list.problem}` : ''}`,
      step: `check that the DNS name or function in peers is up to date, and lists each process even before it is ready. ${ifNever}`,
    };
  }
}
