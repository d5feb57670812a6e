/** What connects a thread that sends requests to the shard worker: the mailbox for writes, and the port for the rest. */
import type { MessagePort, Transferable, Worker } from 'node:worker_threads';
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import { type LinkMessage, ThreadLink } from '../../native/thread-link.js';
import type { ApplicationCalls, CallerId, FromWorker, PeerInfo, ToShard, WorkerCalls } from '../protocol.js';
import type { ShardClient } from './client.js';
import { Mailbox } from './mailbox.js';

/** The end in the application's thread, or in the worker for Redis clients. */
export class WorkerLink extends ThreadLink<ApplicationCalls, WorkerCalls> {
  /** Replies to the other processes of the directory. The store sets it. */
  ownMetrics: ApplicationCalls['metrics'] = () => undefined;
  readonly mailbox: Mailbox;
  /** The members and the connected replicas, as the worker has last reported them. */
  peers: readonly PeerInfo[] = [];
  #port: MessagePort | Worker | undefined;

  /** @param keyspaces - The native ids of all shards. */
  constructor(keyspaces: readonly number[], caller: CallerId, Client?: typeof ShardClient) {
    // Each pending `WAITAOF` asks for the status, so the limit is that of the application's calls.
    super(
      (message, transfer) => this.post(message, transfer),
      { metrics: () => this.ownMetrics() },
      limits.pendingCallsMax,
    );
    this.mailbox = new Mailbox(keyspaces, caller, this.post.bind(this), Client);
  }

  /** Begins to use the port. `onNotice` receives the messages that are no replies. */
  connect(port: MessagePort | Worker, onNotice: (notice: FromWorker) => void): void {
    this.#port = port;
    const { clients } = this.mailbox;
    port.on('message', (message: FromWorker | LinkMessage) => {
      this.mailbox.takeReplies();
      if (!('type' in message)) return this.receive(message);
      if ('shard' in message && clients[message.shard]?.receive(message)) return;
      if (message.type === 'peers') this.peers = message.peers;
      onNotice(message);
    });
  }

  /**
   * Sends a message. Before the worker is started, a message is dropped, but a call rejects with `NOT_READY`: the metrics and
   * the console ask for the status during `open()`, and do not ask again while a reply is missing.
   */
  post(message: ToShard | LinkMessage, transfer?: readonly Transferable[]): void {
    if (this.#port !== undefined) this.#port.postMessage(message, transfer);
    else if ('id' in message)
      throw new HoldfastError('NOT_READY', 'this peer has not finished its own start');
  }

  /** Rejects all pending and further requests and calls. */
  override refuse(error: HoldfastError): void {
    this.mailbox.refuse(error);
    super.refuse(error);
  }
}
