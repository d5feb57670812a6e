/** Blocking commands of Redis clients. */

import { nextTick } from '../../base/timers.ts';
import { type AttemptRunner, Cancellation } from '../../commands/executor.ts';
import { type Encoded, native } from '../../native/addon.ts';
import type { RequestPath } from '../../requests/path.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';
import { decodeOrThrow } from '../../resp/codec/reply.ts';
import type { Client, UnblockKind } from '../client.ts';
import type { ClientRequest } from '../command.ts';

const UNBLOCKED = encode.error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
const NOTHING: readonly Encoded[] = ['*-1\r\n', '$-1\r\n', '_\r\n'];

/** A request for which a client is blocked. */
export interface Blocked {
  /** Never rejects. Errors are encoded as replies. */
  readonly reply: Promise<Encoded>;
  /** Ends the wait for `CLIENT UNBLOCK`. */
  unblock(kind: UnblockKind): void;
  /** Ends the wait without a reply. */
  cancel(): void;
  /** Ends the wait with an error reply. */
  stop(error: unknown): void;
}

/**
 * Delays a reply until the application has handled the other replies that arrived with it, in the same event loop turn.
 *
 * Suppose that one log entry completes a BullMQ job and wakes the worker, and the application then adds the next job.
 * If the worker reacted first, its fetch would precede that job in the log and find nothing. Blocking and fetching again
 * costs two more syncs, and leads to the same race for every later job.
 */
function afterOtherReplies(reply: Encoded): Promise<Encoded> {
  return new Promise((resolve) => nextTick(() => resolve(reply)));
}

/** Starts a blocking command of the store. */
export function blockedRequest(
  path: RequestPath,
  request: ClientRequest,
  timeoutMs: number | undefined,
  client: Client,
): Blocked {
  const { protocol, database } = client;
  // The dispatcher has awaited all earlier requests, except for other waits from `HOLDFAST.BLOCK`, such as a `BLMOVE`.
  const mayHaveWrites = client.blocking.requests.size > 0;
  const nothing = protocol === 2 ? '*-1\r\n' : '_\r\n';
  const runner: AttemptRunner<Encoded> = {
    handle: path.handle,
    // A client that took over a patient attempt would lose its timeout.
    format: `RESP${protocol}${path.isPatient ? ' patient' : ''}`,
    database,
    nothing,
    canTimeOut: path.timeoutMs !== undefined,
    // The connection is blocked, so none of its writes can overtake a read at a barrier.
    run: (attempt) => path.execute({ ...attempt, database, keepsOrder: false }, RESP[protocol]),
    findsNothing: (attempt, keys) => path.findsNothing(attempt, keys, mayHaveWrites),
    decode: (reply) => native.transcodeReply(reply, protocol),
    isNothing: (reply) => NOTHING.includes(reply),
    valueOf: decodeOrThrow,
    hasGone: () => client.connection.hasGone(),
  };
  const signal = new Cancellation();
  // If one of the functions below has aborted the wait, the reason of the signal is the reply.
  const reply = path.blockedClients
    .wait(request, runner, { timeoutMs, signal })
    .catch((thrown) =>
      signal.reason !== undefined && thrown === signal.reason ? signal.reason : encode.failure(thrown),
    );
  client.blocking.requests.add(request.argv);
  void reply.then(() => client.blocking.requests.delete(request.argv));
  const repliesLast = client.origin.isInProcess && path.logs !== undefined;
  return {
    reply: repliesLast ? reply.then(afterOtherReplies) : reply,
    unblock: (kind) => signal.abort(kind === 'TIMEOUT' ? nothing : UNBLOCKED),
    cancel: () => signal.abort(''),
    stop: (error) => signal.abort(encode.failure(error)),
  };
}

/** Starts a command of the server that waits, such as `WAIT`. `run` must treat an abort as its timeout. */
export function blockedCommand(run: (signal: AbortSignal) => string | Promise<string>): Blocked {
  const controller = new AbortController();
  const { signal } = controller;
  return {
    reply: Promise.resolve(run(signal)).then((reply) =>
      typeof signal.reason === 'string' ? signal.reason : reply,
    ),
    unblock: (kind) => controller.abort(kind === 'ERROR' ? UNBLOCKED : undefined),
    cancel: () => controller.abort(''),
    stop: (error) => controller.abort(encode.failure(error)),
  };
}
