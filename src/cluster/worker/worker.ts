/**
 * The entry point of the worker thread that has all shards and the sockets. Connects a {@link ShardWorker} to the
 * application's thread and to the other peers.
 */

import { isDeepStrictEqual } from 'node:util';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { closePreloadedArchive, preloadArchive } from '../../archive/thread.js';
import { digestOf } from '../../base/digest.js';
import { queueMicrotask } from '../../base/timers.js';
import { type Deferred, deferred } from '../../base/wait.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { HoldfastError, storeClosed } from '../../errors.js';
import type { StoreEvents } from '../../events.js';
import type { FoundingLimits } from '../../log/founding-limits.js';
import { type FoundingRecord, Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { type LinkMessage, ThreadLink } from '../../native/thread-link.js';
import { listenForWakeUps } from '../../native/wake-up-socket.js';
import { retryWhileInUse } from '../../net/address-in-use.js';
import { type Configuration, type Member, memberIdOf, versionOf } from '../../raft/configuration.js';
import { type Caller, Callers } from '../callers.js';
import { processClock } from '../clock.js';
import { failureOf } from '../failure.js';
import { checkTimers, foundingOf, newId } from '../members/founding.js';
import { joined, type LifeCycleDeps, leave, type VoteRules } from '../members/life-cycle.js';
import { Membership, type MembershipDeps } from '../members/membership.js';
import { ServedTime } from '../members/served-time.js';
import type {
  ApplicationCalls,
  Failure,
  Founded,
  HostEvent,
  OpenedStatus,
  PeerInfo,
  ToShard,
  WorkerCalls,
  WorkerSetup,
} from '../protocol.js';
import type { Platform } from '../shard/platform.js';
import { type Prepared, prepareTakeOver } from '../sharing/preparation.js';
import { lastFeedRead } from '../snapshot/feed-use.js';
import { spreadLayout } from '../spread/worker/spread-worker.js';
import type { ConnectedPeer } from '../transport.js';
import { syncsFirst } from './shard-status.js';
import { ShardWorker, type Suspended } from './shard-worker.js';
import { Sockets, type SocketsOwner } from './sockets.js';
import { recoverSurvivor, type Survivor } from './survivor.js';

/**
 * C16: how long a process listens before it founds a cluster. If an existing cluster lists it, the members dial it several
 * times meanwhile, and it joins them. A process without other `peers` has no other way to find them, so it waits longer.
 */
const FOUND_AFTER_MS = { alone: 1_000, withPeers: 200 } as const;

/** The parts that depend on whether each process has all shards. */
interface Layout {
  readonly Callers: typeof Callers;
  readonly platform?: Platform;
  readonly voteRules?: VoteRules;
  /** Returns the membership, and what handles the requests of a recovery. `parts` can only be called later. */
  newMembership(
    deps: MembershipDeps,
    parts: () => Survivor,
  ): Pick<Survivor, 'membership'> & Pick<SocketsOwner, 'recover'>;
  /** Adds fields to the record of a new cluster. */
  completeFounding(founding: FoundingRecord): FoundingRecord;
  /** Called with each committed configuration. Returns an event if the application has to know something about it. */
  warningOf?(configuration: Configuration): HostEvent | undefined;
}

const FULL_COPIES: Layout = {
  Callers,
  newMembership: (deps, parts) => ({
    membership: new Membership(deps),
    recover: (request) => recoverSurvivor(parts(), request),
  }),
  completeFounding: (founding) => founding,
};

/** The longest time that a hand-over waits for the transfers, and then for the upload. */
const HAND_OVER_STEP_MS = 2_000;

/** Replaced when this process gets or hands over the lock of its directory, as are `settings`, `worker` and `network`. */
let setup: WorkerSetup = workerData;
let { settings } = setup;
const port = parentPort;
if (port === null) throw new Error('this file is the entry of a worker thread');
const toApplication: Caller = (message) => port.postMessage(message);
const toRespWorker: Caller = (message) => setup.respPort?.postMessage(message);
const layout: Layout = settings.copies === undefined ? FULL_COPIES : spreadLayout(settings, settings.copies);
const callers = new layout.Callers(toApplication, toRespWorker);
const post = callers.post.bind(callers);

/** Undefined without a directory, after a fault, and before lost data is replaced. */
let identity: Identity | undefined;
let servedTime: ServedTime | undefined;
/** The names of the committed voters and members, as the application knows them. */
let reportedVoters: StoreEvents['voters'][0] | undefined;
/** During a take-over: handles the messages that have arrived meanwhile. */
let postponed: (() => void)[] | undefined;
/** Set when the application has begun to close the store. */
let drained: Deferred | undefined;
/** Set when `open()` has finished waiting for the cluster. */
let hasJoined = false;
/** Set after a fault, and when the worker stops. */
let hasEnded = false;
/** What the application was last told about this process and the others. */
let founded: Founded | undefined;
let peers: readonly PeerInfo[] = [];
let optionDifferences: readonly string[] = [];
/** Rule S6: when a process of the cluster last had a change feed. It is kept here because a take-over replaces the network. */
let feedReadAtMs: number | undefined;
let { worker, network } = start();
const archiveLoaded = prepareUploads();
const stopListening = listenForWakeUps(
  () => worker.driver.logs.listen(),
  () => worker.driver.wake(),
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
  standings: () => worker.status(),
  changeMembers,
  transfer: (shard, to) => worker.transfer(shard, to),
  setTls: (tls) => network.setTls(tls),
  setResp: (resp) => network.setResp(resp),
  caughtUp: () => identity?.caughtUp(),
  joined: awaitJoined,
  takeOver,
  handOver,
  stopWaiting: () => worker.disk.stopWaiting(),
  setOptionDifferences: (differences) => {
    optionDifferences = differences;
  },
  restoreIdentity: () => void (hasEnded || identity?.restore()),
  declined: (reason) => {
    worker.takeOverFailure = reason;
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
    // Otherwise the wait would keep this thread alive.
    if (hasEnded) throw storeClosed();
    return worker.status();
  },
  peers: () => peers,
  mesh: () => network.mesh,
  ask: changeMembers,
};
const application = serve(port, toApplication);
if (setup.respPort !== undefined) serve(setup.respPort, toRespWorker);

/** Handles the calls and the messages of one thread. They share a port, so that they keep their order. */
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

/** The standbys of this process wait for the report. */
async function awaitJoined(): Promise<void> {
  await Promise.all([joined(lifeCycle), archiveLoaded]);
  hasJoined = true;
  network.reportVoters();
}

async function leaveCluster(isShared: boolean, timeoutMs: number): Promise<string | undefined> {
  if (founded === undefined) return undefined;
  const self = { id: founded.self, runId: setup.runId, isDurable: settings.dir !== undefined, isShared };
  const announce = () => post({ type: 'event', event: { event: 'awaitsSuccessor' } });
  return leave(lifeCycle, self, {
    timeoutMs,
    isolatedMs: founded.founding.timers.electionTimeoutMs,
    onAwaitingSuccessor: settings.awaitsSuccessor ? announce : undefined,
  });
}

/** A take-over ends the wait of the suspended worker without a reply, and then calls this function again. */
async function drain(): Promise<void> {
  const draining = worker;
  network.leave();
  await draining.drain();
  if (draining === worker && postponed === undefined) drained?.resolve();
}

/** W3: continues as the member of the directory, or returns why this process remains a replica. */
async function takeOver(next: WorkerSetup): Promise<Failure | undefined> {
  let isDeclined = false;
  let prepared: Prepared;
  try {
    prepared = await prepareTakeOver(next.settings.dir ?? '', next, {
      disk: worker.disk,
      logOf: (shard) => worker.logOf(shard),
      onLogError: (error) => isDeclined || worker.fault(failureOf(error)),
    });
  } catch (error) {
    isDeclined = true;
    await worker.disk.closeLogs();
    next.listPort?.close();
    return failureOf(error);
  }
  await continueAs(next, prepared);
  return undefined;
}

/**
 * W7: continues as a replica. Like a close, this first transfers leadership, which spares the cluster an election, and uploads
 * the last writes, because all processes may stop before the heir has led. If the archive is away, the heir uploads them.
 */
async function handOver(next: WorkerSetup): Promise<void> {
  network.leave();
  await worker.transferAll(HAND_OVER_STEP_MS);
  await worker.backups.uploadLastWrites(HAND_OVER_STEP_MS);
  await continueAs(next, undefined);
  // After a fault, the logs are still open.
  await worker.disk.closeLogs();
}

/**
 * W4: ends this run, and starts another one with the same memory and sessions. With `prepared` files, the new run is the
 * member. Without them, it is a replica. An error faults the store.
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

/** The thread ends when no port or timer is left. */
async function stop(): Promise<void> {
  hasEnded = true;
  closePreloadedArchive();
  const isClean = await worker.stop();
  // A shard that has failed to open, or a take-over that was interrupted, can leave its log behind.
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
  const limits: FoundingLimits = { ...settings.limits };
  if (!setup.lostData) identity ??= openIdentity(limits);
  if (dir !== undefined && identity !== undefined)
    servedTime = new ServedTime(dir, identity.incarnation, () => deps.isServing());
  const restarted = identity?.founding !== undefined;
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
    founding: (identity ?? setup.joined?.identity)?.founding,
    reportRival: reportRefusal,
    members: () => network.known.members ?? [],
    fail: (error) => faultSoon(worker, error),
    found: newFounding,
    store: (founding) => storeFounding(founding, incarnation),
    holder: () => network.holder,
    update: (founding) => identity?.refound(founding, identity.members),
    disconnect: (peer, error) => network.disconnect(peer, error),
    send: (to, founding) => network.sendFounding(to, founding),
    isServing: () => network.service.isServing(),
    founded: (founding) => void started(founding),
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
  const started = (founding: FoundingRecord): Promise<void> => {
    checkTimers(founding, settings.givenTimers);
    founded = { type: 'founded', founding, self: id, restarted, settledTerms, isSameBoot, incomplete };
    network.membersChanged();
    post(founded);
    return worker.begin(founded, previous?.kept);
  };
  if (dir !== undefined && identity === undefined && !setup.lostData)
    return { worker, network, begun: Promise.resolve() };
  const { founding } = membership;
  const begun = retryWhileInUse(() => network.start(), previous !== undefined)
    .then(() => {
      worker.backups.start();
      return founding ? started(founding) : network.listed.foundAfter(foundingDelayMs());
    })
    .catch((error) => worker.fault(failureOf(error)));
  return { worker, network, begun };
}

/** The fault closes the connections. It is deferred, so that the other process still receives the reason for its refusal. */
function faultSoon(faulted: ShardWorker, error: unknown): void {
  queueMicrotask(() => faulted.fault(failureOf(error)));
}

/** Returns the record of a cluster that this process founds. */
function newFounding(members: readonly Member[], version: number): FoundingRecord {
  const { shards, timers, dir } = settings;
  const fixed = { shards, timers, limits: { ...settings.limits }, version, isDurable: dir !== undefined };
  return worker.backups.completeFounding(layout.completeFounding(foundingOf(members, fixed)));
}

/** A faulted store closes its connections, so that the other peers notice it at once. */
function onFault({ code, message }: Failure): void {
  hasEnded = true;
  void servedTime?.close();
  if (code === 'LOST_STATE') identity?.lose(message);
  void network.close();
}

/** Returns what this process states about its options and its release in a handshake. */
function describeProcess() {
  const { role, shards, copies, zone, voters, dir } = settings;
  const { runId, lostData } = setup;
  return {
    role,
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

/** Returns the option `peers` in a form that is equal for all processes of one application. */
function describePeers(): unknown {
  const { peerSource, peers } = settings;
  return peerSource?.kind === 'addresses' ? peerSource.addresses.toSorted() : (peerSource ?? peers);
}

function foundingDelayMs(): number {
  if (settings.listen === undefined) return 0;
  return settings.peers.length === 1 && !settings.isDiscovered
    ? FOUND_AFTER_MS.alone
    : FOUND_AFTER_MS.withPeers;
}

/** Passes the events of the sockets on. None arrives before `worker` is set. */
function socketsOwner(recover: SocketsOwner['recover']): SocketsOwner {
  return {
    offer: (from, bytes, start, end) => worker.driver.receive(from, bytes, start, end),
    message: (shard, message) => worker.message(shard, message),
    frame: (from, kind, shard, body) => worker.frame(from, kind, shard, body),
    up: (peer) => connected(peer, true),
    down: (peer) => connected(peer, false),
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

/** W3: a process that waits for the lock loads the code for its uploads. The run as a replica must have started before. */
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
  // At the start, only missing votes are news.
  const before = reportedVoters ?? { voters: members, members };
  reportedVoters = { voters, members };
  if (!isDeepStrictEqual(before, reportedVoters))
    post({ type: 'event', event: { event: 'voters', voters, members } });
  const warning = layout.warningOf?.(configuration);
  if (warning !== undefined) post({ type: 'event', event: warning });
}

/** A process is connected, or no longer. */
function connected({ id, name }: ConnectedPeer, up: boolean): void {
  if (up) worker.up(id);
  else worker.down(id);
  post({ type: 'event', event: { event: 'peer', name, up } });
}

/** Returns undefined without a directory, and after a fault. */
function openIdentity(limits: FoundingLimits): Identity | undefined {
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

/** A process was refused, or refuses this one. */
function reportRefusal(name: string | undefined, error: unknown): void {
  const { code, message } = failureOf(error);
  post({ type: 'event', event: { event: 'refused', name, code, message } });
}

/** This process belongs to a cluster now. If it has lost data, its old files are moved away. */
function storeFounding(founding: FoundingRecord, incarnation: string): void {
  const { self, dir, givenTimers } = settings;
  checkTimers(founding, givenTimers);
  if (dir === undefined || !setup.lostData) {
    identity?.found(founding);
    network.known.founded(founding.members);
    return;
  }
  const nowMs = processClock.wall();
  const replaced = Identity.replace(dir, { name: self.name, incarnation, founding, nowMs });
  network.known.founded(founding.members);
  identity = replaced.identity;
  servedTime = new ServedTime(dir, incarnation, () => network.service.isServing());
  post({ type: 'event', event: { event: 'repair', path: replaced.lostPath } });
}
