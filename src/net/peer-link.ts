import { HoldfastError, protocolError } from '../base/errors.ts';
import { clearTimeout, setTimeout } from '../base/timers.ts';
import { isSocketPath } from '../platform/local-sockets.ts';
import { memberIdOf } from '../raft/configuration.ts';
import type { Heartbeat, HeartbeatReply, MemberId } from '../raft/types.ts';
import type { Address } from './address.ts';
import { type Frame, FrameKind, splitFrames } from './codec/frame.ts';
import { decodeBye } from './codec/json-body.ts';
import type { Connection } from './connection.ts';
import { Dialer, REPLACED } from './dialer.ts';
import type { ConnectionKind, Hello } from './handshake.ts';
import { HeartbeatCollector } from './heartbeat-collector.ts';
import type { LinkLimits } from './limits.ts';
import type { LinkOptions } from './link.ts';
import { PathProbe } from './path-probe.ts';
import { RoundRobinQueue } from './round-robin-queue.ts';
import type { TlsMaterial } from './tls.ts';

/** The two kinds of connection to a peer. */
export type PeerConnection = Extract<ConnectionKind, 'control' | 'bulk'>;

/** What a {@link PeerLink} needs from its {@link Link}. */
export interface PeerLinkDeps
  extends Pick<
    LinkOptions,
    | 'secret'
    | 'localSecret'
    | 'isDiscovered'
    | 'refusesForwarding'
    | 'random'
    | 'hello'
    | 'onFrame'
    | 'onRefused'
    | 'debug'
  > {
  readonly limits: LinkLimits;
  readonly tls: () => TlsMaterial | undefined;
  /** The number of connections that this process has accepted. */
  readonly accepted: () => number;
  /** Returns why a process is refused, or undefined if it is accepted. */
  readonly refusalFor: (hello: Hello) => HoldfastError | undefined;
  /** Returns the link that {@link PeerLink.holds} this process. */
  readonly holderOf: (hello: Hello) => PeerLink | undefined;
  readonly onBytes: (from: MemberId, bytes: Buffer, start: number, end: number) => number;
  readonly onUp: (peer: PeerLink, hello: Hello) => void;
  readonly onDown: (peer: MemberId, reason: HoldfastError | undefined) => void;
  /** A connection is closing. The promise resolves when it is closed. */
  readonly onLeaving: (closed: Promise<void>) => void;
  /** The peer is not connected, and this process does not connect to it. */
  readonly onUnused: (peer: PeerLink) => void;
}

/**
 * The two connections to one process. If the link has an address to dial, it outlives the process and connects
 * to the next one there. The peer is up when both handshakes are complete. When
 * one connection ends, the other one is closed as well.
 */
export class PeerLink {
  readonly name: string;
  /** Why the last connection or attempt failed. */
  lastError: HoldfastError | undefined;
  readonly #deps: PeerLinkDeps;
  readonly #dialer: Dialer;
  readonly #heartbeats = new HeartbeatCollector();
  #control: Connection | undefined;
  #bulk: Connection | undefined;
  /** The identity of the process that is connected, or was connected last. */
  #hello: Hello | undefined;
  #id: MemberId = 0;
  /** The number of accepted connections when `#control` was established. */
  #accepted = 0;
  /** Frames for `bulk` that are not written to its socket yet. */
  readonly #waiting = new RoundRobinQueue();
  readonly #probe = new PathProbe();
  /** Expires when heartbeats and their replies have stopped. */
  #stallTimer: NodeJS.Timeout | undefined;
  #up = false;
  /** Frames received on `control` before `bulk` was established. */
  #earlyFrames: Frame[] = [];

  constructor(name: string, deps: PeerLinkDeps) {
    this.name = name;
    this.#deps = deps;
    this.#dialer = new Dialer(name, deps, {
      isTaken: (claimed) => (deps.holderOf(claimed) ?? this) !== this,
      refusalFor: (connectionKind, hello) => this.#refusalForDialed(connectionKind, hello),
      onReady: (connectionKind, connection, hello) => this.addConnection(connectionKind, connection, hello),
      onFailed: (error) => this.#fail(error),
    });
  }

  /** The id of the connected process. */
  get id(): MemberId {
    return this.#id;
  }

  /** The identity of the process that has at least its control connection. */
  get process(): Hello | undefined {
    return this.#control && this.#hello;
  }

  /** See `Link.hostOf`. */
  get remoteHost(): string | undefined {
    return this.#control?.remoteHost;
  }

  /** Whether this link is connected to the process, or has dialed it and waits for its proof. */
  holds({ incarnation }: Hello): boolean {
    return (this.process?.incarnation ?? this.#dialer.provedTo) === incarnation;
  }

  /** The bytes that wait in this process for one of the connections. */
  queuedBytes(connectionKind: PeerConnection): number {
    if (connectionKind === 'control') return this.#control?.queuedBytes ?? 0;
    return (this.#bulk?.queuedBytes ?? 0) + this.#waiting.bytes;
  }

  /**
   * Returns whether fewer than `bytesMax` bytes are queued. The size of the next frame does not count.
   * Otherwise a long frame might wait forever while short frames are accepted.
   */
  hasCapacity(connectionKind: PeerConnection, bytesMax = this.#deps.limits.linkQueueBytesMax): boolean {
    return this.queuedBytes(connectionKind) < bytesMax;
  }

  /** Queues a frame. Returns false if it is refused. */
  send(connectionKind: PeerConnection, frame: Uint8Array): boolean {
    if (!this.hasCapacity(connectionKind)) return false;
    if (connectionKind === 'control') this.#control?.send(frame);
    else if (this.#waiting.bytes === 0 && this.#isBulkFree) this.#bulk?.send(frame, this.#sendBulk);
    else {
      this.#waiting.add(frame);
      this.#sendBulk();
    }
    return true;
  }

  /** See `Link.sendFrames`. If the connection is busy, the frames are queued one by one, so that the shards take turns. */
  sendFrames(bytes: Buffer, length: number): boolean {
    if (this.#waiting.bytes === 0 && this.#isBulkFree && length <= this.#deps.limits.linkTurnBytes)
      return this.#bulk?.sendNow(bytes, length, this.#sendBulk) ?? false;
    for (const frame of splitFrames(Buffer.from(bytes.subarray(0, length)))) this.#waiting.add(frame);
    this.#sendBulk();
    return false;
  }

  /** The socket receives few bytes at a time, because they cannot be reordered any more. */
  get #isBulkFree(): boolean {
    return this.#bulk?.closed === false && this.#bulk.queuedBytes < this.#deps.limits.linkTurnBytes;
  }

  readonly #sendBulk = (): void => {
    while (this.#waiting.bytes > 0 && this.#isBulkFree) {
      const next = this.#waiting.take();
      if (next === undefined) return;
      this.#bulk?.send(next, this.#sendBulk);
    }
  };

  sendHeartbeat(shard: number, message: Heartbeat | HeartbeatReply): void {
    this.#heartbeats.add(shard, message);
    // Without a path to probe, the timer would only wake the thread after each heartbeat of a resting leader (rule E16).
    const { address } = this.#dialer;
    if (address === undefined || isSocketPath(address.host)) return;
    const { linkStallMs } = this.#deps.limits;
    this.#stallTimer =
      this.#stallTimer?.refresh() ?? setTimeout(() => this.#checkPath(linkStallMs / 2), linkStallMs);
    this.#checkPath(linkStallMs);
  }

  /** G8: if the peer has been silent for `silentMs` because the network is cut, reconnects as soon as it is back. */
  #checkPath(silentMs: number): void {
    const control = this.#control;
    const { address } = this.#dialer;
    if (control === undefined || address === undefined || this.#probe.isRunning) return;
    if (control.silentMs < silentMs) return;
    const startedAtBytes = control.bytesReceived;
    // One connection can recover long before the other one, so one more attempt follows.
    let attemptsLeft = 1;
    const isNeeded = () => control.bytesReceived === startedAtBytes || attemptsLeft-- > 0;
    this.#probe.start(address, isNeeded, (wasCut) => {
      if (wasCut) control.destroy(new HoldfastError('IO', `${this.#label}: the network is partitioned`));
    });
  }

  /**
   * Changes where the peer listens. Connects to it at once, unless it is connected. Undefined: this process
   * no longer connects to the peer, but an existing connection stays.
   */
  setAddress(address: Address | undefined, isLearned = false): void {
    this.#dialer.isLearned = isLearned;
    const { address: last } = this.#dialer;
    if (last?.host === address?.host && last?.port === address?.port) return;
    this.#dialer.address = address;
    if (this.#control !== undefined) return;
    this.#dialer.stop();
    if (address === undefined) this.#deps.onUnused(this);
    else this.#dialer.dial();
  }

  /**
   * Returns why an incoming connection is refused, or undefined if it is accepted. `number` is its position
   * among all accepted connections. `IO` is not reported: the other side connects again if it still has to.
   */
  refusalFor(connectionKind: PeerConnection, hello: Hello, number: number): HoldfastError | undefined {
    const current = this.process;
    const isOlder = current !== undefined && number <= this.#accepted;
    if (connectionKind === 'bulk') {
      const fits = current?.runId === hello.runId && this.#bulk === undefined && !isOlder;
      return fits ? undefined : new HoldfastError('IO', 'the control connection was closed');
    }
    const isDecided = current === undefined && this.holds(hello) && decides(this.#deps.hello(), hello);
    return isOlder || isDecided ? new HoldfastError('IO', 'another connection was faster') : undefined;
  }

  #refusalForDialed(connectionKind: PeerConnection, hello: Hello): HoldfastError | undefined {
    if (connectionKind === 'bulk' && hello.runId !== this.#hello?.runId)
      return new HoldfastError('IO', 'the control connection leads to another process');
    return this.#deps.refusalFor(hello);
  }

  /** Adds a connection after its handshake. A control connection replaces the current connections. */
  addConnection(connectionKind: PeerConnection, connection: Connection, hello: Hello): void {
    connection.setOwner(this.#owner(connection), this.#label, this.#deps.limits.frameBytesMax);
    if (connectionKind === 'control') {
      this.#drop(undefined, connection);
      this.#accepted = this.#deps.accepted();
      this.#hello = hello;
      this.#id = memberIdOf(hello.incarnation);
    } else {
      this.#bulk = connection;
      this.#setUp(hello);
    }
  }

  #owner(connection: Connection): Parameters<Connection['setOwner']>[0] {
    return {
      frame: (frame) => this.#receive(frame),
      take: (bytes, start, end) =>
        this.#up && connection === this.#bulk ? this.#deps.onBytes(this.#id, bytes, start, end) : start,
      closed: (error) => {
        if (connection === this.#control || connection === this.#bulk) this.#fail(error);
      },
    };
  }

  #setUp(hello: Hello): void {
    this.#up = true;
    this.#dialer.reset();
    this.#heartbeats.attach(this.#control);
    this.#deps.onUp(this, hello);
    const early = this.#earlyFrames;
    this.#earlyFrames = [];
    for (const frame of early) if (this.#up) this.#deps.onFrame(this.id, frame);
  }

  #receive(frame: Frame): void {
    if (frame.kind === FrameKind.hello || frame.kind === FrameKind.auth)
      throw protocolError('a second handshake');
    if (frame.kind === FrameKind.bye) {
      const { code, message } = decodeBye(frame.body);
      this.#fail(
        code === 'CLOSING' ? undefined : new HoldfastError(code, `${this.#label} refuses: ${message}`),
      );
    } else if (this.#up) {
      this.#deps.onFrame(this.id, frame);
    } else if (this.#earlyFrames.length < this.#deps.limits.linkEarlyFramesMax) {
      this.#earlyFrames.push(frame);
    }
  }

  /** A connection or an attempt has ended. */
  #fail(error: HoldfastError | undefined): void {
    if (error !== undefined && error.code !== 'IO' && error.code !== REPLACED)
      this.#deps.onRefused(this.name, error);
    else if (error !== undefined && !this.#up)
      this.#deps.debug?.(`cannot connect to ${this.name}: ${error.message}`);
    this.lastError = error ?? this.lastError;
    this.#drop(error);
    this.#retry(error);
  }

  #retry(reason: HoldfastError | undefined): void {
    if (this.#dialer.address === undefined) this.#deps.onUnused(this);
    else this.#dialer.retry(reason);
  }

  /**
   * Closes both connections and cancels an attempt. `control` replaces the control connection. Informs the
   * owning {@link Link} if the peer was connected.
   */
  #drop(reason: HoldfastError | undefined, control?: Connection): void {
    const connections = this.#connections();
    this.#control = control;
    this.#bulk = undefined;
    this.#dialer.stop();
    this.#probe.stop();
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
    this.#earlyFrames = [];
    this.#waiting.clear();
    this.#heartbeats.attach(undefined);
    for (const connection of connections) connection.destroy();
    if (!this.#up) return;
    this.#up = false;
    this.#deps.onDown(this.id, reason);
  }

  #connections(): Connection[] {
    return [this.#control, this.#bulk].filter((connection) => connection !== undefined);
  }

  /** Called every `linkPingMs`. `late`: this process was stopped meanwhile, so silence proves nothing. */
  tick(late: boolean): void {
    const { linkPingMs, linkSilenceMs } = this.#deps.limits;
    if (!late) this.#checkPath(1.5 * linkPingMs);
    for (const connection of this.#connections()) {
      connection.pingIfIdle(linkPingMs / 2);
      if (late || connection.silentMs < linkSilenceMs) continue;
      connection.destroy(new HoldfastError('IO', `${this.#label}: silent for ${linkSilenceMs} ms`));
    }
  }

  /**
   * Sends a `bye` and closes both connections. `reason` is reported to the owning {@link Link} and determines the next
   * attempt.
   */
  disconnect(bye: Uint8Array, reason: HoldfastError | undefined): void {
    for (const connection of this.#connections())
      this.#deps.onLeaving(connection.closeWith(bye, this.#deps.limits.linkCloseMs));
    this.#drop(reason);
    this.#retry(reason);
  }

  get #label(): string {
    return `peer ${this.name}`;
  }
}

/** Whether `own` chooses the connections if both processes dial at the same time. Exactly one of the two does. */
function decides(own: Hello, other: Hello): boolean {
  return own.name === other.name ? own.incarnation < other.incarnation : own.name < other.name;
}
