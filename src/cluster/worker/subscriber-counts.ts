import { protocolError } from '../../base/errors.ts';
import { delay } from '../../base/wait.ts';
import { type NativeSubscriber, Topic } from '../../native/addon.ts';
import { wakeUpSocket } from '../../native/wake-up-socket.ts';
import { beginFrame, endFrame, FrameKind, noShard } from '../../net/codec/frame.ts';
import type { LogIndex, MemberId } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { DriverStatus, WorkerSetup } from '../protocol.ts';
import type { ConnectedPeer, Network } from '../transport.ts';

const ID_BYTES = 16;
const COUNT_HEADER_BYTES = 8;
const INDEX_BYTES = 8;
/** No more subscriber counts are added to a frame once it reaches this size. */
const FRAME_BYTES = 64 * 1024;
/** How long a process may take to connect and report. One that dies during a handover is counted for this long. */
const REPORT_MS = 2_000;
const POLL_MS = 5;

/** What a frame says about its process. */
const Flag = {
  /** The process is the sender itself. */
  own: 1,
  /** The receiver now has all counts of the process. */
  complete: 2,
  /** When this view ends, the process is expected back on another connection. With `own`, only in an announcement. */
  returns: 4,
  /** The sender no longer relays the process. */
  ended: 8,
  /** The frame only sets or clears `returns` for the sender. */
  announcement: 16,
  /** The counts follow {@link Indexes}. Only for a process whose hello has `answersPeers`. */
  indexes: 32,
} as const;

/** The topic byte followed by the channel or pattern name, as a latin1 string. */
type Name = string;
/** The `runId` of a process's first run. Unlike its name and member id, this survives a promotion. */
type ProcessId = string;
/**
 * For each shard, the last entry whose messages the subscribers of a process can have received. A subscriber that has left
 * still counts for these entries, because it may have left in response to one that this process has yet to apply.
 */
type Indexes = LogIndex[];

/** The content of a frame. */
interface Report {
  readonly id: ProcessId;
  readonly flags: number;
  readonly counts: [Name, number][];
  readonly indexes?: Indexes;
}

/** Another process. However many views there are, its subscribers count once. */
interface Process {
  readonly id: ProcessId;
  views: readonly View[];
  /** Whether this process or a relaying one has lost its connection to the process, which is then presumed dead. */
  isLost: boolean;
}

/** The counts of one process, as received over one connection. */
interface View {
  readonly process: Process;
  readonly counts: Map<Name, number>;
  /** Those of the latest counts. A process on 0.1.0 sends none. */
  indexes?: Indexes | undefined;
  /** Set while the connection leads to the process itself. */
  direct: ConnectedPeer | undefined;
  isComplete: boolean;
  /** Whether the process is expected to outlive the connection. */
  returns: boolean;
}

interface Remote {
  readonly peer: ConnectedPeer;
  readonly views: Map<ProcessId, View>;
  /** The channels and patterns whose subscriber counts still have to be sent to this peer. */
  readonly unsent: Map<ProcessId, Set<Name>>;
}

/** The current run of this process. */
interface Attached {
  readonly network: Pick<Network, 'hasCapacity' | 'send' | 'fence'>;
  readonly self: MemberId;
  logs(): readonly Pick<DriverStatus, 'shard' | 'lastIndex'>[];
}

/**
 * Decodes the body of a frame. Throws a `PROTOCOL` error if it is malformed.
 *
 *     body: 16 bytes process | u8 flags | (u16 shards | u64 index*)? | (u32 count | u32 length | u8 topic | name)*
 */
export function decodeCounts(body: Buffer): Report {
  if (body.length <= ID_BYTES) throw protocolError('truncated subscriber counts');
  const flags = body.readUInt8(ID_BYTES);
  const indexes = flags & Flag.indexes ? decodeIndexes(body.subarray(ID_BYTES + 1)) : undefined;
  const counts: [Name, number][] = [];
  for (let at = ID_BYTES + 1 + (indexes ? sizeOf(indexes.length) : 0); at < body.length;) {
    const start = at + COUNT_HEADER_BYTES;
    const end = start < body.length ? start + body.readUInt32LE(at + 4) : start;
    if (end === start || end > body.length || body.readUInt8(start) > Topic.shardChannel) {
      throw protocolError(`malformed subscriber counts at offset ${at}`);
    }
    counts.push([body.toString('latin1', start, end), body.readUInt32LE(at)]);
    at = end;
  }
  return { id: body.toString('hex', 0, ID_BYTES), flags, counts, ...(indexes && { indexes }) };
}

/** The size of that many encoded indexes, which is also the offset of the next one. */
const sizeOf = (indexCount: number): number => 2 + indexCount * INDEX_BYTES;

function decodeIndexes(bytes: Buffer): Indexes {
  const length = bytes.length < sizeOf(0) ? 0 : bytes.readUInt16LE(0);
  if (bytes.length < sizeOf(length)) throw protocolError('truncated indexes of subscriber counts');
  return Array.from({ length }, (_, shard) => Number(bytes.readBigUInt64LE(sizeOf(shard))));
}

function encodeIndexes(indexes: Indexes): Buffer {
  const bytes = Buffer.alloc(sizeOf(indexes.length));
  bytes.writeUInt16LE(indexes.length);
  for (const [shard, index] of indexes.entries()) bytes.writeBigUInt64LE(BigInt(index), sizeOf(shard));
  return bytes;
}

/**
 * Exchanges subscriber counts with the other processes, for `PUBLISH` and `PUBSUB` (rule W8). Replicas are not connected
 * to each other, so members relay their counts.
 *
 * Callers such as socket.io wait for one reply per subscriber, so a count must be neither too low nor too high. A process
 * that disconnects is therefore dropped immediately. But if only the path to it is lost, as in a promotion, its counts are
 * *held* until it has reported again. One instance serves all runs of a process.
 */
export class SubscriberCounts {
  readonly #id: ProcessId;
  readonly #clock: Clock;
  readonly #subscriber: NativeSubscriber;
  readonly #own = new Map<Name, number>();
  #ownIndexes: Indexes | undefined;
  readonly #shardCount: number;
  /** The sums over all other processes. */
  readonly #totals = new Map<Name, number>();
  readonly #processes = new Map<ProcessId, Process>();
  readonly #remotes = new Map<MemberId, Remote>();
  /** The views without a connection, and when each one expires. */
  readonly #held = new Map<View, number>();
  #run: Attached | undefined;
  #returns = false;

  constructor({ runId, shards }: Pick<WorkerSetup, 'runId' | 'shards'>, clock: Clock) {
    this.#id = runId;
    this.#clock = clock;
    this.#shardCount = shards.length;
    const keyspaces = shards.map(({ keyspace }) => keyspace);
    // If the wake-up socket fails, changes are merely delayed until the next periodic `send`.
    this.#subscriber = wakeUpSocket.subscriber(keyspaces, { ready: () => this.send(), failed: () => {} });
  }

  /** Starts a run. Only now can the other processes reconnect, so their time starts over. */
  attach(run: Attached): void {
    this.#run = run;
    for (const view of this.#held.keys()) this.#held.set(view, this.#clock.now() + REPORT_MS);
    this.announceReturn(false);
  }

  /** Tells the other processes whether this one is about to disconnect only to start its next run. */
  announceReturn(returns: boolean): void {
    this.#returns = returns;
    for (const id of this.#remotes.keys()) this.#announceTo(id);
  }

  /** Uses both connections, because the peer drops both at the first `bye`, with any unread frames on the other one. */
  #announceTo(id: MemberId): void {
    const flags = Flag.own | Flag.announcement | (this.#returns ? Flag.returns : 0);
    const frame = encodeCounts(this.#id, flags, [], () => 0);
    for (const connection of ['control', 'bulk'] as const) this.#run?.network.send(id, connection, frame);
  }

  /** Ends a run. A standby can get the lock before it notices that the `active` process has exited. */
  detach(active: MemberId | undefined): void {
    this.#run = undefined;
    for (const [id, { views }] of this.#remotes) {
      if (id !== active) for (const view of views.values()) view.returns = true;
      this.down(id);
    }
  }

  /** Waits for a limited time until all peers have reported, including those that `isConnecting` still expects. */
  async untilReported(isConnecting: () => boolean): Promise<void> {
    const deadlineMs = this.#clock.now() + REPORT_MS;
    const hasReported = ({ views }: Remote) => [...views.values()].some(isAuthoritative);
    const isDone = () => !isConnecting() && [...this.#remotes.values()].every(hasReported);
    while (this.#run && !isDone() && this.#clock.now() < deadlineMs) await delay(this.#clock, POLL_MS);
  }

  up(peer: ConnectedPeer): void {
    this.down(peer.id);
    const remote: Remote = { peer, views: new Map(), unsent: new Map() };
    this.#remotes.set(peer.id, remote);
    if (this.#returns) this.#announceTo(peer.id);
    for (const { id, views } of this.#processes.values())
      for (const view of views) if (this.#relays(view, peer)) enqueue(remote, id, view.counts.keys());
    // Our own counts go last, so that `untilReported` in the peer also waits for the relayed ones.
    enqueue(remote, this.#id, this.#own.keys());
    this.send();
  }

  down(id: MemberId): void {
    const remote = this.#remotes.get(id);
    this.#remotes.delete(id);
    for (const view of remote?.views.values() ?? []) this.#end(view);
    this.send();
  }

  received(from: MemberId, body: Buffer): void {
    const remote = this.#remotes.get(from);
    const { id, flags, counts, indexes } = decodeCounts(body);
    if (remote === undefined || id === this.#id) return;
    const isOwn = (flags & Flag.own) !== 0;
    const view = remote.views.get(id) ?? this.#newView(remote, id, isOwn);
    if (!isOwn || flags & Flag.announcement) view.returns = (flags & Flag.returns) !== 0;
    if (flags & Flag.ended) {
      remote.views.delete(id);
      this.#end(view);
    } else {
      if (counts.length > 0) view.indexes = indexes?.slice(0, this.#shardCount);
      const change = () => {
        for (const [name, count] of counts) setCount(view.counts, name, count);
      };
      this.#update(view, new Set(counts.map(([name]) => name)), change, view.indexes);
      if (flags & Flag.complete && !view.isComplete) this.#complete(view);
    }
    this.send();
  }

  /** Sends the changed counts. Must also be called periodically, to expire held counts and to retry on full connections. */
  send(): void {
    if (this.#run === undefined) return;
    const { network } = this.#run;
    for (const [view, untilMs] of this.#held) if (this.#clock.now() >= untilMs) this.#lose(view);
    const changed = this.#subscriber.takeCounts();
    if (changed.length > 0) this.#ownIndexes = this.#subscriber.deliveredIndexes();
    for (const { topic, name: bytes, count } of changed) {
      const name = String.fromCharCode(topic) + bytes.toString('latin1');
      setCount(this.#own, name, count);
      for (const remote of this.#remotes.values()) enqueue(remote, this.#id, [name]);
    }
    for (const remote of this.#remotes.values()) this.#flush(remote, network);
  }

  close(): void {
    wakeUpSocket.close(this.#subscriber);
  }

  #newView({ peer, views }: Remote, id: ProcessId, isDirect: boolean): View {
    const process = this.#processes.getOrInsert(id, { id, views: [], isLost: false });
    const direct = isDirect ? peer : undefined;
    const view: View = { process, counts: new Map(), direct, isComplete: false, returns: false };
    process.views = [...process.views, view];
    views.set(id, view);
    return view;
  }

  #complete(view: View): void {
    view.process.isLost = false;
    this.#update(view, namesOf(view.process), () => {
      view.isComplete = true;
    });
    this.#dropHeld(view.process);
  }

  /** Handles a view that gets no more updates. It is held if it is the last one of a process that should still be running. */
  #end(view: View): void {
    const { process } = view;
    const isLast = process.views.every((other) => other.isComplete === (other === view));
    if (!view.returns) this.#lose(view);
    else if (process.isLost || !isLast) this.#drop(view);
    else
      this.#update(view, namesOf(process), () => {
        view.direct = undefined;
        this.#held.set(view, this.#clock.now() + REPORT_MS);
      });
  }

  #lose(view: View): void {
    view.process.isLost = true;
    this.#drop(view);
    this.#dropHeld(view.process);
  }

  #dropHeld({ views }: Process): void {
    for (const view of views) if (this.#held.has(view)) this.#drop(view);
  }

  #drop(view: View): void {
    const { process } = view;
    this.#update(view, namesOf(process), () => {
      process.views = process.views.filter((other) => other !== view);
      this.#held.delete(view);
    });
    if (process.views.length === 0) this.#processes.delete(process.id);
  }

  /** Makes a change to a view that affects only `names`, updates their totals, and queues them for relaying. */
  #update(view: View, names: ReadonlySet<Name>, change: () => void, reported?: Indexes): void {
    const { process } = view;
    const receivers = () => [...this.#remotes.values()].filter(({ peer }) => this.#relays(view, peer));
    const formerReceivers = receivers();
    const before = Array.from(names, (name) => [name, countOf(process.views, name)] as const);
    change();
    let indexes = reported;
    for (const [name, former] of before) {
      const difference = countOf(process.views, name) - former;
      if (difference < 0) indexes ??= this.#lastIndexes();
      this.#addToTotal(name, difference, indexes ?? []);
    }
    for (const remote of new Set([...formerReceivers, ...receivers()])) enqueue(remote, process.id, names);
  }

  #addToTotal(name: Name, difference: number, indexes: Indexes): void {
    if (difference === 0) return;
    const total = (this.#totals.get(name) ?? 0) + difference;
    setCount(this.#totals, name, total);
    const topic = name.charCodeAt(0) as Topic;
    const bytes = Buffer.from(name.slice(1), 'latin1');
    if (difference > 0) this.#subscriber.setRemoteCount(topic, bytes, total);
    else this.#subscriber.lowerRemoteCount(topic, bytes, total, indexes);
  }

  /** Returns the ends of our own logs. They stand in for the indexes of a process that has disconnected, or sends none. */
  #lastIndexes(): Indexes {
    const indexes = Array.from({ length: this.#shardCount }, () => 0);
    for (const { shard, lastIndex } of this.#run?.logs() ?? []) indexes[shard] = lastIndex;
    return indexes;
  }

  /** Our standbys are relayed to members too, because a restarted member can open before they have redialed it. */
  #relays(view: View, to: ConnectedPeer): boolean {
    const { direct } = view;
    if (direct === to) return false;
    if (to.peerKind === 'replica') return direct?.peerKind === 'replica' || this.#held.has(view);
    return direct?.waiting !== undefined && direct.waiting.active === this.#run?.self;
  }

  #flush({ peer, unsent }: Remote, network: Attached['network']): void {
    for (const [id, pending] of unsent) {
      do {
        if (!network.hasCapacity(peer.id, 'bulk')) return;
        const names = firstFrameOf(pending);
        if (!network.send(peer.id, 'bulk', this.#encode(id, peer, names, names.length === pending.size)))
          return;
        // A subscriber may announce itself with its next write, and the reply's `PUBLISH` should then count it.
        network.fence?.(peer.id);
        for (const name of names) pending.delete(name);
      } while (pending.size > 0);
      unsent.delete(id);
    }
  }

  #encode(id: ProcessId, to: ConnectedPeer, names: readonly Name[], isLast: boolean): Uint8Array {
    const complete = isLast ? Flag.complete : 0;
    const ifKnown = (indexes: Indexes | undefined) => (to.answersPeers ? indexes : undefined);
    const ownCount = (name: Name) => this.#own.get(name) ?? 0;
    if (id === this.#id)
      return encodeCounts(id, Flag.own | complete, names, ownCount, ifKnown(this.#ownIndexes));
    const { views = [], isLost = true } = this.#processes.get(id) ?? {};
    const relayed = views.filter((view) => this.#relays(view, to));
    if (relayed.length === 0) return encodeCounts(id, Flag.ended | (isLost ? 0 : Flag.returns), [], () => 0);
    const flags = Flag.returns | (relayed.some(({ isComplete }) => isComplete) ? complete : 0);
    const { indexes } = relayed.findLast(isAuthoritative) ?? relayed.at(-1) ?? {};
    return encodeCounts(id, flags, names, (name) => countOf(relayed, name), ifKnown(indexes));
  }
}

function encodeCounts(
  id: ProcessId,
  flags: number,
  names: readonly Name[],
  count: (name: Name) => number,
  indexes?: Indexes,
) {
  const headBytes = ID_BYTES + 1 + (indexes ? sizeOf(indexes.length) : 0);
  const bytes = names.reduce((sum, name) => sum + COUNT_HEADER_BYTES + name.length, headBytes);
  const frame = beginFrame(FrameKind.subscribers, noShard, bytes);
  frame.bytes(Buffer.from(id, 'hex')).u8(flags | (indexes ? Flag.indexes : 0));
  if (indexes) frame.bytes(encodeIndexes(indexes));
  for (const name of names) frame.u32(count(name)).u32(name.length).bytes(Buffer.from(name, 'latin1'));
  return endFrame(frame);
}

function firstFrameOf(pending: Iterable<Name>): Name[] {
  const names: Name[] = [];
  let bytes = 0;
  for (const name of pending) {
    names.push(name);
    bytes += COUNT_HEADER_BYTES + name.length;
    if (bytes >= FRAME_BYTES) break;
  }
  return names;
}

function enqueue({ unsent }: Remote, id: ProcessId, names: Iterable<Name>): void {
  const pending = unsent.getOrInsertComputed(id, () => new Set());
  for (const name of names) pending.add(name);
}

const isAuthoritative = ({ direct, isComplete }: View): boolean => direct !== undefined && isComplete;

/** Without the process's own report, the highest count wins, because a view may still be filling. */
function countOf(views: readonly View[], name: Name): number {
  const own = views.findLast(isAuthoritative);
  return Math.max(0, ...(own ? [own] : views).map(({ counts }) => counts.get(name) ?? 0));
}

function namesOf({ views }: Process): Set<Name> {
  return new Set(views.flatMap(({ counts }) => [...counts.keys()]));
}

function setCount(counts: Map<Name, number>, name: Name, count: number): void {
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
}
