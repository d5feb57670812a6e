/** The RESP worker's view of a store. Its calls bypass the application thread. */

import type { MessagePort } from 'node:worker_threads';
import { HoldfastError } from '../../base/errors.ts';
import type { Attachment, SiblingRequest } from '../../engine/engine.ts';
import { native } from '../../native/addon.ts';
import { KeyspaceClock } from '../../native/keyspace-clock.ts';
import { BlockedClients } from '../../requests/blocking/blocked-clients.ts';
import { RequestPath } from '../../requests/path.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { FromWorker } from '../protocol.ts';
import { CallerId } from '../protocol.ts';
import { type OwnOptions, storeStatusOf } from '../store-status.ts';
import type { ShardClient } from './client.ts';
import { WorkerLink } from './worker-link.ts';

/**
 * Gives another thread access to a store's commands and status. The native handles are released when that thread exits.
 */
export interface AttachedEngine {
  readonly requestPath: RequestPath;
  status(): Promise<StoreStatus>;
  /** See `Cluster.askSiblings`. */
  askSiblings?(request: SiblingRequest): Promise<readonly unknown[]>;
  /** See `Cluster.confirmSubscribers`. */
  confirmSubscribers?(): Promise<void> | undefined;
  /** Called when a leader or a peer has changed. */
  onChange?: () => void;
}

/** Attaches this thread to a store. */
export function attachEngine(attachment: Attachment, Client?: typeof ShardClient): AttachedEngine {
  if (attachment.shardPort !== undefined) return new AttachedPeer(attachment, attachment.shardPort, Client);
  const handle = native.attach(attachment.keyspaces, 'plain', false);
  const [clock] = attachment.keyspaces.map((id) => KeyspaceClock.of(id));
  return {
    requestPath: new RequestPath(handle, new BlockedClients(clock)),
    status: async () => attachment.status,
  };
}

class AttachedPeer implements AttachedEngine {
  readonly requestPath: RequestPath;
  onChange = (): void => {};
  readonly #own: OwnOptions;
  readonly #link: WorkerLink;
  #isFaulted = false;

  constructor({ keyspaces, timeoutMs, status }: Attachment, port: MessagePort, Client?: typeof ShardClient) {
    this.#own = { name: status.name, copies: status.placement?.copies, isDiscovered: status.isDiscovered };
    this.#link = new WorkerLink(keyspaces, CallerId.respWorker, timeoutMs, Client);
    const handle = this.#link.deferredReads.attach('linearizable', false);
    this.requestPath = new RequestPath(handle, new BlockedClients(), this.#link.logs(false));
    // The RESP server is useless without replies, so throw. The error kills this thread and reaches the application.
    const fail = (error: unknown): never => {
      throw error;
    };
    const receive = (notice: FromWorker): void => {
      if (notice.type === 'fault')
        this.#fault(new HoldfastError(notice.failure.code, notice.failure.message));
      else this.onChange();
    };
    this.#link.mailbox.listen(fail);
    this.#link.connect(port, receive, fail);
    port.on('close', () => this.#fault(new HoldfastError('FAULTED', 'a worker exited')));
  }

  async status(): Promise<StoreStatus> {
    const opened = await this.#link.call('status');
    return storeStatusOf(this.#own, this.#link.peers, opened);
  }

  askSiblings(request: SiblingRequest): Promise<readonly unknown[]> {
    return this.#link.askSiblings(request);
  }

  confirmSubscribers(): Promise<void> | undefined {
    return this.#link.confirmSubscribers();
  }

  #fault(error: HoldfastError): void {
    if (this.#isFaulted) return;
    this.#isFaulted = true;
    this.#link.refuse(error);
    this.requestPath.blockedClients.refuse(error);
  }
}
