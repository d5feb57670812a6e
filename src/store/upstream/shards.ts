/**
 * Commits commands of a server to the shards, with `HOLDFAST.FOLLOW`. Each batch names the position that it
 * expects, so it takes effect once, and only after the previous one.
 */

import { randomUUID } from 'node:crypto';
import { HoldfastError, ioError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { nextTurn as immediate, sleep } from '../../base/timers.ts';
import { untilAborted } from '../../base/wait.ts';
import type { LocalData } from '../../engine/engine.ts';
import {
  decodePosition,
  earliestOf,
  type ShardPosition,
  type StreamPosition,
} from '../../engine/upstream-status.ts';
import { type Argument, native } from '../../native/addon.ts';

/** Size of a batch for one shard. Reads of the shard wait while it runs. */
export const BATCH_BYTES = 256 * 1024;
/** Size of a key or a transaction. Its batch must fit into one argument. */
export const REQUEST_BYTES_MAX = 480 * 1024 * 1024;
const RETRY_MS = 100;
const TEMPORARY: ReadonlySet<string> = new Set([
  'NO_QUORUM',
  'TIMEOUT',
  'BUSY',
  'SESSION_EXPIRED',
  'DISK_FULL',
]);

/** The parts of a store that following needs. */
export type ShardAccess = Pick<LocalData, 'keyspaces' | 'writeShard'>;

/** An encoded request, and the shard that runs it. */
export interface RoutedRequest {
  readonly shard: number | 'all';
  readonly resp: Buffer;
  /** In the stream: the offset of its end. */
  readonly offset?: number;
}

/** Changes one shard. */
export type ShardWork = (shard: number) => Promise<unknown>;

const atOnce = (shards: readonly number[], work: ShardWork): Promise<unknown> =>
  Promise.all(shards.map(work));

/** Makes the store writable. Without `force`, only if its copy is complete. Returns false if it was writable. */
export async function release(access: ShardAccess, force: boolean, onAll = atOnce): Promise<boolean> {
  const { keyspaces, writeShard } = access;
  const replies = await Promise.all(keyspaces.map((_, shard) => writeShard(shard, ['HOLDFAST.FOLLOW'])));
  const texts = replies.map(String);
  if (texts.every((text) => text === '')) return false;
  if (!force && !earliestOf(texts.map(decodePosition))?.isComplete)
    throw new HoldfastError('DIVERGED', 'the copy is incomplete; follow the server again');
  const releaseShard = (shard: number) =>
    writeShard(shard, ['HOLDFAST.FOLLOW', force ? '*' : (texts[shard] ?? ''), '']);
  try {
    await onAll([...keyspaces.keys()], releaseShard);
  } catch (cause) {
    // `follow` would refuse the keys of a released shard, and suggest to replace them.
    const text = `${messageOf(cause)}; following has stopped, and some shards may be writable: cut over with force`;
    throw new HoldfastError(ioError(cause, 'the store').code, text, { cause });
  }
  return true;
}

/** Writes to all shards in step. A call must end before the next one begins. With the option `copies`, `PartialModeWriter` extends it. */
export class ShardWriter {
  protected readonly access: ShardAccess;
  readonly #origin: Pick<ShardPosition, 'host' | 'port' | 'peer'>;
  protected readonly signal: AbortSignal;
  /** The encoded position of each shard. */
  readonly #texts: string[];

  constructor(
    access: ShardAccess,
    origin: Pick<ShardPosition, 'host' | 'port' | 'peer'>,
    signal: AbortSignal,
  ) {
    this.access = access;
    this.#origin = origin;
    this.signal = signal;
    this.#texts = access.keyspaces.map(() => '');
  }

  get shards(): number {
    return this.#texts.length;
  }

  /** The positions differ if a process has ended during a batch. */
  get positions(): (ShardPosition | undefined)[] {
    return this.#texts.map(decodePosition);
  }

  /** The position that all shards have committed. `undefined` without a complete copy. */
  get committed(): StreamPosition | undefined {
    const earliest = earliestOf(this.positions);
    return earliest?.isComplete ? earliest : undefined;
  }

  /** Reads the positions. Without `replace`, rejects with `NOT_EMPTY` if a shard has data of its own. */
  open(replace: boolean): Promise<void> {
    return this.onEach(async (shard) => {
      this.#texts[shard] = String(await this.access.writeShard(shard, ['HOLDFAST.FOLLOW']));
      if (!replace && this.#texts[shard] === '') await this.move(shard, '');
    });
  }

  /** Empties the shards for a full copy. Without `replace`, it removes only an earlier copy. */
  async begin(position: StreamPosition, replace: boolean): Promise<void> {
    const next = this.encode(position, false);
    const wasWritable = this.#texts.map((text) => text === '');
    try {
      await this.emptyAll((shard) =>
        this.move(shard, next, replace || !wasWritable[shard] ? ['REPLACE'] : []),
      );
    } catch (error) {
      // A shard was written since `open`. The others must not remain read-only.
      if (codeOf(error) === 'NOT_EMPTY')
        await this.onEach(
          async (shard) => wasWritable[shard] && this.#texts[shard] === next && this.move(shard, ''),
        );
      throw error;
    }
  }

  /** Runs the requests that lead to `position`. A shard skips the requests before its own position. */
  async commit(
    requests: readonly RoutedRequest[],
    position: StreamPosition,
    isComplete: boolean,
  ): Promise<void> {
    const { positions } = this;
    const run = (shard: number) => {
      const own = positions[shard] ?? position;
      const missing = requests
        .filter(
          (each) => (each.shard === shard || each.shard === 'all') && (each.offset ?? Infinity) > own.offset,
        )
        .map(({ resp }) => resp);
      const next = this.encode(own.offset > position.offset ? own : position, isComplete);
      return this.move(shard, next, missing.length === 0 ? [] : ['RUN', Buffer.concat(missing)]);
    };
    await this.advanceAll(run);
    // A store without a log runs batches on this thread.
    await immediate();
  }

  protected emptyAll(work: ShardWork): Promise<void> {
    return this.onEach(work);
  }

  protected advanceAll(work: ShardWork): Promise<void> {
    return this.onEach(work);
  }

  protected encode({ replicationId, offset, database }: StreamPosition, isComplete: boolean): string {
    const batch = { isComplete, appliedAtMs: Math.floor(native.wallMs()), batchId: randomUUID() };
    return JSON.stringify({
      ...this.#origin,
      replicationId,
      offset,
      database,
      ...batch,
    } satisfies ShardPosition);
  }

  /** Repeats a request until its outcome is known. */
  protected async move(shard: number, next: string, action: readonly Argument[] = []): Promise<void> {
    for (;;) {
      try {
        await this.access.writeShard(shard, ['HOLDFAST.FOLLOW', this.#texts[shard] ?? '', next, ...action]);
        this.#texts[shard] = next;
        return;
      } catch (error) {
        if (!(error instanceof HoldfastError && TEMPORARY.has(error.code))) throw error;
      }
      await sleep(RETRY_MS, { signal: this.signal });
    }
  }

  /** Waits for `shards`, or for the signal. Rejects with the first error. */
  protected async onEach(work: ShardWork, shards = [...this.#texts.keys()]): Promise<void> {
    this.signal.throwIfAborted();
    const results = shards.map((shard) => work(shard));
    // Catch-all: `Promise.all` throws the first error below.
    await untilAborted(Promise.allSettled(results), this.signal);
    this.signal.throwIfAborted();
    await Promise.all(results);
  }
}

/** How the changes of a server reach the shards. `reported` selects the keyspaces whose position counts as that of the store. */
export const ALL_AT_ONCE = { Writer: ShardWriter, release, reported: (all: readonly number[]) => all };
