import { backoffMs } from '../base/backoff.ts';
import { HoldfastError } from '../base/errors.ts';
import { clearTimeout, setTimeout } from '../base/timers.ts';
import { isSocketPath } from '../platform/local-sockets.ts';
import { type Address, formatAddress } from './address.ts';
import type { Connection } from './connection.ts';
import { refuseForwarding } from './forwarding.ts';
import type { Hello } from './handshake.ts';
import { hostLookup } from './host-lookup.ts';
import { PathProbe } from './path-probe.ts';
import type { PeerConnection, PeerLinkDeps } from './peer-link.ts';
import { pipeKeysOf } from './secret-keys.ts';
import { performHandshake } from './socket-handshake.ts';
import { withKeepAlive } from './socket-io.ts';
import { connectToPeer, fallbackAfter, type PeerCredentials } from './tls.ts';

/**
 * The code with which a dialer refuses a process that has taken over the address of a discovered peer. That is the normal
 * result of a restart, so neither side reports it. Unlike `IO`, it causes no quick retry, which would meet the same process.
 */
export const REPLACED = 'REPLACED';

export const REACHED_ITSELF = 'the address leads to this process itself';

/** Receives the results of a {@link Dialer}. */
export interface DialerOwner {
  /** Whether another {@link PeerLink} is connected to this process, or about to be. */
  isTaken(claimed: Hello): boolean;
  /** Returns why a process that knows the secret is refused, or undefined if it is accepted. */
  refusalFor(connectionKind: PeerConnection, hello: Hello): HoldfastError | undefined;
  /** The handshake succeeded. The callback must set another owner of the connection at once. */
  onReady(connectionKind: PeerConnection, connection: Connection, hello: Hello): void;
  onFailed(error: HoldfastError): void;
}

/**
 * Opens the two connections to a peer, first `control`, then `bulk`. A host name is looked up for each pair.
 */
export class Dialer {
  /** Where the peer listens. Undefined: {@link dial} and {@link retry} do nothing. */
  address: Address | undefined;
  /** See `LinkTarget.isLearned`. */
  isLearned = false;
  readonly #name: string;
  readonly #host: PeerLinkDeps;
  readonly #owner: DialerOwner;
  readonly #probe = new PathProbe();
  readonly #lookup = hostLookup();
  #attempt: Connection | undefined;
  #provedTo: string | undefined;
  #retry: NodeJS.Timeout | undefined;
  #failures = 0;

  /** @param name - The name of the peer. A process with another name is refused, unless it runs on a copy of our directory. */
  constructor(name: string, host: PeerLinkDeps, owner: DialerOwner) {
    this.#name = name;
    this.#host = host;
    this.#owner = owner;
  }

  /** The incarnation of the process that was reached, if only its proof is missing. */
  get provedTo(): string | undefined {
    return this.#attempt && this.#provedTo;
  }

  /** Connects now, unless an attempt is in progress. */
  dial(): void {
    if (this.address === undefined || this.#attempt !== undefined) return;
    const credentials = isSocketPath(this.address.host)
      ? { secret: pipeKeysOf(this.#host.localSecret?.()) }
      : { secret: this.#host.secret, tls: this.#host.tls() };
    this.#connect('control', this.address, credentials);
  }

  /** Connects after a delay, which depends on why the last connection or attempt ended. */
  retry(reason: HoldfastError | undefined): void {
    if (this.address === undefined) return;
    const isQuick = reason === undefined || reason.code === 'IO';
    clearTimeout(this.#retry);
    const delayMs = isQuick ? this.#backoffMs() : this.#host.limits.linkRefusedRetryMs;
    this.#retry = setTimeout(() => this.dial(), delayMs);
  }

  /** The peer is connected, so the next delay is short again. */
  reset(): void {
    this.#failures = 0;
  }

  /** Cancels the attempt or the delay without informing the owner. */
  stop(): void {
    this.#probe.stop();
    clearTimeout(this.#retry);
    const attempt = this.#attempt;
    this.#attempt = undefined;
    attempt?.destroy();
  }

  #connect(connectionKind: PeerConnection, address: Address, credentials: PeerCredentials): void {
    const { limits } = this.#host;
    // See `Link.admitLocal`.
    const path = isSocketPath(address.host) ? address.host : undefined;
    const socket = connectToPeer(path === undefined ? address : { path }, credentials, this.#lookup);
    if (path === undefined) withKeepAlive(socket, limits.linkPingMs);
    const label = `peer ${this.#name} at ${path ?? formatAddress(address)}`;
    const reached = () => ({ ...address, host: socket.remoteAddress ?? address.host });
    const hello = this.#host.hello();
    const attempt: Connection = performHandshake(socket, {
      credentials,
      checkForwarding: path === undefined && this.#host.refusesForwarding ? refuseForwarding : undefined,
      hello,
      dial: connectionKind,
      label,
      timeoutMs: limits.linkHandshakeMs,
      leaveMs: limits.linkCloseMs,
      onHello: (claimed) => this.#receiveHello(hello, claimed, label),
      accept: (_connectionKind, other) => this.#owner.refusalFor(connectionKind, other),
      onReady: (connection, _connectionKind, other) => {
        this.#attempt = undefined;
        this.#owner.onReady(connectionKind, connection, other);
        if (connectionKind === 'control') this.#connect('bulk', reached(), credentials);
      },
      onLeaving: this.#host.onLeaving,
      onFailed: (error) => {
        if (this.#attempt !== attempt) return;
        this.#attempt = undefined;
        const fallback = fallbackAfter(error, credentials);
        if (fallback === undefined) this.#owner.onFailed(error);
        else this.#connect(connectionKind, address, fallback);
      },
    });
    this.#attempt = attempt;
    this.#provedTo = undefined;
    const isWaiting = () => socket.connecting;
    this.#probe.start(address, isWaiting, () => {
      if (!isWaiting()) return;
      this.reset();
      attempt.destroy(new HoldfastError('IO', `${label}: the network is partitioned`));
    });
  }

  /** Returns why the dialed process is refused before this side sends `auth`. */
  #receiveHello(own: Hello, claimed: Hello, label: string): HoldfastError | undefined {
    if (claimed.name !== this.#name && this.isLearned)
      return new HoldfastError(REPLACED, `expected ${label}`);
    if (claimed.name !== this.#name) {
      // The address of another peer leads back here. `Link` must not take that for the result of dialing its own address,
      // or a stranger who reflects connections could end the search for a copy of our directory.
      if (claimed.runId === own.runId) return new HoldfastError('IO', REACHED_ITSELF);
      // A copy of our own directory must complete the handshake under any name, so that one of us stops (rule I6).
      if (claimed.incarnation !== own.incarnation)
        return new HoldfastError(this.#host.isDiscovered ? REPLACED : 'FOREIGN', `expected ${label}`);
    }
    // After `auth`, the other side would replace its working connections by this one.
    if (this.#owner.isTaken(claimed)) return new HoldfastError('IO', 'it is already connected');
    this.#provedTo = claimed.incarnation;
    return undefined;
  }

  #backoffMs(): number {
    const { linkRetryMsMin, linkRetryMsMax } = this.#host.limits;
    const most = backoffMs(this.#failures, { minMs: linkRetryMsMin, maxMs: linkRetryMsMax });
    this.#failures = Math.min(this.#failures + 1, 16);
    return most * (0.5 + this.#host.random() / 2);
  }
}
