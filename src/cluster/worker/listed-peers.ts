import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import { encodeJson } from '../../net/codec/json-body.ts';
import type { Member } from '../../raft/configuration.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { peerListOf } from '../discovery/index.ts';
import { caughtUpByMs, listingOf } from '../members/listing.ts';
import { Evidence, type Relation } from '../members/own-cluster.ts';
import type { ListWait } from '../protocol.ts';
import { RollCall, type RollCallWait } from '../roll-call/roll-call.ts';
import { describeWait } from '../roll-call/wait-text.ts';
import type { ConnectedPeer, Listing } from '../transport.ts';
import type { PeerNetwork } from './peer-network.ts';
import type { Run } from './run.ts';
import { refusesForwarding } from './sockets.ts';

/**
 * How long resolving the peer list must keep failing before the application is warned, so one lost query is ignored.
 */
const LIST_FAILED_MS = 10_000;
/** Refused connections are retried regularly, so a refusal that does not recur within this time is considered over. */
const REFUSAL_MS = 2 * limits.linkRefusedRetryMs;
/**
 * How long `open()` waits for a silent peer while it checks whether another process runs on a copy of this directory
 * (rule I6).
 */
const CLONE_CHECK_MS = 1_000;

/**
 * Connects the peer list (the addresses that `peers` resolves to) and roll calls to the sockets and the application. A
 * roll call is an election that needs the vote of every process on that list. It bootstraps a cluster, or revives one
 * that has lost its majority. The list also decides which cluster this process joins, and where it looks for clones.
 */
export class ListedPeers {
  readonly rollCall: RollCall;
  readonly list: ReturnType<typeof peerListOf>;
  /** This process. With discovery, it learns its address from the list. */
  self: Member;
  readonly #run: Run;
  readonly #network: PeerNetwork;
  readonly #startedAtMs: Milliseconds;
  /** With discovery: when the peer list was first resolved. */
  #listKnownAtMs: Milliseconds | undefined;
  #cancelBootstrap: (() => void) | undefined;
  #reportedWait: ListWait | undefined;
  /** Set while the peer list cannot be resolved. */
  #outage: { readonly sinceMs: Milliseconds; isReported: boolean } | undefined;
  /** The last connection refusal for each process in the `peers` option, by name. */
  readonly #refusals = new Map<string, { readonly message: string; readonly atMs: Milliseconds }>();
  /** The processes whose offer to join their cluster was pending at the last {@link declineOffers} call. */
  #openOffers: readonly MemberId[] = [];

  constructor(run: Run, network: PeerNetwork) {
    const { setup, platform } = run;
    const { peerKind, autoHeal, dir, shards, voters, listLagMs } = setup.settings;
    this.#run = run;
    this.#network = network;
    this.self = run.self;
    this.#startedAtMs = platform.clock.now();
    this.list = platform.list(setup, {
      runId: setup.runId,
      credentials: () => ({ secret: setup.secret, tls: network.sockets.tls }),
      refusesForwarding: refusesForwarding(setup),
      isUp: (id) => network.isUp(id),
      isUrgent: () => this.isUrgent,
      onChange: () => this.#listChanged(),
      onRefused: (error) => run.reportRefusal(undefined, error),
      onBug: (bug) => run.fail(bug),
    });
    this.rollCall = new RollCall({
      self: run.self.id,
      debug: platform.debug,
      list: this.list,
      clock: platform.clock,
      network,
      bootstrap: run.membership,
      shard: (shard) => run.shards.rollCallShard(shard),
      archive: () => run.shards.backups.rollCall,
      keepOnly: (ids) =>
        network.sockets.link?.keepOnly(ids, new HoldfastError('IO', 'an election has reset the connections')),
      guard: (work) => run.guard(work),
      mayLead: peerKind === 'member',
      // A replica may have `dir` even if the voters do not. It must still take part in the election after a majority
      // loss (the roll call), which needs every process in `peers`.
      heals: autoHeal && (dir === undefined || peerKind === 'replica'),
      shardCount: shards,
      voters,
      listLagMs,
      onContinued: (shard, leader) => run.emit({ event: 'rollCall', shard, leader }),
    });
  }

  /**
   * Called when the addresses that `peers` resolves to, or the processes found at them, change. One of them may be this
   * process.
   */
  #listChanged(): void {
    const { ownAddress: address, answer } = this.list;
    if (answer !== undefined) this.#listKnownAtMs ??= this.#run.platform.clock.now();
    if (address === this.self.address) this.#network.sockets.dial();
    else {
      this.self = { ...this.self, address };
      this.#network.membersChanged();
    }
    // A connected process that has not joined yet may be waiting to hear that our `peers` option now includes it.
    if (this.hasEmptyPeer) this.#network.changed();
    this.join();
    this.tick();
    this.report();
  }

  /**
   * Accepts a peer's invitation to join its cluster, once it is clear that our `peers` option means that cluster (rule
   * I5).
   */
  join(): void {
    this.#run.guard(() => {
      const from = this.#run.membership.join();
      // The bootstrap record names only the initial members. Also dial the current members, as reported by the peer
      // that invited us, because the leader may have joined later.
      const members = from && this.#network.connected.get(from)?.members;
      if (!members) return;
      this.#network.known.heard(from, members);
      this.#network.sockets.dial();
    });
  }

  /** Offers the cluster's bootstrap record to a process, which invites it to join. */
  invite(to: MemberId, bootstrap: BootstrapRecord): void {
    const terms = this.#run.shards.status().map(({ term }) => term);
    this.rollCall.admit(to, terms);
    this.#network.send(to, 'control', encodeJson(FrameKind.bootstrap, bootstrap));
    // Resend our member list. On joining, the recipient discards the members that it heard of earlier, because they
    // could have belonged to another cluster.
    this.#network.changed('complete');
  }

  /**
   * Whether the startup check for clones, processes running from a copy of this directory, is in progress (rule I6).
   * True until the peer list is resolved and each address has been tried. Unresponsive addresses are skipped after
   * `CLONE_CHECK_MS`, unless a clone was found: its handshake is about to decide which copy may continue.
   */
  get isCheckingForClones(): boolean {
    const { list } = this;
    const { sockets, connected } = this.#network;
    if (list.answer === undefined) return list.problem === undefined;
    const hasFoundClone = list.targets().some(({ id }) => id === this.self.id);
    const waitedMs = this.#run.platform.clock.now() - (this.#listKnownAtMs ?? sockets.listensSinceMs);
    if (waitedMs >= CLONE_CHECK_MS && !hasFoundClone) return false;
    const names = new Set([...connected.values()].map(({ name }) => name));
    const attempts = [...(sockets.link?.lastErrors() ?? [])];
    return !list.isProbed || attempts.some(([name, error]) => error === undefined && !names.has(name));
  }

  /** C13: whether `open()` must keep waiting for the peer list, or for the active process of this directory. */
  get awaitsListing(): boolean {
    return this.awaitsOwnAddress || this.awaitsActive;
  }

  /** Allows this process to bootstrap a cluster after `delayMs`. */
  bootstrapAfter(delayMs: number): void {
    this.#cancelBootstrap = this.#run.platform.clock.after(delayMs, () => {
      this.#run.membership.allowBootstrap();
      this.tick();
    });
  }

  /**
   * Starts or advances a roll call: the unanimous election that bootstraps a cluster, or restarts it after quorum loss.
   * Called when the addresses in `peers` or the connections change.
   */
  tick(): void {
    this.identify();
    this.#run.guard(() => this.rollCall.tick());
  }

  /** Probes the listed addresses of connected processes that advertise other ones (rule I5). */
  identify(): void {
    const isNeeded = this.needsList || !this.#run.membership.hasCluster;
    this.list.identify?.(isNeeded ? [...this.#network.connected.values()] : []);
  }

  stop(): void {
    this.#cancelBootstrap?.();
    this.rollCall.stop();
  }

  get listing(): Listing {
    return listingOf(this.list, this.#run.setup.settings, this.#network.connected);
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
    return this.#isUnlisted && !this.#network.members?.members.some(({ id }) => id === this.self.id);
  }

  /** Whether this process must be among the addresses in `peers` to become a voter, but has not found itself there. */
  get #isUnlisted(): boolean {
    const { isTrusted, address } = this.listing;
    return this.#run.setup.settings.peerKind === 'member' && isTrusted && address === '';
  }

  /** The time by which a lagging `peers` source, such as DNS, must list this process. Undefined once it has passed. */
  get #listedByMs(): Milliseconds | undefined {
    const untilMs = caughtUpByMs(this.#run.setup.settings, this.#startedAtMs);
    return this.#run.platform.clock.now() < untilMs ? untilMs : undefined;
  }

  /**
   * Whether `open()` must wait because the process that has locked our data directory is not ready, for example because
   * it is about to become a voter (rules C13, I9). The orchestrator treats the whole pod as ready once any of its
   * processes is, and would then stop the next voter.
   */
  get awaitsActive(): boolean {
    // Also wait while the process with the directory lock is not connected to us. Having caught up proves nothing about
    // that process, because we can get the data from other members.
    return this.#network.sockets.active !== undefined && !this.#connectedActive?.report?.hasJoined;
  }

  get #connectedActive(): ConnectedPeer | undefined {
    const { sockets, connected } = this.#network;
    return sockets.active === undefined ? undefined : connected.get(sockets.active);
  }

  /** Whether this process is waiting for the `peers` option to resolve differently, and should poll it more often. */
  get isUrgent(): boolean {
    const isWaiting =
      this.rollCall.wait !== undefined || (this.#isUnlisted && this.#listedByMs !== undefined);
    return !this.#run.membership.hasCluster || isWaiting || this.hasEmptyPeer;
  }

  /**
   * Whether a connected process has not joined this cluster. It may be waiting for our `peers` to include it (rule I5).
   */
  get hasEmptyPeer(): boolean {
    return [...this.#network.connected.keys()].some((id) => !this.#run.membership.sharesCluster(id));
  }

  /** I5: whether the `peers` option describes this cluster, judging by its connected processes. */
  relationTo(clusterId: string): Relation {
    const { setup, traits } = this.#run;
    const { listLagMs, peerKind, listen } = setup.settings;
    const applicant = {
      id: this.self.id,
      list: this.list,
      listLagMs,
      isReplica: peerKind === 'replica',
      listens: listen !== undefined,
    };
    const processes = [...this.#network.connected.values()].filter((peer) => peer.clusterId === clusterId);
    const hasSamePeers = processes.some(({ peersDigest }) => peersDigest === traits.peersDigest);
    return new Evidence(applicant, { processes, hasSamePeers }).relation;
  }

  /**
   * How long to keep an invitation to join a cluster pending: the time by which a lagging `peers` source, such as DNS,
   * must be up to date. Undefined without an invitation, after that time, or if the source is static or failing.
   */
  get #offerDeadlineMs(): Milliseconds | undefined {
    const mayCatchUp = this.list.constant === undefined && this.list.problem === undefined;
    return mayCatchUp && this.#run.membership.offeredBy.length > 0 ? this.#listedByMs : undefined;
  }

  /**
   * Disconnects peers that invited this process into a cluster which its `peers` option does not describe, and reports
   * the reason on both sides (rule I5). Otherwise that cluster would keep waiting for this process to join. An
   * invitation is declined only if it was already pending at the previous call.
   */
  declineOffers(): void {
    const { membership } = this.#run;
    const isSettled = this.#offerDeadlineMs === undefined && this.list.isProbed && !this.list.problem;
    const overdue = this.#openOffers.filter((id) => isSettled && membership.offeredBy.includes(id));
    for (const peer of overdue.flatMap((id) => this.#network.connected.get(id) ?? [])) {
      const error = new HoldfastError('FOREIGN', this.#whyDeclined(peer));
      this.#network.sockets.disconnect(peer.id, error);
      this.#run.reportRefusal(peer.name, error);
    }
    this.#openOffers = membership.offeredBy;
  }

  #whyDeclined(peer: ConnectedPeer): string {
    // After a skipped rotation step, the members can dial this process, but they refuse its probes.
    const [refusal] = this.list.answer?.addresses.flatMap((one) => this.list.refusalAt(one) ?? []) ?? [];
    if (refusal !== undefined)
      return `${this.self.name} cannot check that its peers option lists the cluster of ${peer.name}: ${refusal.message}`;
    const members = peer.members?.members.map(({ name, address }) => address || name).join(', ');
    const reason = `the peers option of ${this.self.name} does not describe the cluster of ${peer.name}, whose members are ${members}`;
    const step =
      'To join that cluster, list its members in peers. If it belongs to another application, give each its own secret';
    return `${reason}. ${step}`;
  }

  /**
   * Whether a process has been in the peer list for longer than `listLagMs`, so that its entry cannot be stale
   * (rule C16).
   */
  isLongListed(id: MemberId): boolean {
    // A stale entry among named peers stays until the operator removes it, so its age proves nothing.
    if (this.list.fixed !== undefined) return false;
    const { addresses = [], askedAtMs = 0 } = this.list.answer ?? {};
    return addresses.some((address) => {
      const found = this.list.processAt(address);
      return found?.id === id && askedAtMs - found.sinceMs > this.#run.setup.settings.listLagMs;
    });
  }

  /**
   * Records a refused connection, in either direction. Anyone can claim any name, so only names in the peer list are
   * kept.
   */
  refused(name: string | undefined, message: string): void {
    const listed = new Set(this.list.targets().map((target) => target.name));
    if (name !== undefined) this.#refusals.set(name, { message, atMs: this.#run.platform.clock.now() });
    for (const known of this.#refusals.keys()) if (!listed.has(known)) this.#refusals.delete(known);
  }

  /**
   * Returns why connections to `address` are refused. There are two sources: the discovery probe checks only the secret
   * and the certificates, while other mismatches, such as `dir`, show up only in the full peer handshake.
   */
  #refusalAt(address: string): Pick<Error, 'message'> | undefined {
    const target = this.list.targets().find((one) => one.address === address);
    const refusal = target && this.#refusals.get(target.name);
    const isRecent = refusal !== undefined && this.#run.platform.clock.now() - refusal.atMs < REFUSAL_MS;
    return this.list.refusalAt(address) ?? (isRecent ? refusal : undefined);
  }

  /** Notifies the application thread when the reason for waiting changes, or when the peer list keeps failing. */
  report(): void {
    this.identify();
    this.#reportOutage();
    const { wait } = this;
    if (!isDeepStrictEqual(wait, this.#reportedWait)) this.#run.emit({ event: 'listWait', wait });
    this.#reportedWait = wait;
  }

  #reportOutage(): void {
    const { clock } = this.#run.platform;
    const { problem } = this.list;
    this.#outage =
      problem === undefined ? undefined : (this.#outage ?? { sinceMs: clock.now(), isReported: false });
    // Emit nothing before this process has joined a cluster: `open()` is still waiting, and reports the problem itself.
    if (this.#outage === undefined || this.#outage.isReported || !this.#run.membership.hasCluster) return;
    if (clock.now() - this.#outage.sinceMs < LIST_FAILED_MS) return;
    this.#outage.isReported = true;
    const effect =
      'The cluster continues with the processes that it knows, but cannot replace those that die. Repair the source of the peers option';
    this.#run.emit({ event: 'listFailed', message: `${problem}. ${effect}` });
  }

  /** What this process is waiting for from the peer list or the processes on it, as user-facing text. */
  get wait(): ListWait | undefined {
    const { membership } = this.#run;
    const { settings } = this.#run.setup;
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
    const isActiveVoter = this.#network.members?.members.some(
      ({ id }) => id === this.#network.sockets.active,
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
    const lacksList = !membership.hasCluster && this.list.answer === undefined;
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
    return membership.hasCluster && this.awaitsOwnAddress ? this.#unlistedWait(untilMs) : undefined;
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
