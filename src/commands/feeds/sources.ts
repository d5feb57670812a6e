/** What each kind of store provides for its feeds. */

import { HoldfastError } from '../../base/errors.ts';
import type { ReplyValue } from '../../native/addon.ts';
import type { Bulk } from '../variants.ts';
import type { Message, Source } from './feed.ts';

/** The arguments of `subscribe` or `psubscribe`. */
export interface Subscribing {
  readonly topic: 'channel' | 'pattern';
  readonly names: readonly Buffer[];
  /** Whether messages contain Buffers. */
  readonly bytes: boolean;
}

/** The messages of a subscription. */
export interface MessageSource extends Source<Message<Bulk>> {
  /** Resolves when the subscription is in effect. */
  start(): Promise<unknown>;
}

/** Reads the changes of the keys that match a pattern. */
export interface PageSource {
  /** Returns the position after the newest change. */
  now(): string | Promise<string>;
  /** Waits for the page after a position. It can be empty. See `NativeSubscriber.readChanges`. */
  read(after: string): Promise<ReplyValue>;
  /** Ends a pending `read`, and releases all resources. Never rejects. */
  close(): void | Promise<void>;
}

/** Creates the sources of a store. */
export interface Sources {
  messages(subscribing: Subscribing): MessageSource;
  changes(pattern: Buffer, bytes: boolean): PageSource;
}

/** Converts a `message` or `pmessage` of RESP. */
export function messageOfPush(push: ReplyValue): Message<Bulk> {
  const [, first, second, third] = push as [Bulk, Bulk, Bulk, Bulk?];
  return third === undefined
    ? { channel: first, message: second }
    : { channel: second, message: third, pattern: first };
}

/** Returns the position after a page. */
export function endOfPage(page: ReplyValue): string {
  return String((page as Bulk[][]).at(-1)?.[0]);
}

/** Returns the error for a subscriber that reads too slowly. */
export function overflow(): HoldfastError {
  const text =
    'messages are lost, because more than 32 MiB were not read, or because a pattern was too ' +
    'slow for a long channel; subscribe again and read faster';
  return new HoldfastError('OVERFLOW', text);
}

/** Why the subscribers and client-side caches of a process are dropped when it loads a snapshot (rule S13). */
export const ENTRIES_SKIPPED =
  'messages may be lost, because this process fell too far behind and has loaded a snapshot; subscribe again';

/** The error for a subscription that `NativeSubscriber.subscribe` refuses. */
export const TOO_MANY_SUBSCRIPTIONS = 'ERR the subscriptions of a client are limited to 128 MiB';
