import { type Argument, type Encoded, type NativeHandle, native } from '../../src/native/addon.ts';
import type { AsyncHandle } from '../../src/native/addon-nonblocking.ts';
import { BlockedClients } from '../../src/requests/blocking/blocked-clients.ts';
import type { Decode, RequestBatch, ShardLog } from '../../src/requests/logs.ts';
import { RequestPath } from '../../src/requests/path.ts';

const OK = Buffer.from('+OK\r\n');

/** The only shard of a store with an empty keyspace. Its requests and barriers stay pending until the test ends them. */
export class HeldLog implements ShardLog {
  readonly path: RequestPath;
  /** The requests and barriers so far. */
  readonly started: string[] = [];
  isOutOfSpace = false;
  /** Whether memory answers reads without a barrier. */
  isLeased = false;
  readonly #waiting: (() => void)[] = [];

  constructor() {
    const memory = native.attach([native.keyspaceCreate()], 'plain', false);
    const handle: NativeHandle = {
      ...memory,
      callEncoded: (...args) => (this.isLeased ? memory.callEncoded(...args) : undefined),
      transactionEncoded: (...args) => (this.isLeased ? memory.transactionEncoded(...args) : undefined),
      runPipeline: () => '',
      asksForLease: () => this.isLeased,
    };
    this.path = new RequestPath(handle, new BlockedClients(), {
      shards: [this],
      afterBarrier: memory as NativeHandle as AsyncHandle,
      readerThreads: { start: () => undefined },
      timeoutMs: 5_000,
    });
  }

  get pending(): number {
    return this.#waiting.length;
  }

  get isAccepting(): boolean {
    return !this.isOutOfSpace;
  }

  request<R>(argv: readonly Argument[], decode: Decode<R>): Promise<R> {
    return this.transaction([argv], decode);
  }

  transaction<R>(argvs: readonly (readonly Argument[])[], decode: Decode<R>): Promise<R> {
    return this.#hold(argvs.map((argv) => argv.join(' ')).join(', '), decode(OK, 0, OK.length));
  }

  batch({ count }: RequestBatch): Promise<Encoded[]> {
    return this.#hold(`batch of ${count}`, new Array(count).fill(String(OK)));
  }

  barrier(): Promise<void> {
    return this.#hold('barrier', undefined);
  }

  flushBarrier(): void {}

  #hold<R>(name: string, reply: R): Promise<R> {
    this.started.push(name);
    return new Promise((resolve) => this.#waiting.push(() => resolve(reply)));
  }

  /** Ends everything that is pending, in order. */
  async answer(): Promise<void> {
    for (const end of this.#waiting.splice(0)) end();
    await new Promise(setImmediate);
  }
}
