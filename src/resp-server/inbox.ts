/**
 * Passes the messages of native subscribers to a connection.
 *
 * A client can have several inboxes: for its subscriptions, for its cache, and for the caches that redirect to it. Their
 * messages leave in the order in which they arrived. Otherwise a message that announces a write could overtake the
 * invalidation of that write. The client would then react to it with the old value in its cache.
 */

import { logBug } from '../base/bugs.ts';
import { clearImmediate, setImmediate } from '../base/timers.ts';
import { type NativeSubscriber, native } from '../native/addon.ts';
import { wakeUpSocket } from '../native/wake-up-socket.ts';
import type { Client, ServerContext } from './client.ts';
import { onEveryThread } from './threads.ts';

/** Receives the content of an {@link Inbox}. */
export interface InboxOwner {
  /** Whether messages are encoded as pushes instead of arrays. */
  asPush(): boolean;
  onMessages(messages: Buffer): void;
}

/** A burst can fill an inbox before its thread runs, so the limit of subscribers also applies there. */
export const inboxLimitOf = ({ clientSettings }: ServerContext): number =>
  clientSettings.get().output.pubsub[0] || Number.POSITIVE_INFINITY;

const setLimits = onEveryThread('setInboxLimits', (server) => {
  for (const { subscriptions, tracking } of server.clients.values()) {
    for (const owner of [subscriptions, tracking]) owner?.inbox.subscriber.setLimit(inboxLimitOf(server));
  }
});

/** Applies a change of `client-output-buffer-limit` to the open inboxes. Does not wait for a busy application. */
export function updateInboxLimits(server: ServerContext): void {
  setLimits(server).catch(logBug);
}

/** A panic wakes all inboxes. Their clients would otherwise wait for messages and invalidations that cannot come. */
function isFaulted({ keyspaces }: ServerContext): boolean {
  try {
    for (const id of keyspaces) native.checkNotFaulted(id);
    return false;
  } catch (error) {
    logBug(error);
    return true;
  }
}

/** The messages of one native subscriber. If any is lost, the client that has opened the inbox is disconnected. */
export class Inbox {
  readonly subscriber: NativeSubscriber;
  readonly #owner: InboxOwner;
  readonly #onOverflow: () => void;
  /** All inboxes with the same receiver, including this one. */
  #group: Set<Inbox>;
  #later: NodeJS.Immediate | undefined;

  constructor(client: Client, server: ServerContext, owner: InboxOwner) {
    this.#owner = owner;
    this.#onOverflow = () => {
      if (this.subscriber.hasSkipped) server.clientLimits.dropAfterSkip(client);
      else server.clientLimits.dropSlowReader(client);
    };
    this.subscriber = wakeUpSocket.subscriber(server.keyspaces, {
      ready: () => (isFaulted(server) ? client.connection.destroy() : this.#ready()),
      failed: () => client.connection.destroy(),
    });
    this.subscriber.setLimit(inboxLimitOf(server));
    this.#group = client.messages.inboxes.add(this);
  }

  /** Orders the further messages with the other inboxes of `receiver`. */
  joinInboxesOf(receiver: Client): void {
    this.#group.delete(this);
    this.#group = receiver.messages.inboxes.add(this);
  }

  /** Passes all messages that have arrived, and the older ones of the receiver's other inboxes. */
  flush(): void {
    for (let left = this.subscriber.unreadBytes; left > 0 && this.subscriber.unreadBytes > 0;) {
      left -= this.#passOldest();
    }
    this.#continueLater();
  }

  close(): void {
    clearImmediate(this.#later);
    this.#group.delete(this);
    wakeUpSocket.close(this.subscriber);
  }

  #ready(): void {
    // An overflow also wakes the thread. It leaves the inbox empty, and only `take` reports it.
    if (this.subscriber.unreadBytes === 0) this.#pass(0);
    else this.#passOldest();
    this.#continueLater();
  }

  /** Passes some of the oldest messages of the group. Returns their size if they were in this inbox, and otherwise 0. */
  #passOldest(): number {
    if (this.#group.size === 1) return this.#pass();
    // This inbox is not empty, and is read first. So an inbox that is empty afterwards has a higher number.
    const inboxes = [...new Set([this, ...this.#group])];
    const numbered = inboxes.map((inbox) => ({ inbox, number: inbox.subscriber.nextNumber }));
    const [first, second] = numbered.sort((a, b) => a.number - b.number);
    const oldest = first?.inbox ?? this;
    const bytes = oldest.#pass(second?.number);
    return oldest === this ? bytes : 0;
  }

  /** Passes some messages with a number below `before`, and returns their size. */
  #pass(before?: number): number {
    const messages = this.subscriber.take(this.#owner.asPush(), before);
    if (messages === null) this.#onOverflow();
    else if (messages.length > 0) this.#owner.onMessages(messages);
    return messages?.length ?? 0;
  }

  /** The thread is not woken for an inbox that was never empty, so its rest follows in the next turn of the event loop. */
  #continueLater(): void {
    if (this.#later !== undefined || this.subscriber.unreadBytes === 0) return;
    this.#later = setImmediate(() => {
      this.#later = undefined;
      this.flush();
    });
  }
}
