/** Blocking commands of Redis clients. */

import type { AttemptRunner, EncodedExecutor } from '../../commands/executor.js';
import type { Encoded, ReplyEncoding } from '../../native/addon.js';
import * as encode from '../../resp-codec/encode.js';
import { decodeOrThrow } from '../../resp-codec/reply.js';
import type { Client, UnblockKind } from '../client.js';
import type { ClientRequest } from '../command.js';

const UNBLOCKED = encode.error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
const NOTHING: readonly Encoded[] = ['*-1\r\n', '$-1\r\n', '_\r\n'];

/** Returns the reply of a blocking command after its timeout. */
function nothing(protocol: ReplyEncoding): string {
  return protocol === 2 ? '*-1\r\n' : '_\r\n';
}

/** A blocking request of a Redis client. */
export class BlockedRequest {
  readonly #controller = new AbortController();
  readonly #protocol: ReplyEncoding;
  /** Never rejects. Errors are encoded as replies. */
  readonly reply: Promise<Encoded>;

  constructor(
    executor: EncodedExecutor,
    request: ClientRequest,
    timeoutMs: number | undefined,
    client: Client,
  ) {
    const { protocol, database } = client;
    this.#protocol = protocol;
    const strategy: AttemptRunner<Encoded> = {
      handle: executor.handle,
      format: `RESP${protocol}`,
      database,
      nothing: nothing(protocol),
      run: (attempt) => executor.execute({ ...attempt, database }, protocol, 'quickest'),
      isNothing: (reply) => NOTHING.includes(reply),
      valueOf: decodeOrThrow,
      hasGone: () => client.connection.hasGone(),
    };
    const { signal } = this.#controller;
    const waited = executor.blockedClients.wait(request, strategy, { timeoutMs, signal });
    this.reply = waited.catch((thrown: unknown) => this.#replyTo(thrown));
    client.blocking.requests.add(request.argv);
    void this.reply.then(() => client.blocking.requests.delete(request.argv));
  }

  /** Ends the wait for `CLIENT UNBLOCK`. */
  unblock(kind: UnblockKind): void {
    this.#controller.abort(kind === 'TIMEOUT' ? nothing(this.#protocol) : UNBLOCKED);
  }

  /** Ends the wait because the client has disconnected. */
  cancel(): void {
    this.#controller.abort('');
  }

  /** Ends the wait with an error reply. */
  stop(error: unknown): void {
    this.#controller.abort(encode.failure(error));
  }

  /** Returns the reply for a rejected wait. If this class has aborted it, the reason of the signal is the reply. */
  #replyTo(thrown: unknown): Encoded {
    const { signal } = this.#controller;
    return signal.aborted && thrown === signal.reason ? String(thrown) : encode.failure(thrown);
  }
}

/** A request for which a client is blocked. */
export type Blocked = Pick<BlockedRequest, 'reply' | 'unblock' | 'cancel' | 'stop'>;

/** Starts a command of the server that waits, such as `WAIT`. `run` must treat an abort as its timeout. */
export function blockedCommand(run: (signal: AbortSignal) => string | Promise<string>): Blocked {
  const controller = new AbortController();
  const { signal } = controller;
  return {
    reply: Promise.resolve(run(signal)).then((reply) =>
      typeof signal.reason === 'string' ? signal.reason : reply,
    ),
    unblock: (kind) => controller.abort(kind === 'ERROR' ? UNBLOCKED : undefined),
    cancel: () => controller.abort(),
    stop: (error) => controller.abort(encode.failure(error)),
  };
}
