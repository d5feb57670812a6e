/** Completes a change feed's page with changes fetched from the leaders of shards that this process does not host. */

import { HoldfastError } from '../../../base/errors.js';
import { clearTimeout, setTimeout } from '../../../base/timers.js';
import { type Deferred, deferred, within } from '../../../base/wait.js';
import { Reader } from '../../../commands/feeds/local-sources.js';
import type { ReadOnLeader } from '../../../commands/spread-reads.js';
import * as encode from '../../../resp/codec/encode.js';
import { decodeReply } from '../../../resp/codec/reply.js';

/** The position after a change, and its key. The last row of a page has only the position of the next page. */
type Row = readonly Buffer[];

/** Errors that are retried, so that a feed survives a failover just as it does on a process that hosts the shard. */
const TEMPORARY: ReadonlySet<string> = new Set(['NO_QUORUM', 'TIMEOUT', 'BUSY']);
/** The delay before retrying a page that a leader failed to return. */
const RETRY_MS = 100;
/** How long a page waits for a leader. A later reply becomes part of a later page. */
const WAIT_MS = 50;
/**
 * Limits a page's size, since every row carries the positions of all shards. Once the positions add up to this size,
 * the remaining leaders' replies are deferred to the next page.
 */
const POSITIONS_BYTES_MAX = 4 * 1024 * 1024;

/** A page that combines local changes with those fetched from leaders. */
export interface WholePage {
  readonly page: Buffer;
  /** Whether more changes may already be available for the next page. */
  readonly mayHaveMore: boolean;
  /** Whether a read from any leader failed temporarily. */
  readonly hasFailed: boolean;
}

/** A request for the page of one shard. */
interface Read {
  readonly pattern: Buffer;
  readonly after: string;
  /** Never rejects. */
  readonly ended: Promise<void>;
  /** Set once the read settles. Returns no rows after a temporary failure, and rethrows any other error. */
  rows?: () => Row[];
  /** Whether a page has already been returned without this read's result. */
  isLate: boolean;
}

/** A change feed reader whose pages include the shards that this process does not host. */
export class SpreadReader extends Reader {
  readonly #pages: LeaderPages;
  /** The page that is waiting for leaders, so that `close` can reject it. */
  #page: Deferred<Buffer> | undefined;
  #retry: NodeJS.Timeout | undefined;

  constructor(keyspaces: readonly number[], pages: LeaderPages) {
    super(keyspaces);
    this.#pages = pages;
  }

  /** Returns the local page, completed with the changes from the leaders of the other shards. */
  override async wholePage(pattern: Buffer, after: string | undefined): Promise<Buffer> {
    const local = this.page(pattern, after);
    this.#page = deferred();
    const { promise, resolve, reject } = this.#page;
    const completing = this.#pages.complete(local, pattern, () => this.wake());
    completing.then(({ page, mayHaveMore, hasFailed }) => {
      clearTimeout(this.#retry);
      if (mayHaveMore) this.wake();
      else if (hasFailed && this.failure === undefined) this.#retry = setTimeout(() => this.wake(), RETRY_MS);
      resolve(page);
    }, reject);
    return promise;
  }

  override close(reason?: HoldfastError): void {
    super.close(reason);
    this.#page?.reject(this.failure);
    clearTimeout(this.#retry);
  }
}

/** One feed's reads from leaders. A read can outlive a page, so an unavailable shard does not delay other shards. */
export class LeaderPages {
  readonly #read: ReadOnLeader;
  /** Keyed by shard, oldest read first. */
  readonly #reads = new Map<number, Read>();
  #onLateReply = (): void => {};

  constructor(read: ReadOnLeader) {
    this.#read = read;
  }

  /**
   * Adds the changes of the shards listed in the last row of `local` (see `NativeSubscriber.readChanges`). Calls
   * `onLateReply` when a leader's reply arrives too late to be included in the result.
   */
  async complete(local: Buffer, pattern: Buffer, onLateReply: () => void): Promise<WholePage> {
    this.#onLateReply = onLateReply;
    const rows = decodeReply(local, true) as Row[];
    const [position = '', ...shards] = (rows.pop() ?? []).map(String);
    const parts = position.split('-');
    const reads = new Map(shards.map(Number).map((at) => [at, this.#start(at, pattern, parts[at] ?? '')]));
    await waitBriefly([...reads.values()].filter(({ isLate }) => !isLate));
    const rowsMax = rows.length + POSITIONS_BYTES_MAX / position.length;
    let [mayHaveMore, hasFailed] = [false, false];
    for (const [shard, read] of this.#reads) {
      if (reads.get(shard) !== read) this.#reads.delete(shard);
      else if (read.rows === undefined || rows.length > rowsMax) read.isLate = true;
      else {
        this.#reads.delete(shard);
        const page = read.rows();
        for (const [index, [part, ...key]] of page.entries()) {
          parts[shard] = String(part);
          if (index < page.length - 1) rows.push([Buffer.from(parts.join('-')), ...key]);
        }
        // The shard may have changed since a late reply was produced, and that change's wake-up is already consumed.
        mayHaveMore ||= read.isLate || parts[shard] !== read.after;
        hasFailed ||= page.length === 0;
      }
    }
    rows.push([Buffer.from(parts.join('-'))]);
    const page = Buffer.from(encode.array(rows.map((row) => encode.array(row.map(encode.bulk)))), 'latin1');
    return { page, mayHaveMore, hasFailed };
  }

  /** Returns the read for this pattern and position, reusing one that an earlier call has started. */
  #start(shard: number, pattern: Buffer, after: string): Read {
    const earlier = this.#reads.get(shard);
    if (earlier?.after === after && earlier.pattern.equals(pattern)) return earlier;
    const end = (rows: () => Row[]): void => {
      read.rows = rows;
      if (read.isLate) this.#onLateReply();
    };
    const ended = this.#read(shard, ['HOLDFAST.PAGE', pattern, after]).then(
      (page) => end(() => page as Row[]),
      (error: unknown) =>
        end(() => {
          if (error instanceof HoldfastError && TEMPORARY.has(error.code)) return [];
          throw error;
        }),
    );
    const read: Read = { pattern: Buffer.from(pattern), after, ended, isLate: false };
    this.#reads.set(shard, read);
    return read;
  }
}

async function waitBriefly(reads: readonly Read[]): Promise<void> {
  if (reads.length > 0) await within(Promise.all(reads.map(({ ended }) => ended)), WAIT_MS);
}
