/** Completes a change feed's page with changes fetched from the leaders of shards that this process does not host. */

import { HoldfastError } from '../../../base/errors.ts';
import { clearTimeout, setTimeout } from '../../../base/timers.ts';
import { type Deferred, deferred, within } from '../../../base/wait.ts';
import { Reader } from '../../../commands/feeds/local-sources.ts';
import type { ReadOnLeader } from '../../../commands/partial-reads.ts';
import * as encode from '../../../resp/codec/encode.ts';
import { decodeReply } from '../../../resp/codec/reply.ts';

/** One change in a change feed: the cursor after it, and the changed key. A page's last row has only a cursor. */
type Row = readonly Buffer[];

/** Errors that are retried, so that a feed survives a failover just as it does on a process that hosts the shard. */
const TEMPORARY: ReadonlySet<string> = new Set(['NO_QUORUM', 'TIMEOUT', 'BUSY']);
/** The delay before retrying a page that a leader failed to return. */
const RETRY_MS = 100;
/** How long a change feed waits for remote shard leaders before returning a page. Late replies go into a later page. */
const WAIT_MS = 50;
/**
 * Limits the size of a change feed's page, in which every change carries a cursor covering all shards. Once the cursors
 * add up to this size, the remaining shards' changes are deferred to the next page.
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

/** A request to one shard's leader for the key changes that follow the cursor `after`. */
interface Read {
  readonly pattern: Buffer;
  readonly after: string;
  /** Resolves when the request to the leader has succeeded or failed. Never rejects. */
  readonly ended: Promise<void>;
  /** Set once the read settles. Returns no rows after a temporary failure, and rethrows any other error. */
  rows?: () => Row[];
  /** Whether a page has already been returned without this read's result. */
  isLate: boolean;
}

/** A change feed reader whose pages include the shards that this process does not host. */
export class PartialModeReader extends Reader {
  readonly #pages: LeaderPages;
  /** The page that is waiting for leaders, so that `close` can reject it. */
  #page: Deferred<Buffer> | undefined;
  #retry: NodeJS.Timeout | undefined;

  constructor(keyspaces: readonly number[], pages: LeaderPages) {
    super(keyspaces);
    this.#pages = pages;
  }

  /** Returns the change feed's next page: local changes, plus those fetched from the leaders of remote shards. */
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

/**
 * Fetches a change feed's changes from the leaders of remote shards. A slow request carries over to a later page of
 * results, so an unavailable shard does not delay the others.
 */
export class LeaderPages {
  readonly #read: ReadOnLeader;
  /** The requests to shard leaders whose results have not been consumed yet. Keyed by shard, oldest first. */
  readonly #reads = new Map<number, Read>();
  #onLateReply = (): void => {};

  constructor(read: ReadOnLeader) {
    this.#read = read;
  }

  /**
   * Adds the changes of the shards hosted elsewhere, which the last row of `local` names (see
   * `NativeSubscriber.readChanges`). Calls `onLateReply` when a leader's reply arrives too late to be included in the
   * result.
   */
  async complete(local: Buffer, pattern: Buffer, onLateReply: () => void): Promise<WholePage> {
    this.#onLateReply = onLateReply;
    const rows = decodeReply(local, true) as Row[];
    const [position = '', ...shards] = (rows.pop() ?? []).map(String);
    const parts = position.split('-');
    const reads = new Map(shards.map(Number).map((at) => [at, this.#start(at, pattern, parts[at] ?? '')]));
    await waitBriefly([...reads.values()].filter(({ isLate }) => !isLate));
    const rowsMax = rows.length + POSITIONS_BYTES_MAX / position.length;
    let mayHaveMore = false;
    let hasFailed = false;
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
        // A reply requested for an earlier page may be missing newer changes. The feed has already consumed their
        // notification, so it must read again instead of waiting for one.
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
