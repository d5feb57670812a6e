/**
 * Reads peer addresses from a function supplied by the application. Functions cannot be sent to the shard worker, so
 * the worker calls the application's thread over a dedicated `MessagePort`.
 */

import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { HoldfastError, withoutCredentials } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { untilAborted } from '../../base/wait.ts';
import { ThreadLink } from '../../native/thread-link.ts';
import type { ListPeers } from '../../options/discovery.ts';
import { type AddressReader, checkAddresses, EmptyListError } from './addresses.ts';

type Reply = { readonly addresses: readonly string[] } | { readonly problem: string };

/** The calls that the shard worker can make to the application's thread. */
interface ListCalls {
  ask(): Promise<Reply>;
  /** Aborts the in-flight `ask`, which then rejects immediately. */
  cancel(): void;
}

/** Error messages are truncated, because an HTTP client's error can contain a whole page and is logged repeatedly. */
const PROBLEM_LENGTH_MAX = 300;

/**
 * Runs on the application's thread. Returns the port for {@link functionReader}. When that port closes or its thread
 * exits, any in-flight call of `listPeers` is aborted, and nothing needs to be cleaned up.
 */
export function serveListPeers(listPeers: ListPeers): MessagePort {
  const { port1: port, port2 } = new MessageChannel();
  let running: AbortController | undefined;
  const cancel = () => running?.abort();
  const ask = (): Promise<Reply> => {
    running = new AbortController();
    return untilAborted(replyOf(listPeers, running.signal), running.signal).finally(() => {
      running = undefined;
    });
  };
  ThreadLink.over<ListCalls, object>(port, { ask, cancel });
  port.on('close', cancel).unref();
  return port2;
}

/** Never rejects. The answer is checked on this thread, because an invalid one may be huge, or impossible to copy. */
async function replyOf(listPeers: ListPeers, signal: AbortSignal): Promise<Reply> {
  try {
    return { addresses: checkAddresses(await listPeers(signal)) };
  } catch (error) {
    // Catch-all: the application's function can throw anything.
    try {
      // Pass an empty list on. The worker rejects it with its own `EmptyListError`, distinct from a failure.
      if (error instanceof EmptyListError) return { addresses: [] };
      return { problem: withoutCredentials(String(messageOf(error))).slice(0, PROBLEM_LENGTH_MAX) };
    } catch {
      // Catch-all: printing the value runs the application's code too.
      return { problem: 'it threw a value that cannot be printed' };
    }
  }
}

/** Runs on the shard worker. `port` is the result of {@link serveListPeers}. */
export function functionReader(port: MessagePort): AddressReader {
  const link = ThreadLink.over<object, ListCalls>(port, {});
  let previous: Promise<unknown> = Promise.resolve();
  return {
    label: 'the function in peers',
    async read(signal) {
      // Wait out the previous call: the reply to a cancelled call would be too old for this one. This also keeps calls
      // from piling up while the application's thread is blocked.
      await untilAborted(previous, signal);
      const asking = link.call('ask');
      // Catch-all: the same promise is awaited below.
      previous = asking.catch(() => {});
      const reply = await untilAborted(asking, signal).catch((error) => {
        link.tell('cancel');
        throw error;
      });
      if ('addresses' in reply) return reply.addresses;
      throw new HoldfastError('IO', reply.problem);
    },
    close: () => port.close(),
  };
}
