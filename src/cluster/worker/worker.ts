/**
 * The entry point of a worker thread. Connects a {@link ShardWorker} to the application's thread and to the
 * other peers.
 */
import { isDeepStrictEqual } from 'node:util';
import { parentPort, workerData } from 'node:worker_threads';
import { digestOf } from '../../digest.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { tooFewMembersText } from '../../engine/moves.js';
import type { RespPort, StoreEvents } from '../../events.js';
import { type FoundingLimits, type FoundingRecord, Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { FrameKind } from '../../net/codec/frame.js';
import { decodeMessage } from '../../net/codec/message-codec.js';
import type { TlsMaterial } from '../../net/tls.js';
import { type Configuration, memberIdOf, versionOf } from '../../raft/configuration.js';
import { clearInterval, queueMicrotask, setInterval } from '../../timers.js';
import { type Caller, Callers, isShardReply, type ShardReply } from '../callers.js';
import { processClock } from '../clock.js';
import type { RequestOutcome } from '../entry-payload.js';
import { checkTimers, foundingOf, newId } from '../members/founding.js';
import { Membership } from '../members/membership.js';
import type { FromWorker, SocketsSetup, ToShard, ToWorker, WorkerSetup } from '../protocol.js';
import type { ConnectedPeer } from '../transport.js';
import { RelayNetwork, type ToRelay } from './relay.js';
import { failureOf, ShardWorker } from './shard-worker.js';
import { Sockets, type SocketsOwner, sentBy } from './sockets.js';
import { handleRecovery } from './survivor.js';
import { syncsFirst } from './synced.js';

/** How often a thread without sockets reports the state of its shards. */
const STATUS_EVERY_MS = 250;
/**
 * C16: how long a process listens before it founds a cluster. If an existing cluster lists it, the members dial it several
 * times meanwhile, and it joins them. A process without other `peers` has no other way to find them, so it waits longer.
 */
const FOUND_AFTER_MS = { alone: 1_000, withPeers: 200 } as const;

/** The parts of one worker thread. */
interface WorkerThread {
  readonly worker: ShardWorker;
  /** Requests a change of the members. */
  change(request: MemberRequest): Promise<MemberReply>;
  /** This process will close soon, so the other members transfer no shard to it. */
  leave(): void;
  /** Replaces the certificates. Only the worker with the sockets has any. */
  setTls?(tls: TlsMaterial): void;
  /** Reports the port for Redis clients to the other peers. Only the worker with the sockets does. */
  setResp?(resp: RespPort | undefined): void;
  /** Closes connections and files. `clean`: the logs contain everything that was acknowledged. */
  end(clean: boolean): Promise<void>;
}

const setup: WorkerSetup = workerData;
const { settings } = setup;
const port = parentPort;
if (port === null) throw new Error('this file is the entry of a worker thread');
const toApplication: Caller = (message) => port.postMessage(message);
const toRespWorker: Caller = (message) => setup.respPort?.postMessage(message);
const callers = new Map(setup.shards.map(({ shard }) => [shard, new Callers(shard)]));
const readers = new Map(setup.shards.map(({ shard }) => [shard, new Callers(shard, 'reads')]));

/** Undefined without a directory, after a fault, and before lost data is replaced. */
let identity: Identity | undefined;
/** The names of the committed voters and members, as the application knows them. */
let reportedVoters: StoreEvents['voters'][0] | undefined;
/** The number of members that are not being removed, in the last committed configuration. */
let stayingCount: number | undefined;
const thread = setup.sockets === undefined ? withRelay() : withSockets(setup.sockets);
port.on('message', (message: ToWorker) => receive(message, toApplication));
setup.respPort?.on('message', (message: ToWorker) => receive(message, toRespWorker));

function post(message: FromWorker, decoded?: readonly RequestOutcome[]): void {
  if (isShardReply(message)) callersOf(message)?.deliver(message, decoded);
  else toApplication(message);
  const isLeaderEvent = message.type === 'event' && message.event.event === 'leader';
  if (isLeaderEvent || message.type === 'peers' || message.type === 'holds' || message.type === 'fault')
    toRespWorker(message);
}

function callersOf(message: ToShard | ShardReply): Callers | undefined {
  return ('lane' in message && message.lane === 'reads' ? readers : callers).get(message.shard);
}

function receive(message: ToWorker, caller: Caller): void {
  switch (message.type) {
    case 'status':
      caller({ type: 'status', id: message.id, shards: thread.worker.status() });
      break;
    case 'members':
      void changeMembers(message.id, message.request);
      break;
    case 'founded':
      void thread.worker.begin(message);
      break;
    case 'fault':
      thread.worker.fault(message.failure);
      break;
    case 'tls':
      thread.setTls?.(message.tls);
      break;
    case 'resp':
      thread.setResp?.(message.resp);
      break;
    case 'caughtUp':
      identity?.caughtUp();
      break;
    case 'drain':
      thread.leave();
      void thread.worker.drain().then(() => post({ type: 'drained' }));
      break;
    case 'stop':
      void stop(message.clean);
      break;
    default:
      for (const accepted of callersOf(message)?.accept(caller, message) ?? []) {
        thread.worker.application(accepted);
      }
  }
}

async function changeMembers(id: number, request: MemberRequest): Promise<void> {
  const reply = await thread.change(request).catch(failureOf);
  post({ type: 'members', id, reply });
}

/** The thread ends when no port or timer is left. */
async function stop(othersClean: boolean): Promise<void> {
  const clean = (await thread.worker.stop()) && othersClean;
  await thread.end(clean);
  post({ type: 'stopped', clean });
  setup.respPort?.close();
  port?.close();
}

/**
 * The worker with the sockets also reads and writes the identity. It is the first to know that the cluster
 * exists.
 */
function withSockets(sockets: SocketsSetup): WorkerThread {
  const { self, dir, shards, timers, copies, zone } = settings;
  const limits: FoundingLimits = { ...settings.limits };
  identity = sockets.lostData ? undefined : openIdentity(limits);
  const restarted = identity?.founding !== undefined;
  const { isSameBoot = false, incomplete = false } = identity ?? {};
  const incarnation = identity?.incarnation ?? newId();
  const id = memberIdOf(incarnation);
  const membership = new Membership({
    ...describeProcess(),
    limits,
    incarnation,
    founding: identity?.founding,
    lostData: sockets.lostData,
    members: () => network.known.members ?? [],
    // The fault closes the connections. It is deferred, so that the other process still receives the reason
    // for its refusal.
    fail: (error) => queueMicrotask(() => worker.fault(failureOf(error))),
    found: (members, version) => foundingOf(members, { shards, timers, limits, version }, copies),
    store: (founding) => {
      storeFounding(founding, incarnation);
      network.known.founded(founding.members);
    },
    disconnect: (peer, error) => network.disconnect(peer, error),
    send: (to, founding) => network.sendFounding(to, founding),
    isServing: () => network.service.isServing(),
    founded: (founding) => started(founding),
  });
  membership.setVersion(identity?.version ?? 0);
  const known = {
    self: { ...self, id, ...(zone !== undefined && { zone }) },
    membership,
    members: identity?.members ?? [],
  };
  const recover: SocketsOwner['recover'] = (request) =>
    handleRecovery({ setup, self: known.self, identity, membership, network, worker }, request);
  const network: Sockets = new Sockets(setup, sockets, known, socketsOwner(recover));
  // A faulted store closes its connections, so that the other peers notice it at once.
  const worker: ShardWorker = new ShardWorker(setup, network, post, ({ code, message }) => {
    if (code === 'LOST_STATE') identity?.lose(message);
    void network.close();
  });
  const started = (founding: FoundingRecord): void => {
    checkTimers(founding, settings.givenTimers);
    const founded = { type: 'founded', founding, self: id, restarted, isSameBoot, incomplete } as const;
    network.membersChanged();
    post(founded);
    void worker.begin(founded);
  };
  if (dir === undefined || identity !== undefined || sockets.lostData) {
    const { founding } = membership;
    const begun = network
      .start()
      .then(() => (founding ? started(founding) : network.foundAfter(foundingDelayMs())));
    begun.catch((error) => worker.fault(failureOf(error)));
  }
  return threadWithSockets(worker, network);
}

/** Returns what this process states about its options and its release in a handshake. */
function describeProcess() {
  const { self, role, peers, shards, copies, zone } = settings;
  const { runId } = setup;
  return {
    self,
    role,
    peers,
    shards,
    copies,
    zone,
    syncsFirst: syncsFirst(settings),
    runId,
    peersDigest: digestOf(peers),
    versions: native.clusterVersions,
  };
}

/** Connects the requests of the application's thread to the worker that owns the sockets and the identity. */
function threadWithSockets(worker: ShardWorker, network: Sockets): WorkerThread {
  return {
    worker,
    change: (request) => network.service.request(request),
    leave: () => network.leave(),
    setTls: (tls) => network.setTls(tls),
    setResp: (resp) => network.setResp(resp),
    end: async (clean) => {
      await network.close();
      identity?.close(clean);
    },
  };
}

function foundingDelayMs(): number {
  if (settings.listen === undefined) return 0;
  return settings.peers.length === 1 ? FOUND_AFTER_MS.alone : FOUND_AFTER_MS.withPeers;
}

/** Passes the events of the sockets on. None arrives before `thread` is set. */
function socketsOwner(recover: SocketsOwner['recover']): SocketsOwner {
  return {
    message: (shard, message) => thread.worker.message(shard, message),
    frame: (from, kind, shard, body) => thread.worker.frame(from, kind, shard, body),
    up: (peer) => connected(thread.worker, peer, true),
    down: (peer) => connected(thread.worker, peer, false),
    refused: reportRefusal,
    peers: (known) => post({ type: 'peers', peers: known }),
    members: storeConfiguration,
    change: (request) => thread.worker.change(request),
    recover,
    status: () => thread.worker.status(),
    reported: (shards) => thread.worker.reported(shards),
    transfer: (move) => thread.worker.transfer(move),
    cutOff: (isCutOff) => post({ type: 'event', event: { event: 'cutOff', isCutOff } }),
    failed: (error) => thread.worker.fault(failureOf(error)),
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
function connected(worker: ShardWorker, { id, name }: ConnectedPeer, up: boolean): void {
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
  const { sockets } = setup;
  checkTimers(founding, givenTimers);
  if (dir === undefined || !sockets?.lostData) {
    identity?.found(founding);
    return;
  }
  const nowMs = processClock.wall();
  const replaced = Identity.replace(dir, { name: self.name, incarnation, founding, nowMs });
  identity = replaced.identity;
  post({ type: 'event', event: { event: 'repair', path: replaced.lostPath } });
}

/** A worker without sockets sends through the worker that has them. */
function withRelay(): WorkerThread {
  const { relay } = setup;
  if (relay === undefined) throw new Error('a worker has sockets or a relay');
  const network = new RelayNetwork(relay, setup.backlog);
  const worker = new ShardWorker(setup, network, post);
  relay.on('message', (message: ToRelay) => receiveRelayed(worker, network, message));
  const statusTimer = setInterval(() => network.sendStatus(worker.status()), STATUS_EVERY_MS);
  return {
    worker,
    change: () => Promise.reject(new Error('this thread has no sockets')),
    leave: () => {},
    end: async () => {
      clearInterval(statusTimer);
      relay.close();
    },
  };
}

function receiveRelayed(worker: ShardWorker, network: RelayNetwork, message: ToRelay): void {
  if (message.type === 'heartbeat')
    network.receive(message.message.from, () => worker.message(message.shard, message.message));
  else if (message.type === 'reports') worker.reported(message.shards);
  else if (message.type === 'transfer') worker.transfer(message);
  else if (message.type === 'frame') network.receive(message.from, () => receiveFrame(worker, message));
  else if (message.type === 'members') {
    network.setMembers(message.members);
    worker.alarm.changed();
  } else if (message.type === 'recover') worker.recover(message.members);
  else if (message.type === 'up') {
    network.connected.set(message.peer.id, message.peer);
    worker.up(message.peer.id);
  } else {
    network.connected.delete(message.peer);
    worker.down(message.peer);
  }
}

/** Throws `PROTOCOL` if the frame is malformed. */
function receiveFrame(worker: ShardWorker, frame: Extract<ToRelay, { type: 'frame' }>): void {
  const { from, kind, shard, body } = frame;
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  if (kind === FrameKind.message) worker.message(shard, sentBy(from, decodeMessage(bytes)));
  else worker.frame(from, kind, shard, bytes);
}
