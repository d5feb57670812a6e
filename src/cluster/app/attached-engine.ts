/** A store as seen by the worker for Redis clients. No call passes through the application's thread. */
import type { MessagePort } from 'node:worker_threads';
import { BlockedClients } from '../../commands/blocking/blocked-clients.js';
import type { EncodedExecutor } from '../../commands/executor.js';
import type { Attachment, StoreStatus } from '../../engine/engine.js';
import { memoryEncodedExecutor } from '../../engine/memory-engine.js';
import { HoldfastError } from '../../errors.js';
import { native } from '../../native/addon.js';
import { KeyspaceClock } from '../../native/keyspace-clock.js';
import { isShardReply } from '../callers.js';
import type { FromWorker, HostStatus, PeerInfo, ToWorker } from '../protocol.js';
import { CallerId } from '../protocol.js';
import { ReplicatedEncodedExecutor } from './executor.js';
import { Mailbox } from './mailbox.js';
import { storeStatusOf } from './store-status.js';

/**
 * The access of another thread to a store: its commands and its status. The handles are released when that
 * thread ends.
 */
export interface AttachedEngine {
  readonly executor: EncodedExecutor;
  status(): Promise<StoreStatus>;
  /** Called when a leader or a peer has changed. */
  onChange?: () => void;
}

/** Attaches this thread to a store. */
export function attachEngine(attachment: Attachment): AttachedEngine {
  if (attachment.shardPort !== undefined) return new AttachedPeer(attachment, attachment.shardPort);
  const handle = native.attach(attachment.keyspaces, 'plain', false);
  const [clock] = attachment.keyspaces.map((id) => KeyspaceClock.of(id));
  return {
    executor: memoryEncodedExecutor(handle, new BlockedClients(clock)),
    status: async () => attachment.status,
  };
}

/** A status query to the shard worker. */
interface StatusQuery {
  resolve(shards: readonly HostStatus[]): void;
  reject(error: HoldfastError): void;
}

class AttachedPeer implements AttachedEngine {
  readonly executor: EncodedExecutor;
  onChange = (): void => {};
  readonly #name: string;
  readonly #port: MessagePort;
  readonly #mailbox: Mailbox;
  readonly #queries = new Map<number, StatusQuery>();
  #lastQueryId = 0;
  #peers: readonly PeerInfo[] = [];
  #failure: HoldfastError | undefined;

  constructor({ keyspaces, status }: Attachment, port: MessagePort) {
    this.#name = status.name;
    this.#port = port;
    this.#mailbox = new Mailbox(keyspaces, CallerId.respWorker, (message, transfer) =>
      port.postMessage(message, transfer),
    );
    this.executor = new ReplicatedEncodedExecutor({
      clients: this.#mailbox.clients,
      afterBarrier: native.attach(keyspaces, 'afterBarrier', false),
      linearizable: native.attach(keyspaces, 'linearizable', false),
      blockedClients: new BlockedClients(undefined, status.moves !== undefined),
      isSpread: status.moves !== undefined,
    });
    // Without replies the port is useless, so this thread ends with the error, which reaches the application.
    this.#mailbox.listen((error) => {
      throw error;
    });
    port.on('message', (message: FromWorker) => this.#receive(message));
    port.on('close', () => this.#fault(new HoldfastError('FAULTED', 'a worker ended')));
  }

  async status(): Promise<StoreStatus> {
    if (this.#failure !== undefined) throw this.#failure;
    const shards = await this.#query();
    return storeStatusOf(this.#name, shards, this.#peers);
  }

  #query(): Promise<readonly HostStatus[]> {
    const id = ++this.#lastQueryId;
    this.#port.postMessage({ type: 'status', id } satisfies ToWorker);
    return new Promise((resolve, reject) => this.#queries.set(id, { resolve, reject }));
  }

  #receive(message: FromWorker): void {
    this.#mailbox.takeReplies();
    if (isShardReply(message)) this.#mailbox.clients[message.shard]?.receive(message);
    else if (message.type === 'holds') {
      const client = this.#mailbox.clients[message.shard];
      if (client !== undefined) client.isHeld = message.isHeld;
      this.onChange();
    } else if (message.type === 'event') this.onChange();
    else if (message.type === 'peers') {
      this.#peers = message.peers;
      this.onChange();
    } else if (message.type === 'status') {
      this.#queries.get(message.id)?.resolve(message.shards);
      this.#queries.delete(message.id);
    } else if (message.type === 'fault') {
      this.#fault(new HoldfastError(message.failure.code, message.failure.message));
    }
  }

  #fault(error: HoldfastError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#mailbox.refuse(error);
    for (const query of this.#queries.values()) query.reject(error);
    this.executor.blockedClients.refuse(error);
  }
}
