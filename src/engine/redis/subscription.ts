/** A subscription on a connection of its own. It subscribes again if the connection closes. */

import type { Message } from '../../commands/feeds/feed.ts';
import { Inbox } from '../../commands/feeds/inbox.ts';
import { type MessageSource, messageOfPush, type Subscribing } from '../../commands/feeds/sources.ts';
import type { Bulk } from '../../commands/variants.ts';
import { decode, type RedisLink } from './link.ts';
import { isRepeatable, isTimeout, type RedisServers } from './servers.ts';

export class RedisSubscription implements MessageSource {
  readonly #servers: RedisServers;
  readonly #subscribing: Subscribing;
  readonly #inbox = new Inbox();
  #link: RedisLink | undefined;
  #isClosed = false;

  constructor(servers: RedisServers, subscribing: Subscribing) {
    this.#servers = servers;
    this.#subscribing = subscribing;
  }

  /** In a cluster, the master of slot 0 also runs `publish`. So its reply counts the subscribers of all stores. */
  start(): Promise<void> {
    return this.#servers.run(0, async ({ server }) => {
      if (this.#isClosed) return;
      const link = await server.borrow();
      link.client.once('end', () => server.giveBack(link));
      await this.#subscribe(link).catch((error) => {
        link.close();
        throw error;
      });
      this.#link = link;
      if (this.#isClosed) link.close();
      else link.client.once('end', () => this.#restart());
    });
  }

  read(): Promise<Message<Bulk>[]> {
    return this.#inbox.read();
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
    this.#inbox.readers.wake();
  }

  #subscribe(link: RedisLink): Promise<unknown> {
    const { topic, names, bytes } = this.#subscribing;
    const prefix = topic === 'pattern' ? 'p' : '';
    // ioredis converts patterns to strings.
    const patterns = new Map(names.map((name) => [String(name), name]));
    link.client.on(`${prefix}messageBuffer`, (...received: (Buffer | string)[]) => {
      const parts = received.map((part) =>
        typeof part === 'string' ? Buffer.from(patterns.get(part) ?? part) : part,
      );
      const size = parts.reduce((sum, part) => sum + part.length, 0);
      this.#inbox.add(size, () => messageOfPush(decode([null, ...parts], bytes)));
    });
    return link.ask(`${prefix}subscribe`, ...names);
  }

  #restart(): void {
    this.start().catch((error) =>
      isRepeatable(error) || isTimeout(error) ? this.#restart() : this.#inbox.fail(error),
    );
  }
}
