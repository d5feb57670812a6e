import type { Encoded } from '../native/addon.ts';
import type { Client, ServerContext } from './client.ts';
import { Inbox } from './inbox.ts';

/** The kinds of subscriptions: `SUBSCRIBE`, `PSUBSCRIBE` and `SSUBSCRIBE`. */
export type Kind = 'channel' | 'pattern' | 'shardChannel';

/** The subscriptions of a client that has at least one. */
export class Subscriptions {
  /** The names, with one character for each byte. */
  readonly names: Readonly<Record<Kind, Set<string>>> = {
    channel: new Set(),
    pattern: new Set(),
    shardChannel: new Set(),
  };
  readonly inbox: Inbox;
  readonly #client: Client;

  /** @param select - Returns those of the arrived messages that the client receives. */
  constructor(
    client: Client,
    server: ServerContext,
    select: (messages: Buffer, client: Client, server: ServerContext) => Encoded,
  ) {
    this.#client = client;
    this.inbox = new Inbox(client, server, {
      asPush: () => client.protocol !== 2,
      onMessages: (messages) => client.deliver(select(messages, client, server)),
    });
  }

  count(kind: Kind): number {
    return this.names[kind].size;
  }

  closeIfEmpty(): void {
    if (Object.values(this.names).every(({ size }) => size === 0)) this.close();
  }

  close(): void {
    this.inbox.close();
    this.#client.subscriptions = undefined;
  }
}
