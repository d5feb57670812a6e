/**
 * The entry point of the worker thread that has all shards and the sockets. Connects a {@link ShardWorker} to the
 * application's thread and to the other peers.
 */

import { isDeepStrictEqual } from 'node:util';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { digestOf } from '../../base/digest.js';
import { queueMicrotask } from '../../base/timers.js';
import { type Deferred, deferred } from '../../base/wait.js';
import type { LeaderlessRequest, MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { HoldfastError, storeClosed } from '../../errors.js';
import type { StoreEvents } from '../../events.js';
import { type FoundingLimits, type FoundingRecord, Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { type LinkMessage, ThreadLink } from '../../native/thread-link.js';
import { listenForWakeUps } from '../../native/wake-up-socket.js';
import { retryWhileInUse } from '../../net/address-in-use.js';
import { type Configuration, type Member, memberIdOf, versionOf } from '../../raft/configuration.js';
import { startOf } from '../../raft/generation.js';
import { tooFewMembersText } from '../../status/spread.js';
import { type Caller, Callers, isShardReply } from '../callers.js';
import { processClock } from '../clock.js';
import type { RequestOutcome } from '../entry-payload.js';
import { failureOf } from '../failure.js';
import { checkTimers, foundingOf, newId } from '../members/founding.js';
import { joined, type LifeCycleDeps, leave } from '../members/life-cycle.js';
import { Membership } from '../members/membership.js';
import {
  CallerId,
  type Failure,
  type Founded,
  type FromWorker,
  type PeerInfo,
  type ToShard,
  type WorkerCalls,
  type WorkerSetup,
} from '../protocol.js';
import { closePorts, type Prepared, prepareTakeOver } from '../sharing/preparation.js';
import { withPlacement } from '../spread/founding.js';
import { OWN_ROWS } from '../spread/vote-rules.js';
import { generationsOf, recoverSpread } from '../spread/worker/recovery.js';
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

/** Replaced when this process gets the lock of its directory, as are `settings`, `worker` and `network`. */
let setup: WorkerSetup = workerData;
let { settings } = setup;
const port = parentPort;
if (port === null) throw new Error('this file is the entry of a worker thread');
const toApplication: Caller = (message) => port.postMessage(message);
const toRespWorker: Caller = (message) => setup.respPort?.postMessage(message);
const callers = new Map(setup.shards.map(({ shard }) => [shard, new Callers(shard)]));

/** Undefined without a directory, after a fault, and before lost data is replaced. */
let identity: Identity | undefined;
/** The names of the committed voters and members, as the application knows them. */
let reportedVoters: StoreEvents['voters'][0] | undefined;
/** The number of members that are not being removed, in the last committed configuration. */
let stayingCount: number | undefined;
/** During a take-over: handles the messages that have arrived meanwhile. */
let postponed: (() => void)[] | undefined;
/** Set when the application has begun to close the store. */
let drained: Deferred | undefined;
/** Set after a fault, and when the worker stops. */
let hasEnded = false;
/** What the application was last told about this process and the others. */
let founded: Founded | undefined;
let peers: readonly PeerInfo[] = [];
let { worker, network } = start();
const stopListening = listenForWakeUps(
  () => worker.driver.logs.listen(),
  () => worker.driver.wake(),
  (error) => worker.fault(failureOf(error)),
);

const calls: WorkerCalls = {
  status: () => {
    const opened = worker.openedStatus(peers);
    if (opened === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
    return { ...opened, sendQueueBytes: network.queuedBytes };
  },
  standings: () => worker.status(),
  changeMembers,
  transfer: (shard, to) => worker.transfer(shard, to),
  setTls: (tls) => network.setTls(tls),
  setResp: (resp) => network.setResp(resp),
  caughtUp: () => identity?.caughtUp(),
  joined: () => joined(lifeCycle),
  takeOver,
  drain: () => {
    drained = deferred();
    void drain();
    return drained.promise;
  },
  leave: leaveCluster,
  flush: (timeoutMs) => worker.backups.flush(timeoutMs),
  fault: (failure) => worker.fault(failure),
  stop: () => void stop(),
};
const lifeCycle: LifeCycleDeps = {
  clock: processClock,
  isDiscovered: settings.isDiscovered,
  rules: settings.copies === undefined ? undefined : OWN_ROWS,
  status: async () => {
    if (postponed !== undefined) await new Promise<void>((resolve) => postponed?.push(resolve));
    // Otherwise the wait would keep this thread alive.
    if (hasEnded) throw storeClosed();
    return worker.status();
  },
  peers: () => peers,
  ask: changeMembers,
};
serve(port, toApplication);
if (setup.respPort !== undefined) serve(setup.respPort, toRespWorker);

/** Handles the calls and the messages of one thread. They share a port, so that they keep their order. */
function serve(from: MessagePort, caller: Caller): void {
  const link = new ThreadLink<WorkerCalls, object>((reply) => from.postMessage(reply), calls);
  const receive = (message: ToShard | LinkMessage): void => {
    const isFault = 'name' in message && message.name === 'fault';
    if (postponed !== undefined && !isFault) postponed.push(() => receive(message));
    else if (!('type' in message)) link.receive(message);
    else {
      callers.get(message.shard)?.accept(caller, message);
      worker.application(message);
    }
  };
  from.on('message', receive);
}

function post(message: FromWorker, decoded?: readonly RequestOutcome[]): void {
  if (message.type === 'abandoned' && message.caller !== undefined)
    (message.caller === CallerId.respWorker ? toRespWorker : toApplication)(message);
  else if (isShardReply(message)) callers.get(message.shard)?.deliver(message, decoded);
  else toApplication(message);
  const isLeaderEvent = message.type === 'event' && message.event.event === 'leader';
  if (isLeaderEvent || message.type === 'peers' || message.type === 'holds' || message.type === 'fault')
    toRespWorker(message);
}

function changeMembers(request: MemberRequest): Promise<MemberReply> {
  return network.service.request(request).catch((error) => {
    const { code, message } = failureOf(error);
    throw new HoldfastError(code, message);
  });
}

async function leaveCluster(isShared: boolean, timeoutMs: number): Promise<string | undefined> {
  if (founded === undefined) return undefined;
  const self = { id: founded.self, runId: setup.runId, isDurable: settings.dir !== undefined, isShared };
  return leave(lifeCycle, self, { timeoutMs, isolatedMs: founded.founding.timers.electionTimeoutMs });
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
      logOf: (shard) => worker.logOf(shard),
      onLogError: (error) => isDeclined || worker.fault(failureOf(error)),
    });
  } catch (error) {
    isDeclined = true;
    closePorts(next);
    return failureOf(error);
  }
  await continueAsMember(next, prepared);
  return undefined;
}

/** Ends the run as a replica, and starts one as the member, with the same memory and sessions. An error faults the store. */
async function continueAsMember(next: WorkerSetup, prepared: Prepared): Promise<void> {
  const messages: (() => void)[] = [];
  postponed = messages;
  try {
    worker.endReadLeases();
    await network.close();
    const previous = await worker.suspend();
    if (previous === undefined) closePorts(next);
    else {
      setup = { ...next, respPort: setup.respPort };
      settings = setup.settings;
      identity = prepared.identity;
      const kept = previous.kept.map((shard, at) => ({ ...shard, opened: prepared.logs[at] }));
      const run = start({ ...previous, kept });
      ({ worker, network } = run);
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
  const isClean = await worker.stop();
  await network.close();
  identity?.close(isClean);
  closePorts(setup);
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
  const restarted = identity?.founding !== undefined;
  const { isSameBoot = false, incomplete = false } = identity ?? {};
  const incarnation = identity?.incarnation ?? newId();
  const id = memberIdOf(incarnation);
  const membership = new Membership({
    ...describeProcess(),
    self: () => ({ ...self, address: network.listing.address }),
    running: () => network.running,
    isLongListed: (peer) => network.listed.isLongListed(peer),
    limits,
    incarnation,
    founding: (identity ?? setup.joined?.identity)?.founding,
    reportRival: reportRefusal,
    members: () => network.known.members ?? [],
    fail: (error) => faultSoon(worker, error),
    found: newFounding,
    store: (founding) => {
      storeFounding(founding, incarnation);
      network.known.founded(founding.members);
    },
    storeContinued,
    generations: () => generationsOf(worker, settings.shards),
    now: () => processClock.now(),
    disconnect: (peer, error) => network.disconnect(peer, error),
    send: (to, founding) => network.sendFounding(to, founding),
    isServing: () => network.service.isServing(),
    founded: (founding) => void started(founding),
  });
  membership.setVersion(identity?.version ?? 0);
  const known = {
    self: { ...self, id, ...(zone !== undefined && { zone }) },
    membership,
    members: (identity ?? setup.joined?.identity)?.members ?? [],
  };
  const recover: SocketsOwner['recover'] = (request) =>
    handleRecovery({ setup, self: known.self, identity, membership, network, worker }, request);
  const network: Sockets = new Sockets(setup, known, socketsOwner(recover));
  const worker: ShardWorker = new ShardWorker(setup, network, post, onFault, previous?.platform);
  const started = (founding: FoundingRecord): Promise<void> => {
    checkTimers(founding, settings.givenTimers);
    founded = { type: 'founded', founding, self: id, restarted, isSameBoot, incomplete };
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

function handleRecovery(survivor: Survivor, request: LeaderlessRequest): MemberReply | Promise<MemberReply> {
  const isSpread = request.action === 'survey' || survivor.membership.founding?.copies !== undefined;
  return isSpread ? recoverSpread(survivor, request) : recoverSurvivor(survivor, request);
}

/** The fault closes the connections. It is deferred, so that the other process still receives the reason for its refusal. */
function faultSoon(faulted: ShardWorker, error: unknown): void {
  queueMicrotask(() => faulted.fault(failureOf(error)));
}

/** Returns the record of a cluster that this process founds. */
function newFounding(members: readonly Member[], version: number): FoundingRecord {
  const { shards, timers, copies, dir } = settings;
  const fixed = { shards, timers, limits: { ...settings.limits }, version, isDurable: dir !== undefined };
  const founding = foundingOf(members, fixed);
  return worker.backups.completeFounding(copies === undefined ? founding : withPlacement(founding, copies));
}

/** A faulted store closes its connections, so that the other peers notice it at once. */
function onFault({ code, message }: Failure): void {
  hasEnded = true;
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
    peersDigest: digestOf(settings.isDiscovered ? { voters } : settings.peers),
    versions: native.clusterVersions,
  };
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
    openedStatus: (known) => worker.openedStatus(known),
    reported: (shards) => worker.reported(shards),
    transfer: ({ shard, to }) => void worker.transfer(shard, to),
    rollCallShard: (shard) => worker.rollCallShard(shard),
    backups: () => worker.backups,
    emit: (event) => post({ type: 'event', event }),
    failed: (error) => worker.fault(failureOf(error)),
  };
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
  warnOfFewMembers(configuration);
}

function warnOfFewMembers({ members: all, copies }: Configuration): void {
  const members = all.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
  const isNews = members.length !== stayingCount;
  stayingCount = members.length;
  // A store without peers uses `copies` only to apply the rules of production in a test.
  if (!isNews || copies === undefined || settings.self.address === '') return;
  const message = tooFewMembersText(members.length, copies);
  if (message !== undefined)
    post({ type: 'event', event: { event: 'tooFewMembers', members, copies, message } });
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

/** H13: this process continues with its data in the cluster that a recovery of shard 0 has created. */
function storeContinued(founding: FoundingRecord): void {
  identity?.refound(founding, identity.members);
  // A leader must resign at once, as at a vote in a roll call. A shard that is not open yet enters the term with its first tick.
  worker.rollCallShard(0)?.vote(startOf(founding.recovery?.generation ?? 0).term);
}

/** This process belongs to a cluster now. If it has lost data, its old files are moved away. */
function storeFounding(founding: FoundingRecord, incarnation: string): void {
  const { self, dir, givenTimers } = settings;
  checkTimers(founding, givenTimers);
  if (dir === undefined || !setup.lostData) {
    identity?.found(founding);
    return;
  }
  const nowMs = processClock.wall();
  const replaced = Identity.replace(dir, { name: self.name, incarnation, founding, nowMs });
  identity = replaced.identity;
  post({ type: 'event', event: { event: 'repair', path: replaced.lostPath } });
}
