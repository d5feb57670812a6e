/** The messages and changes of a light client. Each feed has its own connection, and reconnects until it is closed. */

import { logBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { clearInterval, setInterval } from '../../base/timers.ts';
import { Inbox } from '../../commands/feeds/inbox.ts';
import {
  endOfPage,
  type MessageSource,
  messageOfPush,
  type PageSource,
  type Sources,
  type Subscribing,
} from '../../commands/feeds/sources.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { decodeMessages } from '../../resp/codec/reply.ts';
import { encodeCommand } from '../../resp/codec/request-encoder.ts';
import type { Call } from './call.ts';
import { LightClient, type LightClientEvents } from './client.ts';
import type { ConnectOptions } from './options.ts';

/** How often a feed checks that its peer reaches a leader. If not, it connects to the next address. */
const PROBE_EVERY_MS = 2_000;

/** Returns the sources of a light client. `client` runs its other calls. */
export function lightSources(options: ConnectOptions, client: LightClient): Sources {
  return {
    messages: (subscribing) => messages(options, subscribing),
    changes: (pattern, bytes) => changes(options, client, pattern, bytes),
  };
}

/** The connection of a feed. */
class FeedClient {
  readonly #client: LightClient;
  readonly #calls = new Set<Call>();
  readonly #probe = setInterval(() => this.call(['DBSIZE']).catch(logBug), PROBE_EVERY_MS);

  constructor(options: ConnectOptions, events: Partial<LightClientEvents> = {}) {
    this.#client = new LightClient(options, { onPeer: () => {}, onRefused: () => {}, ...events });
    // The client continues to connect, and its calls report the reason.
    this.#client.start().catch(logBug);
  }

  call(argv: readonly Argument[], { bytes = false } = {}): Promise<ReplyValue> {
    const call = this.#client.call({ resp: encodeCommand(argv), writes: false, bytes });
    this.#calls.add(call);
    return call.promise.finally(() => this.#calls.delete(call));
  }

  close(): Promise<void> {
    const closed = new HoldfastError('CLOSED', 'the feed is closed');
    clearInterval(this.#probe);
    for (const call of this.#calls) call.settle(closed);
    return this.#client.close(closed);
  }
}

function messages(options: ConnectOptions, { topic, names, bytes }: Subscribing): MessageSource {
  const inbox = new Inbox();
  const command = topic === 'channel' ? 'SUBSCRIBE' : 'PSUBSCRIBE';
  // With several names in a request, the number of replies would depend on the permissions.
  const start = () => Promise.all(names.map((name) => client.call([command, name])));
  const client: FeedClient = new FeedClient(options, {
    onPeer: ({ isConnected }) => {
      if (isConnected) start().catch(logBug);
    },
    onPush: (push) => {
      const message = messageOfPush(decodeMessages(push, bytes)[0] ?? []);
      inbox.add(push.length, () => message);
    },
  });
  return {
    start,
    read: () => inbox.read(),
    close: () => {
      inbox.readers.wake();
      return client.close();
    },
  };
}

function changes(options: ConnectOptions, others: LightClient, pattern: Buffer, bytes: boolean): PageSource {
  const client = new FeedClient({ ...options, timeoutMs: options.timeoutMs + limits.respChangesWaitMs });
  const argv = ['HOLDFAST.CHANGES', pattern];
  return {
    // This connection has the later writes of the caller, so they follow the position.
    now: () => others.call({ resp: encodeCommand(argv), writes: false, bytes }).promise.then(endOfPage),
    read: (after) =>
      client.call([...argv, after], { bytes }).catch((error: HoldfastError) => {
        if (error.code === 'NO_QUORUM' || error.code === 'TIMEOUT') return [[after]];
        throw error;
      }),
    close: () => client.close(),
  };
}
