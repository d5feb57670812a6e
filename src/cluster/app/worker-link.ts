/** Connects a calling thread to the shard worker: the mailbox carries writes, and a message port carries the rest. */

import type { MessagePort, Transferable, Worker } from 'node:worker_threads';
import { logBug, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { within } from '../../base/wait.ts';
import { NO_REPLY, type SiblingRequest } from '../../engine/engine.ts';
import { type LinkMessage, ThreadLink } from '../../native/thread-link.ts';
import type { Logs } from '../../requests/logs.ts';
import type { ApplicationCalls, CallerId, FromWorker, PeerInfo, ToShard, WorkerCalls } from '../protocol.ts';
import { ShardClient } from './client.ts';
import { DeferredReads } from './deferred-reads.ts';
import { Mailbox } from './mailbox.ts';
import { STATUS_MS } from './metrics.ts';

/** How long a subscription waits for a shard worker that is busy, for example with a promotion. */
const CONFIRM_SUBSCRIBERS_MS = 1_000;

/** The calling side of the link, in the application thread or in the RESP worker. */
export class WorkerLink extends ThreadLink<ApplicationCalls, WorkerCalls> {
  /** Answers the other processes that share the directory, by topic. Set by the store. */
  readonly siblingHandlers = new Map<string, (value: unknown) => unknown>();
  readonly mailbox: Mailbox;
  readonly deferredReads: DeferredReads;
  /** The members and the connected replicas, as the worker has last reported them. */
  peers: readonly PeerInfo[] = [];
  readonly #Client: typeof ShardClient;
  #port: MessagePort | Worker | undefined;
  #nextConfirmation: Promise<void> | undefined;

  /** @param keyspaces - The native ids of all shards. */
  constructor(
    keyspaces: readonly number[],
    caller: CallerId,
    timeoutMs: number,
    Client = ShardClient,
    newMailbox = (...parts: ConstructorParameters<typeof Mailbox>) => new Mailbox(...parts),
  ) {
    // Each pending `WAITAOF` requests the status, so allow as many pending calls here as the application may have.
    super(
      (message, transfer) => this.post(message, transfer),
      { answerSibling: ({ topic, value }) => this.siblingHandlers.get(topic)?.(value) },
      limits.pendingCallsMax,
    );
    this.#Client = Client;
    this.mailbox = newMailbox(keyspaces, caller, this.post.bind(this), Client);
    this.deferredReads = new DeferredReads(keyspaces, this.mailbox, timeoutMs);
  }

  /** Returns what a `RequestPath` needs of the logs. The caller releases the handle `afterBarrier`. */
  logs(bytes: boolean, failFast?: boolean): Logs {
    const { mailbox, deferredReads } = this;
    return {
      shards: mailbox.clients,
      afterBarrier: deferredReads.attach('afterBarrier', bytes),
      readerThreads: deferredReads,
      forwarding: this.#Client.forwardingOf(mailbox.clients),
      timeoutMs: deferredReads.timeoutMs,
      failFast,
    };
  }

  /** Starts listening on the port. `onNotice` receives every message that is not a reply, and `fail` any exception. */
  connect(
    port: MessagePort | Worker,
    onNotice: (notice: FromWorker) => void,
    fail: (error: unknown) => void,
  ): void {
    this.#port = port;
    const { clients } = this.mailbox;
    const handle = (message: FromWorker | LinkMessage): void => {
      this.mailbox.takeReplies();
      if (!('type' in message)) {
        this.receive(message);
        return;
      }
      if ('shard' in message && clients[message.shard]?.receive(message)) return;
      if (message.type === 'peers') this.peers = message.peers;
      onNotice(message);
    };
    port.on('message', (message) => {
      try {
        handle(message);
      } catch (error) {
        fail(error);
      }
    });
  }

  /**
   * Posts a message to the worker. Before the worker has started, a plain message is dropped, but a call rejects with
   * `NOT_READY`. The metrics and the console request the status during `open()`, and would never ask again if that call
   * stayed unanswered.
   */
  post(message: ToShard | LinkMessage, transfer: Transferable[] = []): void {
    if (this.#port !== undefined) this.#port.postMessage(message, transfer);
    else if ('id' in message) throw new HoldfastError('NOT_READY', 'this peer has not finished starting');
  }

  /** Returns the answers of the other processes of the directory, or only {@link NO_REPLY} if the worker fails or is late. */
  async askSiblings(request: SiblingRequest): Promise<readonly unknown[]> {
    return (await within(this.call('askSiblings', request), STATUS_MS).catch(rethrowBug)) ?? [NO_REPLY];
  }

  /** See `Cluster.confirmSubscribers`. The subscriptions of one pipeline share a call. */
  confirmSubscribers(): Promise<void> | undefined {
    if (this.peers.length <= 1 && this.peers[0]?.processes === undefined) return undefined;
    this.#nextConfirmation ??= Promise.resolve().then(() => {
      this.#nextConfirmation = undefined;
      return within(this.call('confirmSubscribers'), CONFIRM_SUBSCRIBERS_MS).catch(logBug);
    });
    return this.#nextConfirmation;
  }

  /** Rejects all pending and future requests and calls. */
  override refuse(error: HoldfastError): void {
    this.mailbox.refuse(error);
    this.deferredReads.refuse(error);
    super.refuse(error);
  }
}
