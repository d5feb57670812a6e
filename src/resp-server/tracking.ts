/**
 * Invalidates the cache of a client after `CLIENT TRACKING ON`. Keys are tracked before they are read, so that no
 * concurrent change is missed. An invalidation follows the pending replies that may contain its key, because the client
 * would otherwise cache a value that is no longer tracked. It precedes the others, which may already reflect the change.
 */

import { logBug } from '../base/bugs.ts';
import { keyId } from '../commands/arguments.ts';
import { factOf } from '../commands/facts.ts';
import { RUNS_SCRIPT } from '../commands/script-caller.ts';
import { type Encoded, native, Topic } from '../native/addon.ts';
import * as encode from '../resp/codec/encode.ts';
import { decodeMessages } from '../resp/codec/reply.ts';
import type { Client, Overtakes, ServerContext } from './client.ts';
import { type Dispatched, nameOf } from './command.ts';
import { Inbox } from './inbox.ts';
import { descriptionOf, keysOf } from './reference/requests.ts';
import { onEveryThread } from './threads.ts';

/** The options of `CLIENT TRACKING ON`. */
export interface TrackingOptions {
  /** The id of the client that receives the invalidations, or 0. */
  redirect: number;
  /** The options without a value, in lower case. */
  readonly flags: Set<string>;
  readonly prefixes: Buffer[];
}

/** An encoded array of keys, or `null` for all keys. */
type Invalidation = string | null;

const invalidationOf = (keys: readonly Buffer[]): Invalidation =>
  keys.length === 0 ? null : encode.array(keys.map(encode.bulk));

/** How many invalidations of a batch each receive their own place among the pending replies. */
const PLACEMENTS_MAX = 16;

/** In RESP2, only subscribers can receive invalidations. */
function encodeFor({ protocol, subscriptions }: Client, invalidations: readonly Invalidation[]): string {
  if (protocol !== 3 && subscriptions === undefined) return '';
  const head = (protocol === 3 ? ['invalidate'] : ['message', '__redis__:invalidate']).map(encode.bulk);
  return invalidations.map((keys) => encode.push([...head, keys ?? encode.nil(protocol)], protocol)).join('');
}

/** See {@link Tracking.invalidateAll} for `isUrgent`. */
function deliver(client: Client, invalidations: readonly Invalidation[], isUrgent: boolean): void {
  const message = encodeFor(client, invalidations);
  if (isUrgent && client.protocol === 3) client.connection.pushAround(message);
  else client.deliver(message);
}

const sendOnThreads = onEveryThread(
  'invalidate',
  ({ clients }, id: number, invalidations: readonly Invalidation[], isUrgent: boolean) => {
    const client = clients.get(id);
    if (client !== undefined) deliver(client, invalidations, isUrgent);
    return client?.connection.isEnded === false;
  },
);

/** Sends invalidations to a client of any thread. Resolves to false if it does not exist. */
export async function redirect(
  server: ServerContext,
  id: number,
  invalidations: readonly Invalidation[],
  isUrgent = false,
): Promise<boolean> {
  return (await sendOnThreads(server, id, invalidations, isUrgent)).includes(true);
}

/** Empties the caches of the clients of both threads. */
export const invalidateAllCaches = onEveryThread('invalidateAll', ({ clients }) => {
  for (const client of clients.values()) client.tracking?.invalidateAll();
});

const isCaching = ([name, subcommand]: readonly Buffer[]): boolean =>
  nameOf(name) === 'CLIENT' && nameOf(subcommand) === 'CACHING';

/** Returns the ids of the keys that a reply depends on, or `undefined` if no invalidation may overtake the reply. */
function keysInReply(argv: readonly Buffer[]): string[] | undefined {
  const command = descriptionOf(argv);
  // A script can read any key.
  if (command === undefined || RUNS_SCRIPT.test(command.name)) return undefined;
  // Other commands of the connection, such as `HELLO`, can change how the client reads an invalidation.
  const isPlain = factOf(nameOf(argv[0])) !== undefined || ['ping', 'echo', 'multi'].includes(command.name);
  return isPlain ? keysOf(argv, command).map(keyId) : undefined;
}

export class Tracking {
  options: TrackingOptions = { redirect: 0, flags: new Set(), prefixes: [] };
  /** Whether `CLIENT CACHING` applies to the next command. */
  caching = false;
  isRedirectBroken = false;
  readonly #client: Client;
  readonly #server: ServerContext;
  #inbox: Inbox;
  /** The requests after `MULTI`. */
  #queued: (readonly Buffer[])[] = [];
  /** Whether the keys of the request that is being dispatched are tracked. */
  #isWanted = false;
  /** The result of {@link keysInReply} for the requests that the connection still has. */
  readonly #replyKeys = new WeakMap<readonly Buffer[], readonly string[]>();

  constructor(client: Client, server: ServerContext) {
    this.#client = client;
    this.#server = server;
    this.#inbox = this.#open();
    server.counters.add('trackingClients', 1);
  }

  get inbox(): Inbox {
    return this.#inbox;
  }

  /** With `NOLOOP`, the id that marks the requests of this client in the log. */
  get origin(): number | undefined {
    return this.options.flags.has('noloop') ? this.#inbox.subscriber.id : undefined;
  }

  /** The id of the inbox for the keys that the scripts of the present request read, if they are tracked. */
  get scriptInbox(): number | undefined {
    return this.#isWanted ? this.#inbox.subscriber.id : undefined;
  }

  /** Adds the prefixes, and replaces the other options. Returns false if the prefixes need too much memory. */
  configure(options: TrackingOptions): boolean {
    this.options = { ...options, prefixes: [...this.options.prefixes, ...options.prefixes] };
    this.isRedirectBroken = false;
    this.#inbox.joinInboxesOf(this.#receiver);
    return options.prefixes.every((prefix) => this.#inbox.subscriber.subscribe(Topic.prefix, prefix));
  }

  /** Tracks the keys of a request, and runs it with `dispatch`. */
  run(argv: readonly Buffer[], dispatch: () => Dispatched): Dispatched {
    const name = nameOf(argv[0]);
    const { queued } = this.#client.transaction;
    // As in Redis, keys are evicted before any command, so that their invalidations precede its reply.
    for (const id of this.#server.keyspaces) native.evictIfNeeded(id);
    this.#inbox.flush();
    this.#client.subscriptions?.inbox.flush();
    if (queued < 0) this.#track([argv]);
    else if (name === 'EXEC') this.#track(this.#queued);
    // A write can serve blocked clients of this thread at once. Their changes must be reported.
    const isMuted =
      this.options.flags.has('noloop') && this.#server.keyspaces.every((id) => native.waiterCount(id) === 0);
    this.#inbox.subscriber.mute(isMuted);
    const reply = dispatch();
    this.#inbox.subscriber.mute(false);
    if (reply === undefined) return undefined;
    if (reply instanceof Promise || this.#client.connection.isBusy) this.#notePending(argv, name);
    if (this.#client.transaction.queued > queued) this.#queued.push(argv);
    if (this.#client.transaction.queued < 0 || name === 'EXEC') {
      this.#queued = [];
      this.caching &&= name === 'CLIENT';
    }
    if (reply instanceof Promise) return reply.finally(() => this.#inbox.flush());
    const output = this.#withInvalidations(reply);
    // Messages keep their order, also if they have become a part of a reply.
    if (output !== reply) this.#replyKeys.delete(argv);
    return output;
  }

  #notePending(argv: readonly Buffer[], name: string): void {
    const keys = (name === 'EXEC' ? this.#queued : [argv]).map(keysInReply);
    if (keys.every((some) => some !== undefined)) this.#replyKeys.set(argv, keys.flat());
  }

  /** Returns which replies the invalidations for `changes` overtake. A change without keys affects all replies. */
  #overtakes(changes: readonly Buffer[][]): Overtakes {
    if (changes.some((keys) => keys.length === 0)) return () => false;
    const changed = new Set(changes.flat().map(keyId));
    return (argv) => this.#replyKeys.get(argv)?.every((key) => !changed.has(key)) ?? false;
  }

  /**
   * Tells the client to empty its cache, because changes of its keys are no longer reported. On an isolated peer, the pending
   * replies can stall indefinitely, so the message overtakes them. It is repeated after them, because they can refill the cache.
   */
  invalidateAll(): void {
    this.#send([null], true);
  }

  close(): void {
    this.#inbox.close();
    this.#client.tracking = undefined;
    this.#server.counters.add('trackingClients', -1);
  }

  /** The client that receives the invalidations, unless it belongs to the other thread. */
  get #receiver(): Client {
    return this.#server.clients.get(this.options.redirect) ?? this.#client;
  }

  #open(): Inbox {
    const inbox = new Inbox(this.#client, this.#server, {
      asPush: () => false,
      onMessages: (messages) => {
        const changes = this.#combine(decodeMessages(messages, true) as Buffer[][]);
        const {
          connection,
          protocol,
          messages: { held },
        } = this.#client;
        const mayOvertake = connection.isBusy && protocol === 3 && this.options.redirect === 0 && !held;
        if (!mayOvertake) return this.#send(changes.map(invalidationOf));
        // Each placement searches the pending replies, so the rest of a burst is placed together.
        const single = changes.slice(0, PLACEMENTS_MAX);
        for (const keys of single)
          connection.push(encodeFor(this.#client, [invalidationOf(keys)]), this.#overtakes([keys]));
        const rest = changes.slice(PLACEMENTS_MAX);
        if (rest.length > 0)
          connection.push(encodeFor(this.#client, rest.map(invalidationOf)), this.#overtakes(rest));
      },
    });
    inbox.joinInboxesOf(this.#receiver);
    inbox.subscriber.subscribe(Topic.flush, Buffer.alloc(0));
    return inbox;
  }

  /** `BCAST` sends one message for each prefix. A change without keys invalidates all keys. */
  #combine(changes: readonly Buffer[][]): readonly Buffer[][] {
    const { flags, prefixes } = this.options;
    if (!flags.has('bcast')) return changes;
    if (changes.some((keys) => keys.length === 0)) return [[]];
    const byPrefix = new Map<Buffer | undefined, Buffer[]>();
    for (const key of changes.flat()) {
      const prefix = prefixes.find((start) => start.equals(key.subarray(0, start.length)));
      byPrefix.getOrInsert(prefix, []).push(key);
    }
    return [...byPrefix.values()];
  }

  #track(requests: readonly (readonly Buffer[])[]): void {
    const { flags } = this.options;
    const isWanted = flags.has('optin') ? this.caching || requests.some(isCaching) : !this.caching;
    this.#isWanted = isWanted && !flags.has('bcast');
    if (!this.#isWanted) return;
    const reads = requests.filter(([name]) => this.#server.distribution.isTrackedRead(nameOf(name)));
    const track = () => reads.every((argv) => this.#inbox.subscriber.track(argv));
    // The last flush may have disconnected the client.
    if (track() || this.#client.tracking !== this) return;
    // There are too many keys, so the client starts again with an empty cache.
    this.#inbox.close();
    this.#inbox = this.#open();
    this.invalidateAll();
    if (!track()) this.#client.connection.destroy();
  }

  /** The client must not read its cache between the reply to its write and the invalidation. */
  #withInvalidations(reply: Encoded): Encoded {
    const parts = [reply];
    this.#client.messages.held = parts;
    try {
      this.#inbox.flush();
    } finally {
      this.#client.messages.held = undefined;
    }
    return parts.length === 1 ? reply : Buffer.concat(parts.map(encode.bytesOf));
  }

  #send(invalidations: readonly Invalidation[], isUrgent = false): void {
    const { connection, protocol } = this.#client;
    const id = this.options.redirect;
    if (id === 0) {
      if (protocol === 3) deliver(this.#client, invalidations, isUrgent);
      return;
    }
    const sent = (exists: boolean): void => {
      this.isRedirectBroken = !exists;
      if (exists || protocol !== 3) return;
      connection.push(encode.push([encode.bulk('tracking-redir-broken'), encode.integer(id)], protocol));
    };
    redirect(this.#server, id, invalidations, isUrgent).then(sent, (error) => {
      logBug(error);
      connection.destroy();
    });
  }
}

/** A script can read any key, so native code tracks its reads while it runs: see `Tracking.scriptInbox`. */
export function isTrackedRead(name: string): boolean {
  return !RUNS_SCRIPT.test(name.toLowerCase()) && factOf(name)?.write === false;
}
