import { type Encoded, Topic } from '../native/addon.ts';
import type { Client, ServerContext } from './client.ts';
import { Inbox } from './inbox.ts';

/** The kinds of subscriptions: `SUBSCRIBE`, `PSUBSCRIBE` and `SSUBSCRIBE`. */
export type Kind = 'channel' | 'pattern' | 'shardChannel';

interface Diversion {
  readonly receive: (messages: Encoded) => void;
  /** The names whose messages arrive, whether or not the client has subscribed to them yet. */
  readonly reserved: Names;
}

type Names = Readonly<Record<Kind, Set<string>>>;

const noNames = (): Names => ({ channel: new Set(), pattern: new Set(), shardChannel: new Set() });

/** The subscriptions of a client that has at least one. */
export class Subscriptions {
  /** The names, with one character for each byte. */
  readonly names = noNames();
  readonly inbox: Inbox;
  readonly #client: Client;
  /** Set while a transaction that subscribes is running: see `EarlySubscriptions`. */
  #diversion: Diversion | undefined;

  /** @param select - Returns those of the arrived messages that the client receives. */
  constructor(
    client: Client,
    server: ServerContext,
    select: (messages: Buffer, client: Client, server: ServerContext) => Encoded,
  ) {
    this.#client = client;
    this.inbox = new Inbox(client, server, {
      asPush: () => client.protocol !== 2,
      onMessages: (messages) => {
        const selected = select(messages, client, server);
        if (this.#diversion === undefined) client.deliver(selected);
        else this.#diversion.receive(selected);
      },
    });
  }

  count(kind: Kind): number {
    return this.names[kind].size;
  }

  remove(kind: Kind, name: Buffer): void {
    const text = name.toString('latin1');
    if (!this.#diversion?.reserved[kind].has(text)) this.inbox.subscriber.unsubscribe(Topic[kind], name);
    this.names[kind].delete(text);
  }

  /** Passes the messages to `receive` instead of the client, until {@link endDiversion}. */
  divert(receive: Diversion['receive']): void {
    this.#diversion = { receive, reserved: noNames() };
  }

  /** Receives the messages for a name during the diversion. Returns false if the client has too many subscriptions. */
  reserve(kind: Kind, name: string): boolean {
    this.#diversion?.reserved[kind].add(name);
    return this.inbox.subscriber.subscribe(Topic[kind], Buffer.from(name, 'latin1'));
  }

  /** Drops the reserved names to which the client is not subscribed, and diverts the last messages. Returns whether it dropped any. */
  endDiversion(): boolean {
    // The connection has ended during the transaction.
    if (this.#client.subscriptions !== this) return false;
    let hasDropped = false;
    for (const [kind, reserved] of Object.entries(this.#diversion?.reserved ?? {}) as [Kind, Set<string>][]) {
      for (const name of reserved.difference(this.names[kind])) {
        this.inbox.subscriber.unsubscribe(Topic[kind], Buffer.from(name, 'latin1'));
        hasDropped = true;
      }
    }
    this.inbox.flush();
    this.#diversion = undefined;
    this.closeIfEmpty();
    return hasDropped;
  }

  closeIfEmpty(): void {
    if (this.#diversion !== undefined) return;
    if (Object.values(this.names).every(({ size }) => size === 0)) this.close();
  }

  close(): void {
    this.inbox.close();
    this.#client.subscriptions = undefined;
  }
}
