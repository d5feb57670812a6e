/** `WATCH` on a connection of its own. A lost connection or a moved slot counts as a conflict. */

import { logBug } from '../../base/bugs.ts';
import type { Request, Watch } from '../../commands/executor.ts';
import { items } from '../../commands/shapes.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { atomic, keysOf } from './exchange.ts';
import type { Exchange, RedisLink } from './link.ts';
import { type Destination, isRepeatable, type RedisServers } from './servers.ts';

interface Watching extends Destination {
  readonly link: RedisLink;
}

export class RedisWatch implements Watch {
  readonly #servers: RedisServers;
  readonly #bytes: boolean;
  /** The first watched key. All others must have its slot. */
  #first: readonly Argument[] = [];
  #watching: Promise<Watching> | undefined;

  constructor(servers: RedisServers, bytes: boolean) {
    this.#servers = servers;
    this.#bytes = bytes;
  }

  async add(keys: readonly Argument[]): Promise<void> {
    if (keys.length === 0) return;
    const slot = this.#servers.slotOf([...this.#first, ...keys]);
    const exchange = { commands: [['WATCH', ...keys]] };
    if (this.#watching === undefined) {
      this.#first = keys.slice(0, 1);
      this.#watching = this.#servers.run(slot, (destination) => begin(destination, exchange));
      await this.#watching;
    } else await sendOrLose(await this.#watching, exchange);
  }

  async commit(requests: readonly Request[]): Promise<ReplyValue[] | null> {
    const servers = this.#servers;
    const watching = await this.#watching;
    try {
      const slot = servers.isCluster ? servers.slotOf([...this.#first, ...keysOf(requests)]) : 0;
      const exchange = atomic(requests, this.#bytes);
      const replies = await (watching === undefined
        ? servers.send(slot, exchange)
        : servers.run(slot, () => sendOrLose(watching, exchange)));
      return replies === null ? null : [...items(replies)];
    } catch (error) {
      watching?.link.close();
      throw error;
    } finally {
      watching?.server.giveBack(watching.link);
    }
  }

  release(): void {
    this.#watching?.then(abandon, logBug);
  }
}

async function begin(destination: Destination, exchange: Exchange): Promise<Watching> {
  const watching = { ...destination, link: await destination.server.borrow() };
  try {
    await watching.send(watching.link, exchange);
    return watching;
  } catch (error) {
    abandon(watching);
    throw error;
  }
}

/** Returns `null` if the watch is lost. Further calls then do the same, because the connection is closed. */
function sendOrLose({ link, send }: Watching, exchange: Exchange): Promise<ReplyValue> {
  return send(link, exchange).catch((error) => {
    link.close();
    if (isRepeatable(error)) return null;
    throw error;
  });
}

function abandon({ server, link }: Watching): void {
  link.close();
  server.giveBack(link);
}
