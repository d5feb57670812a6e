/**
 * The connections of one process to its peers: a listener, and two TCP connections to each peer. The side
 * that dials first opens `control`, then `bulk`.
 *
 * Both sides may dial, because one of them may know only an old address of the other. There is never more
 * than one pair of connections between two processes:
 *
 * - A connected process does not dial. An incoming connection ends its own attempt to dial.
 * - If both sides dial at the same time, the one with the smaller name decides. It refuses the incoming
 *   connection if its own attempt has reached the other process and only the last proof is missing. Otherwise
 *   it accepts. The other side always accepts. So the two sides never choose different connections.
 * - A new `control` connection of a connected peer replaces the old pair, because the peer has lost it. It is
 *   refused if it was accepted before the old pair was established: then the peer has dialed before it was
 *   connected.
 *
 * These refusals have the code `IO`. They are not reported, and the dialer tries again soon if it still has
 * to.
 *
 * A name can belong to several processes at a time, because a deployment may start the new process before it stops
 * the old one. Each of them has its own connections, and they also connect to each other.
 */

import { createServer, type Server, type Socket } from 'node:net';
import { HoldfastError } from '../base/errors.ts';
import { limits } from '../base/limits.ts';
import { everyTick } from '../base/ticks.ts';
import { performance } from '../base/timers.ts';
import type { Debug, Heartbeat, HeartbeatReply, MemberId } from '../raft/types.ts';
import { Acceptor, type Admission } from './acceptor.ts';
import { type Address, formatAddress, parseAddress, parseAddressOrPath } from './address.ts';
import { listen } from './address-in-use.ts';
import { type Frame, FrameKind } from './codec/frame.ts';
import { encodeJson } from './codec/json-body.ts';
import type { Connection } from './connection.ts';
import { REACHED_ITSELF, REPLACED } from './dialer.ts';
import { type ConnectionKind, encodeRefusal, type Hello, zeroId } from './handshake.ts';
import { type LinkLimits, linkPeersMax } from './limits.ts';
import { assignTargets, type LinkPeer, type LinkTarget, leadsTo } from './link-targets.ts';
import { type PeerConnection, PeerLink, type PeerLinkDeps } from './peer-link.ts';
import { pipeKeysOf, type SecretKeys } from './secret-keys.ts';
import { MutualRefusal, performHandshake } from './socket-handshake.ts';
import { StatusServer } from './status-server.ts';
import type { PeerCredentials, TlsMaterial } from './tls.ts';

export type { LinkPeer };

const IF_IN_USE =
  'If another process of this application has the port, give both the same dir, so that they share one member. Otherwise set listen (HOLDFAST_LISTEN) to a free address';

const PROBED = encodeJson(FrameKind.bye, { code: 'CLOSING', message: 'a probe can send no requests' });

/** Why a process is refused. */
export interface Refusal {
  readonly code: string;
  readonly message: string;
  /** Set if the other side refuses this process for the same reason. See {@link MutualRefusal}. */
  readonly isMutual?: true;
}

/** Options of a {@link Link}. */
export interface LinkOptions {
  /** Where to listen. Port 0 selects any free port. Without it, this process accepts no connections. */
  readonly listen?: string | undefined;
  /** The processes to connect to, without this one. Others may connect too. See {@link Link.setPeers}. */
  readonly peers: readonly LinkTarget[];
  /** Whether the peers are discovered, so that another name at the address of a peer is no mistake. Default: false. */
  readonly isDiscovered?: boolean;
  /** Whether each dialed process must be at the dialed address itself (rule I10). Default: false. */
  readonly refusesForwarding?: boolean;
  /** Replaces the targets each time that they are dialed. Only its result may contain the path of a socket as an address. */
  readonly route?: ((targets: readonly LinkTarget[]) => readonly LinkTarget[]) | undefined;
  /** The keys that encrypt the connections. Without them and `tls`, any process that reaches the port can connect as a peer. */
  readonly secret?: SecretKeys | undefined;
  /** Returns the secret for a connection through the socket of a directory. See {@link Link.admitLocal}. Default: none. */
  readonly localSecret?: () => string | undefined;
  /** Certificates for mutual TLS. See {@link Link.setTls}. */
  readonly tls?: TlsMaterial | undefined;
  /** Returns a random number, uniform in [0, 1), for the delay of reconnects. */
  readonly random: () => number;
  /** Returns the identity of this process. Called for each handshake. */
  readonly hello: () => Hello;
  /** Checks a process that knows the secret. A returned error refuses it, and is reported on both sides. */
  readonly checkPeer: (hello: Hello) => Refusal | undefined;
  /**
   * Is offered the bytes of a bulk connection, from the start of a frame on. Returns the position of the first frame that it
   * has not handled, which then goes to `onFrame`.
   */
  readonly onBytes?: PeerLinkDeps['onBytes'];
  /** A frame from a peer. A thrown `PROTOCOL` error ends the connection. Other errors are not allowed. */
  readonly onFrame: (from: MemberId, frame: Frame) => void;
  /** Both connections to a peer are established. */
  readonly onUp: (peer: MemberId, hello: Hello) => void;
  /** A connection to a peer has ended. All queued frames are lost. */
  readonly onDown: (peer: MemberId, reason: HoldfastError | undefined) => void;
  /**
   * This process refused another one, another one refused this process, or a peer sent malformed data. `name`
   * is undefined if it is unknown, and for clients. It is not proved. Reported again after each retry.
   */
  readonly onRefused: (name: string | undefined, error: HoldfastError) => void;
  /** Prints the failed attempts that `onRefused` and `onDown` do not report. */
  readonly debug?: Debug | undefined;
  /** Handles status requests. The result is sent as JSON. */
  readonly status?: (request: unknown) => unknown;
  /** Replaces single values of `limits`. */
  readonly limits?: Partial<LinkLimits>;
}

/** The connections of one process. */
export class Link {
  readonly #options: LinkOptions;
  readonly #limits: LinkLimits;
  readonly #listen: Address | undefined;
  /** Where to connect. */
  #targets: readonly LinkTarget[];
  /** The links that are connected or dial, each with the target that it is responsible for. */
  readonly #peers = new Map<PeerLink, LinkTarget | undefined>();
  /** The peers that are up. */
  readonly #connected = new Map<MemberId, PeerLink>();
  readonly #host: PeerLinkDeps;
  readonly #clients: StatusServer;
  readonly #handshakes = new Set<Connection>();
  readonly #acceptor: Acceptor;
  #tls: TlsMaterial | undefined;
  #accepted = 0;
  /** Set once this process has dialed itself. Its own address then leads to no copy, and is not dialed again (rule I6). */
  #hasReachedItself = false;
  /** Incoming connections that were refused since the last tick. */
  #refusals = 0;
  /** Resolve when connections that received a `bye` are closed. */
  readonly #leaving = new Set<Promise<void>>();
  #server: Server | undefined;
  /** When a tick has last found that this process was paused. */
  #resumedAt = Number.NEGATIVE_INFINITY;
  #stopTicks: (() => void) | undefined;
  #tickedAt = 0;
  #closing: Promise<void> | undefined;

  /** @throws TypeError if an address is invalid. */
  constructor(options: LinkOptions) {
    this.#options = options;
    this.#limits = { linkPeersMax, ...limits, ...options.limits };
    this.#listen = options.listen === undefined ? undefined : parseAddress(options.listen);
    this.#targets = dialable(options.peers);
    const { linkHandshakeMs: timeoutMs, linkHandshakesMax: pendingMax } = this.#limits;
    this.#acceptor = new Acceptor({ timeoutMs, pendingMax }, options);
    this.#tls = options.tls;
    this.#host = this.#newDriver(options);
    this.#clients = new StatusServer(this.#limits, options.status ?? (() => null));
  }

  #newDriver(options: LinkOptions): PeerLinkDeps {
    return {
      ...options,
      onBytes: options.onBytes ?? ((_from, _bytes, start) => start),
      limits: this.#limits,
      tls: () => this.#tls,
      accepted: () => this.#accepted,
      refusalFor: (other) => this.#refusalFor(other),
      holderOf: (other) => this.#holderOf(other),
      onUp: (peer, other) => {
        this.#connected.set(peer.id, peer);
        options.onUp(peer.id, other);
      },
      onDown: (id, reason) => {
        this.#connected.delete(id);
        options.onDown(id, reason);
      },
      onLeaving: (closed) => {
        this.#leaving.add(closed);
        void closed.then(() => this.#leaving.delete(closed));
      },
      onUnused: (peer) => this.#peers.delete(peer),
    };
  }

  /**
   * Listens if `options.listen` is set, and connects to the peers.
   *
   * @throws HoldfastError `IO` if the process cannot listen on the address, `CLOSED` after {@link close}.
   */
  async start(): Promise<void> {
    if (this.#closing !== undefined) throw new HoldfastError('CLOSED', 'the link is closed');
    if (this.#listen !== undefined) await this.#startServer(this.#listen);
    if (this.#closing !== undefined)
      throw new HoldfastError('CLOSED', 'the link was closed while it started');
    this.#tickedAt = performance.now();
    this.#stopTicks = everyTick(this.#limits.linkPingMs, () => this.#tick());
    this.#updatePeers();
  }

  async #startServer(address: Address): Promise<void> {
    const server = createServer({
      pauseOnConnect: true,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: this.#limits.linkPingMs,
    });
    this.#server = server;
    server.on('connection', (socket) => this.#admit(socket));
    await listen(server, address, IF_IN_USE);
  }

  /**
   * The address on which this process listens, or undefined if it accepts no connections. After {@link
   * start}, it contains the real port.
   */
  get address(): Address | undefined {
    const bound = this.#server?.address();
    const port = typeof bound === 'object' ? bound?.port : undefined;
    return this.#listen && { host: this.#listen.host, port: port ?? this.#listen.port };
  }

  /**
   * Replaces the processes to connect to. Existing connections stay, also those to peers that are no longer
   * listed or have another address.
   *
   * @throws TypeError if an address is invalid.
   */
  setPeers(peers: readonly LinkTarget[]): void {
    this.#targets = dialable(peers);
    if (this.#stopTicks !== undefined && this.#closing === undefined) this.#updatePeers();
  }

  /** Replaces the certificates for further connections. Existing connections stay. */
  setTls(tls: TlsMaterial): void {
    this.#tls = tls;
    this.#acceptor.setTls(tls);
  }

  #updatePeers(): void {
    const own = this.#hasReachedItself ? this.#options.hello() : undefined;
    const others = this.#targets.filter(({ name, address }) => name !== own?.name || address !== own.address);
    const targets = this.#options.route?.(others) ?? others;
    const assigned = assignTargets(targets, this.#peers, (name) => this.#addPeer(name));
    for (const peer of [...this.#peers.keys()]) {
      const target = assigned.get(peer);
      this.#peers.set(peer, target);
      peer.setAddress(target && parseAddressOrPath(target.address), target?.isLearned);
    }
  }

  #holderOf(hello: Hello): PeerLink | undefined {
    return [...this.#peers.keys()].find((peer) => peer.name === hello.name && peer.holds(hello));
  }

  /** Returns the link that takes an incoming connection, or undefined if the process needs a new one. */
  #linkFor(hello: Hello): PeerLink | undefined {
    const waiting = [...this.#peers].find(([peer, target]) => {
      return peer.process === undefined && target !== undefined && leadsTo(target, hello);
    });
    return this.#holderOf(hello) ?? waiting?.[0];
  }

  #addPeer(name: string): PeerLink {
    const peer = new PeerLink(name, this.#host);
    this.#peers.set(peer, undefined);
    return peer;
  }

  /** Sends a `bye` with the error to a connected process and closes its connections. */
  disconnect(id: MemberId, error: HoldfastError): void {
    this.#connected.get(id)?.disconnect(encodeRefusal(error), error);
  }

  /** Ends all connections, handshakes and attempts, except the connections to these processes. No unread frame of them arrives. */
  keepOnly(ids: readonly MemberId[], error: HoldfastError): void {
    const kept = ids.map((id) => this.#connected.get(id));
    for (const connection of this.#handshakes) connection.destroy();
    for (const peer of [...this.#peers.keys()])
      if (!kept.includes(peer)) peer.disconnect(encodeRefusal(error), error);
  }

  /**
   * Queues a frame for a peer.
   *
   * @returns false if the frame is refused, because the peer is not connected or `linkQueueBytesMax` bytes
   * are queued.
   */
  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean {
    return this.#connected.get(to)?.send(connection, frame) ?? false;
  }

  /** The bytes that wait to be sent to all peers. */
  get queuedBytes(): number {
    const peers = [...this.#connected.values()];
    return peers.reduce((sum, peer) => sum + peer.queuedBytes('control') + peer.queuedBytes('bulk'), 0);
  }

  /**
   * Sends the frames in the first `length` of `bytes` on the bulk connection, with one system call if it is free. The caller
   * may reuse `bytes` afterwards. Returns whether the system has taken all of them. No frame is refused, so if some
   * wait, the caller has to check {@link hasCapacity} before it sends more.
   */
  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean {
    return this.#connected.get(to)?.sendFrames(bytes, length) ?? false;
  }

  /** Whether {@link send} would accept a frame now. */
  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean {
    return this.#connected.get(to)?.hasCapacity(connection, bytesMax) ?? false;
  }

  /**
   * Queues a heartbeat or its reply. Replaces an unsent one of the same shard. Returns false if the peer is
   * not connected.
   */
  sendHeartbeat(shard: number, message: Heartbeat | HeartbeatReply): boolean {
    const peer = this.#connected.get(message.to);
    peer?.sendHeartbeat(shard, message);
    return peer !== undefined;
  }

  isUp(peer: MemberId): boolean {
    return this.#connected.has(peer);
  }

  /** Returns the IP address at the other end of the connection to a peer. Undefined for the socket of a directory. */
  hostOf(peer: MemberId): string | undefined {
    return this.#connected.get(peer)?.remoteHost;
  }

  /** Returns why the last connection failed, for each name that is connected or in `peers`. Of namesakes, the one in `peers` counts. */
  lastErrors(): Map<string, HoldfastError | undefined> {
    const configured = [...this.#peers].filter(([, target]) => !target?.isLearned);
    const dialedLast = configured.sort(([, a], [, b]) => Number(a !== undefined) - Number(b !== undefined));
    return new Map(dialedLast.map(([peer]) => [peer.name, peer.lastError]));
  }

  /**
   * Sends a `bye` on each connection and closes everything. When it resolves, no sockets or timers remain.
   * Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#stopTicks?.();
    const server = this.#server;
    const serverClosed = new Promise<void>((resolve) => {
      if (server?.listening) server.close(() => resolve());
      else resolve();
    });
    this.#acceptor.close();
    for (const connection of this.#handshakes) connection.destroy();
    const bye = encodeJson(FrameKind.bye, { code: 'CLOSING', message: 'the process is closing' });
    for (const peer of this.#peers.keys()) {
      peer.setAddress(undefined);
      peer.disconnect(bye, undefined);
    }
    await Promise.all([this.#clients.close(bye), ...this.#leaving]);
    await serverClosed;
  }

  #admit(socket: Socket): void {
    if (this.#closing !== undefined) {
      socket.destroy();
      return;
    }
    const label = formatAddress({ host: socket.remoteAddress ?? 'unknown', port: socket.remotePort ?? 0 });
    this.#acceptor.accept(socket, this.#admission(label, { secret: this.#options.secret, tls: this.#tls }));
  }

  /**
   * Takes a connection of a Unix domain socket with `pauseOnConnect`. The permissions of that socket are the credential, so
   * the other process needs neither the secret nor a certificate. A named pipe has no such permissions, and is encrypted
   * with `localSecret`.
   */
  admitLocal(socket: Socket): void {
    const secret = pipeKeysOf(this.#options.localSecret?.());
    const admission = this.#admission('a local process', { secret });
    if (this.#closing !== undefined) socket.destroy();
    else if (secret === undefined) admission.admit(socket);
    else this.#acceptor.acceptPipe(socket, secret, admission);
  }

  #admission(label: string, credentials: PeerCredentials): Admission {
    const number = ++this.#accepted;
    return {
      admit: (socket) => this.#performHandshake(socket, credentials, label, number),
      refuse: (error) => {
        this.#reportRefusal(undefined, new HoldfastError(error.code, `${label}: ${error.message}`));
        return encodeRefusal(error);
      },
    };
  }

  #performHandshake(socket: Socket, credentials: PeerCredentials, label: string, number: number): void {
    this.#dropOldestHandshake();
    const pending: Connection = performHandshake(socket, {
      credentials,
      hello: this.#options.hello(),
      dial: undefined,
      label,
      timeoutMs: this.#limits.linkHandshakeMs,
      leaveMs: this.#limits.linkCloseMs,
      accept: (connectionKind, hello) => this.#accept(connectionKind, hello, number),
      onReady: (connection, connectionKind, hello) => {
        this.#handshakes.delete(connection);
        if (connectionKind === 'probe')
          this.#host.onLeaving(connection.closeWith(PROBED, this.#limits.linkCloseMs));
        else if (connectionKind === 'client') this.#clients.add(connection);
        else
          (this.#linkFor(hello) ?? this.#addPeer(hello.name)).addConnection(
            connectionKind,
            connection,
            hello,
          );
      },
      onLeaving: this.#host.onLeaving,
      onFailed: (error, claimed) => {
        this.#handshakes.delete(pending);
        if (error.code === REPLACED || this.#closing !== undefined) return;
        const name = claimed?.incarnation === zeroId ? undefined : claimed?.name;
        if (error.code !== 'IO') this.#reportRefusal(name, error);
        else if (name !== undefined)
          this.#options.debug?.(`cannot accept a connection from ${name}: ${error.message}`);
      },
    });
    this.#handshakes.add(pending);
  }

  /** Any process that reaches the port can cause refusals. They must not fill the application's memory or its log. */
  #reportRefusal(name: string | undefined, error: HoldfastError): void {
    if (++this.#refusals <= this.#limits.linkRefusalsMax) this.#options.onRefused(name, error);
  }

  /** Peers complete the handshake quickly, so the oldest incomplete connection is dropped. */
  #dropOldestHandshake(): void {
    const [oldest] = this.#handshakes;
    if (this.#handshakes.size >= this.#limits.linkHandshakesMax) oldest?.destroy();
  }

  #accept(connectionKind: ConnectionKind, hello: Hello, number: number): HoldfastError | undefined {
    if (connectionKind === 'probe') return undefined;
    if (connectionKind === 'client') {
      return this.#clients.full ? new HoldfastError('BUSY', 'too many status clients') : undefined;
    }
    const refusal = this.#refusalFor(hello);
    if (refusal !== undefined) return refusal;
    const peer = this.#linkFor(hello);
    if (peer === undefined && this.#peers.size >= this.#limits.linkPeersMax)
      return new HoldfastError('BUSY', `at most ${this.#limits.linkPeersMax} processes can connect`);
    return (peer ?? new PeerLink(hello.name, this.#host)).refusalFor(connectionKind, hello, number);
  }

  /** Returns why a process is refused, whether it has connected or was dialed. */
  #refusalFor(hello: Hello): HoldfastError | undefined {
    const own = this.#options.hello();
    if (hello.runId === own.runId) {
      this.#hasReachedItself = true;
      return new HoldfastError('IO', REACHED_ITSELF);
    }
    const refusal = this.#options.checkPeer(hello);
    if (refusal !== undefined)
      return new (refusal.isMutual ? MutualRefusal : HoldfastError)(refusal.code, refusal.message);
    // `checkPeer` knows only the processes that are up. Two links with one id would overwrite each other in `#connected`.
    const twin = [...this.#peers.keys()].find(({ name, process }) => {
      return name !== hello.name && process?.incarnation === hello.incarnation;
    });
    return twin && new HoldfastError('IO', `${twin.name} is connected with the same id`);
  }

  #tick(): void {
    const now = performance.now();
    const { linkPingMs } = this.#limits;
    if (now - this.#tickedAt > 2 * linkPingMs) this.#resumedAt = now;
    // The next tick can follow a late one immediately. Peers that were paused too must first get time to send a ping.
    const late = now - this.#resumedAt < linkPingMs;
    this.#tickedAt = now;
    this.#refusals = 0;
    for (const peer of this.#peers.keys()) peer.tick(late);
    // A process that was dialed in vain may have connected through another link meanwhile.
    this.#updatePeers();
    this.#clients.tick(late);
  }
}

/** Returns the targets that accept connections. Throws a `TypeError` for an invalid address. */
function dialable(targets: readonly LinkTarget[]): LinkTarget[] {
  const listening = targets.filter(({ address }) => address !== '');
  for (const { address } of listening) parseAddress(address);
  return listening;
}
