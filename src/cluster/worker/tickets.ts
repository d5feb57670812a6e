import { attempt } from '../../base/bugs.ts';
import { native } from '../../native/addon.ts';
import type { WakeUps } from '../../native/wake-up-socket.ts';
import { decodeTickets, encodeTickets, type LineTickets } from '../../net/codec/ticket-codec.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { WorkerSetup } from '../protocol.ts';
import type { ConnectedPeer, Network } from '../transport.ts';

/**
 * Tickets use the control connection, because a late withdrawal delays a pop, and because bytes on the bulk connection end
 * a loan. They wait while it has this many bytes queued, so that they cannot delay heartbeats (rule G3).
 */
const QUEUED_BYTES_MAX = 64 * 1024;
const FRAME_LINES_MAX = 64;

/** The tickets of one process, by line. */
type Lines = Map<number, LineTickets>;

/** The tickets of one process, as received over one connection. */
interface Source {
  /** Identifies it in the addon. */
  readonly id: number;
  readonly origin: MemberId;
  readonly lines: Lines;
  /** Whether this process relays it to the other replicas. */
  isRelayed: boolean;
}

/** A connected process that takes turns. */
interface Remote {
  readonly peer: Pick<ConnectedPeer, 'id' | 'peerKind'>;
  /** What it has sent, by origin. */
  readonly sources: Map<MemberId, Source>;
  /** What it still has to be sent, by origin. */
  readonly unsent: Map<MemberId, Lines>;
}

/** Dependencies of {@link Tickets}. */
export interface TicketsDeps {
  readonly self: MemberId;
  readonly isReplica: boolean;
  readonly shards: WorkerSetup['shards'];
  readonly network: Pick<Network, 'active' | 'hasCapacity' | 'send'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly wakeUps: WakeUps;
}

const withdrawn = ({ lines }: Source): LineTickets[] =>
  Array.from(lines.values(), (line) => ({ ...line, tickets: [] }));

/**
 * Exchanges the tickets of blocked clients with the other processes (rule Q3). The addon issues this process's tickets, and
 * decides who yields to whom.
 */
export class Tickets {
  readonly #deps: TicketsDeps;
  readonly #keyspaces: ReadonlyMap<ShardId, number>;
  readonly #remotes = new Map<MemberId, Remote>();
  readonly #own: Lines = new Map();
  /** Empty without remotes, so that the blocked clients of a lone process never wake this thread. */
  #watchers: Parameters<WakeUps['close']>[0][] = [];
  /** On a replica: the member that relays its tickets. */
  #relay: Remote | undefined;
  #lastSourceId = 0;
  #isClosed = false;

  constructor(deps: TicketsDeps) {
    this.#deps = deps;
    this.#keyspaces = new Map(deps.shards.map(({ shard, keyspace }) => [shard, keyspace]));
  }

  up(peer: Pick<ConnectedPeer, 'id' | 'peerKind' | 'takesTurns'>): void {
    this.down(peer.id);
    if (!peer.takesTurns || this.#isClosed) return;
    const remote: Remote = { peer, sources: new Map(), unsent: new Map() };
    enqueue(remote, this.#deps.self, this.#own.values());
    for (const { sources } of peer.peerKind === 'replica' ? this.#remotes.values() : [])
      for (const { origin, lines, isRelayed } of sources.values())
        if (isRelayed) enqueue(remote, origin, lines.values());
    this.#remotes.set(peer.id, remote);
    this.#chooseRelay();
    this.send();
  }

  down(id: MemberId): void {
    const remote = this.#remotes.get(id);
    if (remote === undefined) return;
    this.#remotes.delete(id);
    for (const source of remote.sources.values()) this.#update(source, withdrawn(source));
    if (this.#remotes.size === 0) this.#unwatch();
    this.#chooseRelay();
    this.send();
  }

  /** Throws a `PROTOCOL` error if the frame is malformed. */
  received(from: MemberId, body: Buffer): void {
    const { origin, wantsRelay, lines } = decodeTickets(body, this.#deps.clock.now());
    const sources = this.#remotes.get(from)?.sources;
    if (sources === undefined) return;
    const source = sources.getOrInsertComputed(origin, () => {
      return { id: ++this.#lastSourceId, origin, lines: new Map(), isRelayed: wantsRelay };
    });
    // A replica that changes its relay sends all its lines to the old and the new one.
    if (source.isRelayed && !wantsRelay) this.#forward(origin, withdrawn(source));
    source.isRelayed = wantsRelay;
    this.#update(source, lines);
    if (source.lines.size === 0) sources.delete(origin);
    this.#flush();
  }

  /** Sends what has changed. Must also be called periodically, to retry on full connections. */
  send(): void {
    if (this.#remotes.size === 0) return;
    // Without a free descriptor for the wake-up socket, the next call tries again.
    if (this.#watchers.length === 0) attempt(() => this.#watch());
    for (const shard of this.#keyspaces.keys()) this.#take(shard);
    this.#flush();
  }

  /** Forgets the tickets of all other processes. The next run gets them again. */
  close(): void {
    this.#isClosed = true;
    for (const id of this.#remotes.keys()) this.down(id);
  }

  #watch(): void {
    this.#watchers = Array.from(this.#keyspaces, ([shard, keyspace]) => {
      const open = (socket: number) => ({
        id: native.watchTickets(keyspace, socket),
        close: () => native.unwatchTickets(keyspace),
      });
      const ready = (): void => {
        this.#take(shard);
        this.#flush();
      };
      // If the wake-up socket fails, changes are merely delayed until the next periodic `send`.
      return this.#deps.wakeUps.register(open, { ready, failed: () => {} });
    });
  }

  #unwatch(): void {
    for (const watcher of this.#watchers.splice(0)) this.#deps.wakeUps.close(watcher);
    this.#own.clear();
  }

  #take(shard: ShardId): void {
    const lines = native
      .takeTickets(this.#keyspaces.get(shard) as number)
      .map((line) => ({ shard, ...line }));
    for (const line of lines) store(this.#own, line);
    for (const remote of this.#remotes.values()) enqueue(remote, this.#deps.self, lines);
  }

  /** Prefers the active process, because it is on the same machine. */
  #chooseRelay(): void {
    const { isReplica, network, self } = this.#deps;
    if (!isReplica) return;
    const members = [...this.#remotes.values()].filter(({ peer }) => peer.peerKind !== 'replica');
    const previous = this.#relay;
    this.#relay = members.find(({ peer }) => peer.id === network.active) ?? members[0];
    if (this.#relay === previous) return;
    for (const remote of [previous, this.#relay]) if (remote) enqueue(remote, self, this.#own.values());
  }

  #update(source: Source, lines: readonly LineTickets[]): void {
    for (const line of lines) {
      const keyspace = this.#keyspaces.get(line.shard);
      if (keyspace === undefined) continue;
      store(source.lines, line);
      native.setTickets(keyspace, source.id, line.line, line.tickets);
    }
    if (source.isRelayed) this.#forward(source.origin, lines);
  }

  #forward(origin: MemberId, lines: readonly LineTickets[]): void {
    for (const remote of this.#remotes.values())
      if (remote.peer.peerKind === 'replica' && remote.peer.id !== origin) enqueue(remote, origin, lines);
  }

  #flush(): void {
    for (const remote of this.#remotes.values()) this.#flushTo(remote);
  }

  #flushTo(remote: Remote): void {
    const { network, clock } = this.#deps;
    const { peer, unsent } = remote;
    for (const [origin, pending] of unsent) {
      while (pending.size > 0) {
        if (!network.hasCapacity(peer.id, 'control', QUEUED_BYTES_MAX)) return;
        const lines = pending.values().take(FRAME_LINES_MAX).toArray();
        const frame = encodeTickets({ origin, wantsRelay: remote === this.#relay, lines }, clock.now());
        if (!network.send(peer.id, 'control', frame)) return;
        for (const { line } of lines) pending.delete(line);
      }
      unsent.delete(origin);
    }
  }
}

function store(lines: Lines, line: LineTickets): void {
  if (line.tickets.length === 0) lines.delete(line.line);
  else lines.set(line.line, line);
}

/** A newer state of a line replaces an unsent one. */
function enqueue({ unsent }: Remote, origin: MemberId, lines: Iterable<LineTickets>): void {
  for (const line of lines) unsent.getOrInsertComputed(origin, () => new Map()).set(line.line, line);
}
