import { HoldfastError, protocolError } from '../errors.js';
import { limits } from '../limits.js';
import { ByteWriter } from '../log/byte-cursor.js';
import { clearInterval, setInterval } from '../timers.js';
import { formatAddress, parseAddress } from './address.js';
import { encodeFrame, type Frame, FrameKind, noShard } from './codec/frame.js';
import { decodeBye, decodeJson, encodeJson } from './codec/json-body.js';
import {
  decodeRestoreReply,
  encodeRestoreBatch,
  type RestoreKey,
  type RestoreReply,
} from './codec/restore-codec.js';
import type { Connection } from './connection.js';
import { clientHello, type Hello } from './handshake.js';
import { performHandshake, type SocketHandshakeOptions, withPortHint } from './socket-handshake.js';
import { connectTo, type PeerCredentials } from './tls.js';

/** Receives a backup. */
export interface BackupSink {
  /** The part of the snapshot that the peer has created, from 0 to 1. */
  progress(part: number): void;
  /** The snapshot is complete. Its bytes follow. */
  ready(size: BackupSize): void;
  /** Writes the next bytes. The peer sends only a few chunks before this promise resolves. */
  write(chunk: Buffer): Promise<void>;
}

/** What a client asks of a backup. */
export interface BackupRequest {
  /** RDB version. Default: that of the store. */
  readonly version?: number | undefined;
  /** Whether the peer saves what it has, without asking a majority whether that is current. */
  readonly stale?: boolean | undefined;
}

/** The size of a backup, and the age of its data. */
export interface BackupSize {
  readonly keys: number;
  readonly bytes: number;
  readonly stalenessMs: number;
}

/** A connection for restoring keys or for one backup. */
export interface DataClient {
  /** The identity of the peer. */
  readonly hello: Hello;
  readonly closed: boolean;
  /**
   * Restores keys. Waits while too many bytes have no reply. If the connection ends, the `mayTakeEffect` of
   * the error is true if the keys were sent.
   */
  restore(keys: readonly RestoreKey[], replace: boolean): Promise<RestoreReply>;
  /**
   * Requests a backup. Can be called once. Rejects with the error of the peer, or with `IO` if the connection
   * ends.
   */
  backup(request: BackupRequest, sink: BackupSink): Promise<BackupSize>;
  /** Closes the connection and rejects all pending calls. Idempotent. */
  close(): Promise<void>;
}

/**
 * Connects to a peer in order to restore or back up. The signal only cancels connecting.
 *
 * @throws TypeError if `address` is invalid. Rejects with `IO` if the peer is unreachable, with `FOREIGN` if
 * the secrets differ, and with `BUSY` if the peer has too many such clients.
 */
export function connectDataClient(
  address: string,
  { secret, tls }: PeerCredentials = {},
  timeoutMs: number = limits.linkHandshakeMs,
  signal?: AbortSignal,
): Promise<DataClient> {
  const { host, port } = parseAddress(address);
  const label = formatAddress({ host, port });
  const socket = connectTo({ host, port }, tls);
  return new Promise((resolve, reject) => {
    const hello = clientHello('data client');
    const options: SocketHandshakeOptions = {
      secret,
      hello,
      dial: 'data',
      label,
      timeoutMs,
      signal,
      leaveMs: limits.linkCloseMs,
      accept: () => undefined,
      onReady: (connection, _role, peer) => resolve(new Client(connection, peer, label)),
      onFailed: (error, claimed) => reject(withPortHint(error, claimed)),
    };
    performHandshake(socket, options);
  });
}

interface PendingBatch {
  readonly frame: Buffer;
  readonly resolve: (reply: RestoreReply) => void;
  readonly reject: (error: HoldfastError) => void;
}

class Client implements DataClient {
  readonly hello: Hello;
  readonly #connection: Connection;
  readonly #label: string;
  readonly #pinger: NodeJS.Timeout;
  readonly #sent = new Map<number, PendingBatch>();
  readonly #queued = new Map<number, PendingBatch>();
  #sentBytes = 0;
  #lastNumber = 0;
  #backup: IncomingBackup | undefined;

  constructor(connection: Connection, hello: Hello, label: string) {
    this.hello = hello;
    this.#connection = connection;
    this.#label = `peer ${hello.name} at ${label}`;
    this.#pinger = setInterval(() => this.#tick(), limits.linkPingMs);
    const owner = {
      frame: (frame: Frame) => this.#receive(frame),
      closed: (error: HoldfastError | undefined) => this.#onClosed(error),
      drained: () => {},
    };
    connection.setOwner(owner, this.#label, limits.frameBytesMax);
  }

  get closed(): boolean {
    return this.#connection.closed;
  }

  restore(keys: readonly RestoreKey[], replace: boolean): Promise<RestoreReply> {
    if (this.closed) return Promise.reject(this.#closedError());
    this.#lastNumber = (this.#lastNumber + 1) % 2 ** 32;
    const number = this.#lastNumber;
    const frame = encodeRestoreBatch({ number, replace, keys });
    return new Promise((resolve, reject) => {
      this.#queued.set(number, { frame, resolve, reject });
      this.#sendMore();
    });
  }

  backup(request: BackupRequest, sink: BackupSink): Promise<BackupSize> {
    if (this.closed) return Promise.reject(this.#closedError());
    const backup = new IncomingBackup(sink, (chunks) => {
      const credit = new ByteWriter(4).u32(chunks).finish();
      this.#connection.send(encodeFrame(FrameKind.backupCredit, noShard, credit));
    });
    this.#backup = backup;
    this.#connection.send(encodeJson(FrameKind.backup, request));
    return backup.finished;
  }

  async close(): Promise<void> {
    const bye = encodeJson(FrameKind.bye, { code: 'CLOSING', message: 'done' });
    const leaving = this.#connection.closeWith(bye, limits.linkCloseMs);
    this.#onClosed(undefined);
    await leaving;
  }

  #sendMore(): void {
    for (const [number, batch] of this.#queued) {
      const beyond = this.#sentBytes > 0 && this.#sentBytes + batch.frame.length > limits.dataWindowBytesMax;
      if (beyond || this.#sent.size >= limits.dataBatchesMax) return;
      this.#queued.delete(number);
      this.#sent.set(number, batch);
      this.#sentBytes += batch.frame.length;
      this.#connection.send(batch.frame);
    }
  }

  #receive(frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.restored:
        this.#onReply(decodeRestoreReply(frame.body));
        break;
      case FrameKind.backupNotice:
        this.#backup?.notice(decodeJson(frame.body));
        break;
      case FrameKind.backupChunk:
        this.#backup?.chunk(frame.body);
        break;
      case FrameKind.bye: {
        const { code, message } = decodeBye(frame.body);
        this.#connection.destroy(new HoldfastError('IO', `${this.#label} closes: ${code}: ${message}`));
      }
    }
  }

  #onReply(reply: RestoreReply): void {
    const batch = this.#sent.get(reply.number);
    if (batch === undefined)
      throw protocolError(`a reply to restore batch ${reply.number}, which was not sent`);
    this.#sent.delete(reply.number);
    this.#sentBytes -= batch.frame.length;
    batch.resolve(reply);
    this.#sendMore();
  }

  #tick(): void {
    this.#connection.pingIfIdle(limits.linkPingMs / 2);
    if (this.#connection.silentMs < limits.linkSilenceMs) return;
    const text = `${this.#label}: silent for ${limits.linkSilenceMs} ms`;
    this.#connection.destroy(new HoldfastError('IO', text));
  }

  #closedError(error?: HoldfastError, mayTakeEffect = false): HoldfastError {
    const { code, message } = error ?? { code: 'IO', message: `${this.#label}: the connection is closed` };
    return new HoldfastError(code, message, { mayTakeEffect });
  }

  #onClosed(error: HoldfastError | undefined): void {
    clearInterval(this.#pinger);
    for (const batch of this.#sent.values()) batch.reject(this.#closedError(error, true));
    for (const batch of this.#queued.values()) batch.reject(this.#closedError(error));
    this.#sent.clear();
    this.#queued.clear();
    this.#backup?.fail(this.#closedError(error));
  }
}

/** A backup that is being received. */
class IncomingBackup {
  readonly finished: Promise<BackupSize>;
  readonly #sink: BackupSink;
  readonly #credit: (chunks: number) => void;
  #resolve: (size: BackupSize) => void = () => {};
  #reject: (error: unknown) => void = () => {};
  #size: BackupSize | undefined;
  #received = 0;
  /** Resolves when all received chunks are written. Chunks are written in order. */
  #written: Promise<void> = Promise.resolve();
  #over = false;

  constructor(sink: BackupSink, credit: (chunks: number) => void) {
    this.#sink = sink;
    this.#credit = credit;
    this.finished = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  notice(value: unknown): void {
    const { progress, ready, failed } = (value ?? {}) as Record<string, unknown>;
    if (typeof progress === 'number') this.#sink.progress(progress);
    else if (ready !== undefined) this.#begin(ready);
    else if (failed !== undefined) this.fail(failureOf(failed));
  }

  chunk(bytes: Buffer): void {
    const size = this.#size;
    if (size === undefined) throw protocolError('a backup chunk arrived before the size');
    this.#received += bytes.length;
    if (this.#received > size.bytes) throw protocolError('a backup is larger than announced');
    this.#written = this.#written.then(async () => {
      if (this.#over) return;
      await this.#sink.write(bytes);
      this.#credit(1);
    });
    this.#written.catch((error) => this.fail(error));
    this.#finishIfComplete(size);
  }

  fail(error: unknown): void {
    this.#over = true;
    this.#reject(error);
  }

  #begin(ready: unknown): void {
    const { keys, bytes, stalenessMs = 0 } = ready as Record<string, unknown>;
    if (typeof keys !== 'number' || typeof bytes !== 'number') throw protocolError('a backup without a size');
    this.#size = { keys, bytes, stalenessMs: Number(stalenessMs) };
    this.#sink.ready(this.#size);
    this.#finishIfComplete(this.#size);
  }

  #finishIfComplete(size: BackupSize): void {
    if (this.#received < size.bytes) return;
    this.#written.then(
      () => this.#resolve(size),
      () => {},
    );
  }
}

function failureOf(failed: unknown): HoldfastError {
  const { code, message } = (failed ?? {}) as Record<string, unknown>;
  return new HoldfastError(String(code), String(message));
}
