import { protocolError } from '../errors.js';
import { encodeFrame, type Frame, FrameKind, noShard } from './codec/frame.js';
import { encodeJson } from './codec/json-body.js';
import { restoreBatchNumber } from './codec/restore-codec.js';
import type { Connection } from './connection.js';
import type { LinkLimits } from './limits.js';

/** The id of a connected client that restores or backs up. */
export type DataClientId = number;

/** Handles the requests of these clients. */
export interface DataHandler {
  opened(client: DataClientId): void;
  frame(client: DataClientId, frame: Frame): void;
  /** Called once for each client. Its pending requests can be dropped. */
  closed(client: DataClientId): void;
}

/** The kinds of frames that these clients may send. */
const KINDS: readonly FrameKind[] = [FrameKind.restore, FrameKind.backup, FrameKind.backupCredit];

interface Client {
  readonly connection: Connection;
  /** The sizes of the batches without a reply, by batch number. */
  readonly batches: Map<number, number>;
  bytes: number;
  idleMs: number;
}

/**
 * The server side of connections that restore or back up. The number of clients is limited, and so are the
 * bytes that each one may send before a reply. A client that exceeds its limit is disconnected.
 */
export class DataServer {
  readonly #limits: LinkLimits;
  readonly #owner: DataHandler;
  readonly #clients = new Map<DataClientId, Client>();
  #lastId = 0;

  constructor(bounds: LinkLimits, owner: DataHandler) {
    this.#limits = bounds;
    this.#owner = owner;
  }

  get full(): boolean {
    return this.#clients.size >= this.#limits.dataClientsMax;
  }

  /** Adds a connection after its handshake. */
  add(connection: Connection): void {
    const id = ++this.#lastId;
    const client: Client = { connection, batches: new Map(), bytes: 0, idleMs: 0 };
    this.#clients.set(id, client);
    const owner = {
      frame: (frame: Frame) => this.#receive(id, client, frame),
      closed: () => this.#gone(id),
      drained: () => {},
    };
    connection.setOwner(owner, `data client ${connection.label}`, this.#limits.frameBytesMax);
    this.#owner.opened(id);
  }

  /**
   * Sends a frame if the client is still connected. `repliesTo` is the number of the batch that the frame
   * replies to.
   */
  send(id: DataClientId, frame: Uint8Array, repliesTo: number | undefined): void {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    client.idleMs = 0;
    if (repliesTo !== undefined) {
      client.bytes -= client.batches.get(repliesTo) ?? 0;
      client.batches.delete(repliesTo);
    }
    client.connection.send(frame);
  }

  /** Closes the connection after all queued frames are written. */
  disconnect(id: DataClientId): void {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    this.#gone(id);
    const nothing = encodeFrame(FrameKind.ping, noShard, Buffer.alloc(0));
    void client.connection.closeWith(nothing, this.#limits.linkCloseMs);
  }

  /** Called every `linkPingMs`. `late`: this process was stopped meanwhile, so silence proves nothing. */
  tick(late: boolean): void {
    const { linkPingMs, linkSilenceMs, dataIdleMs } = this.#limits;
    for (const [id, client] of this.#clients) {
      client.connection.pingIfIdle(linkPingMs / 2);
      if (!late && client.connection.silentMs >= linkSilenceMs) client.connection.destroy();
      if (client.batches.size === 0) client.idleMs += linkPingMs;
      if (client.idleMs < dataIdleMs) continue;
      const message = `no data in either direction for ${dataIdleMs} ms`;
      this.send(id, encodeJson(FrameKind.bye, { code: 'TIMEOUT', message }), undefined);
      this.disconnect(id);
    }
  }

  async close(bye: Uint8Array): Promise<void> {
    const clients = [...this.#clients];
    for (const [id] of clients) this.#gone(id);
    await Promise.all(
      clients.map(([, { connection }]) => connection.closeWith(bye, this.#limits.linkCloseMs)),
    );
  }

  #receive(id: DataClientId, client: Client, frame: Frame): void {
    client.idleMs = 0;
    if (frame.kind === FrameKind.bye) {
      client.connection.destroy();
      return;
    }
    if (!KINDS.includes(frame.kind)) throw protocolError('this connection is only for restores and backups');
    if (frame.kind === FrameKind.restore) this.#countBatch(client, frame.body);
    this.#owner.frame(id, frame);
  }

  #countBatch(client: Client, body: Buffer): void {
    const { dataBatchesMax, dataWindowBytesMax } = this.#limits;
    const batch = restoreBatchNumber(body);
    if (client.batches.has(batch)) throw protocolError(`restore batch ${batch} was sent twice`);
    const beyond = client.bytes > 0 && client.bytes + body.length > dataWindowBytesMax;
    if (beyond || client.batches.size >= dataBatchesMax)
      throw protocolError('a restore batch exceeds the window');
    client.batches.set(batch, body.length);
    client.bytes += body.length;
  }

  #gone(id: DataClientId): void {
    if (this.#clients.delete(id)) this.#owner.closed(id);
  }
}
