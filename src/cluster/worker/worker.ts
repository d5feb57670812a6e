/**
 * The entry point of the worker thread that runs all shards and the peer sockets. Connects a {@link ShardWorker} to the
 * application thread and to the other peers.
 */

import { isDeepStrictEqual } from 'node:util';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { digestOf } from '../../base/digest.js';
import { HoldfastError, storeClosed } from '../../base/errors.js';
import { queueMicrotask } from '../../base/timers.js';
import { type Deferred, deferred } from '../../base/wait.js';
import type { BootstrapLimits } from '../../disk/bootstrap-limits.js';
import { type BootstrapRecord, Identity } from '../../disk/identity.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { native } from '../../native/addon.js';
import { type LinkMessage, ThreadLink } from '../../native/thread-link.js';
import { listenForWakeUps } from '../../native/wake-up-socket.js';
import { retryWhileInUse } from '../../net/address-in-use.js';
import { type Configuration, type Member, memberIdOf, versionOf } from '../../raft/configuration.js';
import type { StoreEvents } from '../../status/events.js';
import { closePreloadedArchive, preloadArchive } from '../archive/thread.js';
import { type Caller, Callers } from '../callers.js';
import { processClock } from '../clock.js';
import { failureOf } from '../failure.js';
import { bootstrapOf, checkTimers, newId } from '../members/bootstrap.js';
import { joined, type LifeCycleDeps, leave, type VoteRules } from '../members/life-cycle.js';
import { Membership, type MembershipDeps } from '../members/membership.js';
import { ServedTime } from '../members/served-time.js';
import { partialModeLayout } from '../partial/worker/partial-worker.js';
import type {
  ApplicationCalls,
  Bootstrapped,
  Failure,
  OpenedStatus,
  PeerInfo,
  ToShard,
  WorkerCalls,
  WorkerEvent,
  WorkerSetup,
} from '../protocol.js';
import type { Platform } from '../shard/platform.js';
import { type Prepared, preparePromotion } from '../sharing/preparation.js';
import { lastFeedRead } from '../snapshot/feed-use.js';
import type { ConnectedPeer } from '../transport.js';
import { syncsFirst } from './shard-status.js';
import { ShardWorker, type Suspended } from './shard-worker.js';
import { Sockets, type SocketsOwner } from './sockets.js';
import { recoverSurvivor, type Survivor } from './survivor.js';

/**
 * How long a process listens before it bootstraps a cluster (rules L7, C16). If an existing cluster lists the process,
 * the members dial it several times in this window, and it joins them instead. A process that is alone in its `peers`
 * has no other way to find them, so it waits longer.
 */
const BOOTSTRAP_AFTER_MS = { alone: 1_000, withPeers: 200 } as const;

/** The parts that differ between full and partial replication. */
interface Layout {
  readonly Callers: typeof Callers;
  readonly platform?: Platform;
  readonly voteRules?: VoteRules;
  /**
   * Creates the component that bootstraps or joins a cluster, and the handler for requests to recover from quorum loss.
   * `parts` must not be called until this function has returned.
   */
  newMembership(
    deps: MembershipDeps,
    parts: () => Survivor,
  ): Pick<Survivor, 'membership'> & Pick<SocketsOwner, 'recover'>;
  /** Adds the fields that the replication mode (full or partial) needs to the bootstrap record of a new cluster. */
  completeBootstrap(bootstrap: BootstrapRecord): BootstrapRecord;
  /** Called with each committed configuration. Returns a warning event for the application, if one is needed. */
  warningOf?(configuration: Configuration): WorkerEvent | undefined;
}

const FULL_COPIES: Layout = {
  Callers,
  newMembership: (deps, parts) => ({
    membership: new Membership(deps),
    recover: (request) => recoverSurvivor(parts(), request),
  }),
  completeBootstrap: (bootstrap) => bootstrap,
};

/**
 * When giving up the directory lock: the timeout for the leadership transfers, and again for the final backup upload.
 */
const HAND_OVER_STEP_MS = 2_000;

/** Replaced when this process acquires or releases the directory lock, as are `settings`, `worker` and `network`. */
let setup: WorkerSetup = workerData;
let { settings } = setup;
const port = parentPort;
if (port === null) throw new Error('this file is the entry point of a worker thread');
const toApplication: Caller = (message) => port.postMessage(message);
const toRespWorker: Caller = (message) => setup.respPort?.postMessage(message);
const layout: Layout =
  settings.copies === undefined ? FULL_COPIES : partialModeLayout(settings, settings.copies);
const callers = new layout.Callers(toApplication, toRespWorker);
const post = callers.post.bind(callers);

/**
 * The data directory's `identity` file. Undefined without a directory, if the file could not be opened, and while a
 * directory that has lost data is waiting to be replaced.
 */
let identity: Identity | undefined;
let servedTime: ServedTime | undefined;
/** The names of the committed voters and members, as last reported to the application. */
let reportedVoters: StoreEvents['voters'][0] | undefined;
/** While this process switches between replica and member: the handlers of the messages that arrived meanwhile. */
let postponed: (() => void)[] | undefined;
/** Created when `close()` starts. Resolves once leadership is transferred where possible and no request is pending. */
let drained: Deferred | undefined;
/** Set when `open()` has finished waiting for the cluster. */
let hasJoined = false;
/** Set after a fault, and when the worker stops. */
let hasEnded = false;
/** The state last reported to the application about this process and its peers. */
let bootstrapped: Bootstrapped | undefined;
let peers: readonly PeerInfo[] = [];
let optionDifferences: readonly string[] = [];
/** When any process of the cluster last had a change feed (rule S6). Kept here because `continueAs` replaces `network`. */
let feedReadAtMs: number | undefined;
let { worker, network } = start();
const archiveLoaded = prepareUploads();
const stopListening = listenForWakeUps(
  () => worker.logDriver.logs.listen(),
  () => worker.logDriver.wake(),
  (error) => worker.fault(failureOf(error)),
);

const calls: WorkerCalls = {
  status: () => {
    worker.disk.recordSyncs();
    const opened = openedStatus(peers);
    if (opened === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
    return { ...opened, sendQueueBytes: network.queuedBytes };
  },
  siblingMetrics: () => network.siblings.metrics(),
  voteStates: () => worker.status(),
  changeMembers,
  transfer: (shard, to) => worker.transfer(shard, to),
  setTls: (tls) => network.setTls(tls),
  setResp: (resp) => network.setResp(resp),
  caughtUp: () => identity?.caughtUp(),
  joined: awaitJoined,
  promote,
  handOver,
  stopWaiting: () => worker.disk.stopWaiting(),
  setOptionDifferences: (differences) => {
    optionDifferences = differences;
  },
  restoreIdentity: () => void (hasEnded || identity?.restore()),
  declined: (reason) => {
    worker.promotionFailure = reason;
  },
  drain: () => {
    drained = deferred();
    void drain();
    return drained.promise;
  },
  leave: leaveCluster,
  flush: (timeoutMs, isLastCopy) => worker.backups.flush(timeoutMs, isLastCopy),
  fault: (failure) => worker.fault(failure),
  stop: () => void stop(),
};
const lifeCycle: LifeCycleDeps = {
  clock: processClock,
  isDiscovered: settings.isDiscovered,
  guardsLastCopy: settings.guardsLastCopy,
  rules: layout.voteRules,
  status: async () => {
    if (postponed !== undefined) await new Promise<void>((resolve) => postponed?.push(resolve));
    // Abort the caller's polling loop, which would otherwise keep this thread alive.
    if (hasEnded) throw storeClosed();
    return worker.status();
  },
  peers: () => peers,
  mesh: () => network.mesh,
  ask: changeMembers,
};
const application = serve(port, toApplication);
if (setup.respPort !== undefined) serve(setup.respPort, toRespWorker);

/** Serves the calls and messages of one thread. Both use the same port, which preserves their order. */
function serve(from: MessagePort, caller: Caller): ThreadLink<WorkerCalls, ApplicationCalls> {
  const link = new ThreadLink<WorkerCalls, ApplicationCalls>((reply) => from.postMessage(reply), calls);
  const receive = (message: ToShard | LinkMessage): void => {
    const isUrgent = 'name' in message && (message.name === 'fault' || message.name === 'stopWaiting');
    if (postponed !== undefined && !isUrgent) postponed.push(() => receive(message));
    else if (!('type' in message)) link.receive(message);
    else {
      callers.accept(caller, message);
      worker.application(message);
    }
  };
  from.on('message', receive);
  return link;
}

function openedStatus(known: readonly PeerInfo[]): OpenedStatus | undefined {
  const opened = worker.openedStatus(known);
  return opened && { ...opened, optionDifferences };
}

function changeMembers(request: MemberRequest): Promise<MemberReply> {
  return network.service.request(request).catch((error) => {
    const { code, message } = failureOf(error);
    throw new HoldfastError(code, message);
  });
}

/**
 * Waits until this process has joined the cluster, then tells its peers immediately. In the other processes that share
 * the data directory, `open()` waits for that report.
 */
async function awaitJoined(): Promise<void> {
  await Promise.all([joined(lifeCycle), archiveLoaded]);
  hasJoined = true;
  network.reportVoters();
}

async function leaveCluster(isShared: boolean, timeoutMs: number): Promise<string | undefined> {
  if (bootstrapped === undefined) return undefined;
  const self = { id: bootstrapped.self, runId: setup.runId, isDurable: settings.dir !== undefined, isShared };
  const announce = () => post({ type: 'event', event: { event: 'awaitsSuccessor' } });
  return leave(lifeCycle, self, {
    timeoutMs,
    isolatedMs: bootstrapped.bootstrap.timers.electionTimeoutMs,
    onAwaitingSuccessor: settings.awaitsSuccessor ? announce : undefined,
  });
}

/**
 * Drains the current worker. If `continueAs` replaces the worker meanwhile, `drained` stays pending, and `continueAs`
 * calls `drain` again.
 */
async function drain(): Promise<void> {
  const draining = worker;
  network.leave();
  await draining.drain();
  if (draining === worker && postponed === undefined) drained?.resolve();
}

/**
 * Makes this in-memory replica take over the identity and log files in its data directory, now that it has the
 * directory lock (rule W3). On failure, returns why it remains a replica.
 */
async function promote(next: WorkerSetup): Promise<Failure | undefined> {
  let isDeclined = false;
  let prepared: Prepared;
  // To the other peers, this replica is about to close. Announce that early, or the disconnect could overtake the report.
  network.leave();
  try {
    prepared = await preparePromotion(next.settings.dir ?? '', next, {
      disk: worker.disk,
      logOf: (shard) => worker.logOf(shard),
      onLogError: (error) => isDeclined || worker.fault(failureOf(error)),
    });
  } catch (error) {
    isDeclined = true;
    if (drained === undefined) network.stay();
    await worker.disk.closeLogs();
    next.listPort?.close();
    return failureOf(error);
  }
  await continueAs(next, prepared);
  return undefined;
}

/**
 * Demotes this member to a replica (rule W7). Like `close()`, it first transfers leadership, which avoids waiting for
 * an election. It also uploads the last writes, because all processes may stop before the next process to lock the
 * directory becomes leader. If the archive is unreachable, that process uploads them.
 */
async function handOver(next: WorkerSetup): Promise<void> {
  network.leave();
  await worker.transferAll(HAND_OVER_STEP_MS);
  await worker.backups.uploadLastWrites(HAND_OVER_STEP_MS);
  await continueAs(next, undefined);
  // `continueAs` leaves the log files open if the store has faulted. Close them before the directory lock is released.
  await worker.disk.closeLogs();
}

/**
 * Replaces the shard worker and its connections, keeping the in-memory state and client sessions (rule W4). With
 * `prepared`, this process continues with the data directory's identity and log files, and otherwise as an in-memory
 * replica. An error faults the store.
 */
async function continueAs(next: WorkerSetup, prepared: Prepared | undefined): Promise<void> {
  const messages: (() => void)[] = [];
  postponed = messages;
  try {
    worker.endReadLeases();
    await network.close();
    const previous = await worker.suspend();
    if (previous === undefined) next.listPort?.close();
    else {
      setup = { ...next, respPort: setup.respPort };
      settings = setup.settings;
      await servedTime?.close();
      servedTime = undefined;
      identity?.close(true);
      identity = prepared?.identity;
      const kept = previous.kept.map((shard, at) => ({ ...shard, opened: prepared?.logs[at] }));
      const run = start({ ...previous, kept });
      ({ worker, network } = run);
      void prepareUploads();
      await run.begun;
    }
  } catch (error) {
    worker.fault(failureOf(error));
  }
  postponed = undefined;
  for (const handle of messages) handle();
  if (drained !== undefined) void drain();
}

/** Shuts the worker down. The thread exits once no port or timer is left. */
async function stop(): Promise<void> {
  hasEnded = true;
  closePreloadedArchive();
  const isClean = await worker.stop();
  // A shard that failed to open, or an interrupted `promote`, can leave a log open.
  await worker.disk.closeLogs();
  await network.close();
  await servedTime?.close();
  identity?.close(isClean, worker.settledTerms());
  setup.listPort?.close();
  setup.respPort?.close();
  post({ type: 'stopped' });
  port?.close();
  stopListening();
}

/**
 * Reads the identity and connects to the peers. The shards are opened as soon as this process belongs to a cluster. If it
 * already does, `begun` resolves when they are open.
 */
function start(previous?: Suspended): { worker: ShardWorker; network: Sockets; begun: Promise<void> } {
  const { self, dir, zone } = settings;
  const limits: BootstrapLimits = { ...settings.limits };
  if (!setup.lostData) identity ??= openIdentity(limits);
  if (dir !== undefined && identity !== undefined)
    servedTime = new ServedTime(dir, identity.incarnation, () => deps.isServing());
  const restarted = identity?.bootstrap !== undefined;
  const { isSameBoot = previous !== undefined, incomplete = false, settledTerms = [] } = identity ?? {};
  const incarnation = identity?.incarnation ?? newId();
  const id = memberIdOf(incarnation);
  const deps: MembershipDeps = {
    ...describeProcess(),
    self: () => ({ ...self, address: network.listing.address }),
    running: () => network.running,
    served: () => servedTime?.served,
    relationTo: (processes, hasSamePeers) => network.listed.relationTo(processes, hasSamePeers),
    isLongListed: (peer) => network.listed.isLongListed(peer),
    limits,
    incarnation,
    bootstrap: (identity ?? setup.joined?.identity)?.bootstrap,
    reportRival: reportRefusal,
    members: () => network.known.members ?? [],
    fail: (error) => faultSoon(worker, error),
    newBootstrap,
    store: (bootstrap) => storeBootstrap(bootstrap, incarnation),
    active: () => network.active,
    update: (bootstrap) => identity?.rebootstrap(bootstrap, identity.members),
    disconnect: (peer, error) => network.disconnect(peer, error),
    send: (to, bootstrap) => network.sendBootstrap(to, bootstrap),
    isServing: () => network.service.isServing(),
    bootstrapped: (bootstrap) => void started(bootstrap),
  };
  const parts = (): Survivor => ({ setup, self: known.self, identity, membership, network, worker });
  const { membership, recover } = layout.newMembership(deps, parts);
  membership.setVersion(identity?.version ?? 0);
  const known = {
    self: { ...self, id, ...(zone !== undefined && { zone }) },
    membership,
    members: (identity ?? setup.joined?.identity)?.members ?? [],
  };
  const network: Sockets = new Sockets(setup, known, socketsOwner(recover));
  const worker = new ShardWorker(setup, network, post, onFault, previous?.platform ?? layout.platform);
  const started = (bootstrap: BootstrapRecord): Promise<void> => {
    checkTimers(bootstrap, settings.givenTimers);
    const lastRun = { restarted, settledTerms, isSameBoot, incomplete };
    bootstrapped = { type: 'bootstrapped', bootstrap, self: id, ...lastRun };
    network.membersChanged();
    post(bootstrapped);
    return worker.begin(bootstrapped, previous?.kept);
  };
  if (dir !== undefined && identity === undefined && !setup.lostData)
    return { worker, network, begun: Promise.resolve() };
  const { bootstrap } = membership;
  const begun = retryWhileInUse(() => network.start(), previous !== undefined)
    .then(() => {
      worker.backups.start();
      return bootstrap ? started(bootstrap) : network.listed.bootstrapAfter(bootstrapDelayMs());
    })
    .catch((error) => worker.fault(failureOf(error)));
  return { worker, network, begun };
}

/** Defers the fault, which closes all connections, so that the refused peer still receives the reason. */
function faultSoon(faulted: ShardWorker, error: unknown): void {
  queueMicrotask(() => faulted.fault(failureOf(error)));
}

/** Returns the bootstrap record for a cluster that this process creates. */
function newBootstrap(members: readonly Member[], version: number): BootstrapRecord {
  const { shards, timers, dir } = settings;
  const fixed = { shards, timers, limits: { ...settings.limits }, version, isDurable: dir !== undefined };
  return worker.backups.completeBootstrap(layout.completeBootstrap(bootstrapOf(members, fixed)));
}

/** A faulted store closes its connections, so that its peers notice immediately. */
function onFault({ code, message }: Failure): void {
  hasEnded = true;
  void servedTime?.close();
  if (code === 'LOST_STATE') identity?.lose(message);
  void network.close();
}

/** Returns the options and release information that this process announces in a handshake. */
function describeProcess() {
  const { peerKind, shards, copies, zone, voters, dir } = settings;
  const { runId, lostData } = setup;
  return {
    peerKind,
    voters,
    isDurable: dir !== undefined,
    shards,
    copies,
    zone,
    syncsFirst: syncsFirst(settings),
    runId,
    lostData,
    peersDigest: digestOf(describePeers()),
    versions: native.clusterVersions,
  };
}

/** Returns the `peers` option in a canonical form that is the same for all processes of one application. */
function describePeers(): unknown {
  const { peerSource, peers } = settings;
  return peerSource?.kind === 'addresses' ? peerSource.addresses.toSorted() : (peerSource ?? peers);
}

function bootstrapDelayMs(): number {
  if (settings.listen === undefined) return 0;
  return settings.peers.length === 1 && !settings.isDiscovered
    ? BOOTSTRAP_AFTER_MS.alone
    : BOOTSTRAP_AFTER_MS.withPeers;
}

/** Forwards socket events to the worker. No event arrives before `worker` is set. */
function socketsOwner(recover: SocketsOwner['recover']): SocketsOwner {
  return {
    offer: (from, bytes, start, end) => worker.logDriver.receive(from, bytes, start, end),
    message: (shard, message) => worker.message(shard, message),
    frame: (from, kind, shard, body) => worker.frame(from, kind, shard, body),
    up: (peer) => connected(peer, { isConnected: true }),
    down: (peer, isPlanned) => connected(peer, { isConnected: false, isPlanned }),
    refused: reportRefusal,
    peers: (known) => {
      peers = known;
      post({ type: 'peers', peers });
    },
    members: storeConfiguration,
    change: (request) => worker.change(request),
    recover,
    status: () => worker.status(),
    hasJoined: () => hasJoined,
    openedStatus,
    reported: (shards) => worker.reported(shards),
    transfer: ({ shard, to }) => void worker.transfer(shard, to),
    rollCallShard: (shard) => worker.rollCallShard(shard),
    backups: () => worker.backups,
    noteFeeds,
    metrics: () => application.call('metrics'),
    emit: (event) => post({ type: 'event', event }),
    failed: (error) => worker.fault(failureOf(error)),
  };
}

/**
 * Preloads the upload code while this process waits for the directory lock, so that it has no code to load once it gets
 * the lock (rule W3). Call only after `start`.
 */
async function prepareUploads(): Promise<void> {
  if (setup.joined?.backup !== undefined) await preloadArchive(setup.joined.backup);
}

function noteFeeds(reported?: number): number | undefined {
  const hasReaders = setup.shards.some(({ keyspace }) => native.hasChangeReaders(keyspace));
  feedReadAtMs = lastFeedRead([feedReadAtMs, reported, identity?.feedReadAtMs], hasReaders, native.wallMs());
  if (feedReadAtMs !== undefined) identity?.setFeedReadAt(feedReadAtMs);
  return feedReadAtMs;
}

function storeConfiguration(configuration: Configuration): void {
  identity?.setMembers(configuration.members);
  identity?.setVersion(versionOf(configuration));
  const members = configuration.members.map(({ name }) => name);
  const voters = configuration.members.filter(({ id }) => id !== 0).map(({ name }) => name);
  // At startup, assume that all members vote, so that the event is emitted only if a voter is missing.
  const before = reportedVoters ?? { voters: members, members };
  reportedVoters = { voters, members };
  if (!isDeepStrictEqual(before, reportedVoters))
    post({ type: 'event', event: { event: 'voters', voters, members } });
  const warning = layout.warningOf?.(configuration);
  if (warning !== undefined) post({ type: 'event', event: warning });
}

/** Handles a peer connecting or disconnecting. */
function connected({ id, name }: ConnectedPeer, change: Omit<StoreEvents['peer'][0], 'name'>): void {
  if (change.isConnected) worker.up(id);
  else worker.down(id);
  post({ type: 'event', event: { event: 'peer', name, ...change } });
}

/** Opens the directory's identity. Returns undefined without a directory, or after reporting a failure as a fault. */
function openIdentity(limits: BootstrapLimits): Identity | undefined {
  const { self, isUnnamed, dir, shards, copies } = settings;
  if (dir === undefined) return undefined;
  try {
    return Identity.open(dir, {
      name: self.name,
      isUnnamed,
      expected: { shards, copies, limits },
    });
  } catch (error) {
    post({ type: 'fault', failure: failureOf(error) });
    return undefined;
  }
}

/** Reports a refused connection, in either direction. */
function reportRefusal(name: string | undefined, error: unknown): void {
  const { code, message } = failureOf(error);
  post({ type: 'event', event: { event: 'refused', name, code, message } });
}

/** Persists the bootstrap record on joining a cluster. If this process had lost data, its old files are moved aside. */
function storeBootstrap(bootstrap: BootstrapRecord, incarnation: string): void {
  const { self, dir, givenTimers } = settings;
  checkTimers(bootstrap, givenTimers);
  if (dir === undefined || !setup.lostData) {
    identity?.bootstrapCluster(bootstrap);
    network.known.bootstrapped(bootstrap.members);
    return;
  }
  const nowMs = processClock.wall();
  const replaced = Identity.replace(dir, { name: self.name, incarnation, bootstrap, nowMs });
  network.known.bootstrapped(bootstrap.members);
  identity = replaced.identity;
  servedTime = new ServedTime(dir, incarnation, () => network.service.isServing());
  post({ type: 'event', event: { event: 'repair', path: replaced.lostPath } });
}
