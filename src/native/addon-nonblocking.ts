/** The functions of the addon that keep an event loop turning. See `native/src/nonblocking.rs`. */
import type { Argument, NativeHandle } from './addon.ts';

/**
 * A handle for the promise-returning calls of a store with a log. Its reads never wait for a lock, and have a small
 * budget of work. A read that would need more returns `undefined`, as without a lease.
 *
 * The `defer` functions run such a read on another thread. Its reply arrives in the mailbox under `id`. They return
 * `undefined` if the handle's mode does not allow the read now.
 */
export interface AsyncHandle<B extends string | Buffer = string | Buffer> extends NativeHandle<B> {
  /** `shards` narrows a read of all keys to these shards, unless it is empty. */
  deferCall(argv: readonly Argument[], shards: readonly number[], id: number): true | undefined;
  deferTransaction(requests: readonly (readonly Argument[])[], id: number): true | undefined;
  /** Defers reads that `measurePipeline` has found. The reply is one bulk string that contains all their replies. */
  deferPipeline(input: Buffer, state: Int32Array, client: string, id: number): true | undefined;
}

export interface NativeNonblocking {
  /** Like `attach`. `caller` selects the mailbox queue. A deferred read that has not begun after `timeoutMs` is skipped. */
  attachAsync(
    ids: readonly number[],
    mode: 'linearizable' | 'afterBarrier',
    bytes: boolean,
    caller: number,
    timeoutMs: number,
  ): AsyncHandle;
}
