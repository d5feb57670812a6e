/** Completes a page of changes with those of the shards that this process lacks. */

import { clearTimeout, setTimeout } from '../../../base/timers.js';
import { type Deferred, deferred, within } from '../../../base/wait.js';
import type { ReadOnLeader } from '../../../commands/spread-reads.js';
import { HoldfastError } from '../../../errors.js';
import { Reader } from '../../../feeds/local-sources.js';
import * as encode from '../../../resp-codec/encode.js';
import { decodeReply } from '../../../resp-codec/reply.js';

/** The position after a change, and its key. The last row of a page has only the position of the next page. */
type Row = readonly Buffer[];

/** A feed outlasts a failover, as it does on a process with the shard. */
const TEMPORARY: ReadonlySet<string> = new Set(['NO_QUORUM', 'TIMEOUT', 'BUSY']);
/** The pause before a page is requested again that a leader has not returned. */
const RETRY_MS = 100;
/** How long a page waits for a leader. A later reply becomes part of a later page. */
const WAIT_MS = 50;
/** Each row has the positions of all shards. With this size of them, the replies of further leaders wait for the next page. */
const POSITIONS_BYTES_MAX = 4 * 1024 * 1024;

/** A completed page. */
export interface WholePage {
  readonly page: Buffer;
  /** Whether the next page may have more changes already. */
  readonly mayHaveMore: boolean;
  /** Whether the read of a leader has failed. */
  readonly hasFailed: boolean;
}

/** A request for the page of one shard. */
interface Read {
  readonly pattern: Buffer;
  readonly after: string;
  /** Never rejects. */
  readonly ended: Promise<void>;
  /** Set at the end. Returns no rows after a temporary failure, and throws any other one. */
  rows?: () => Row[];
  /** Whether a page was returned without it. */
  isLate: boolean;
}

/** A reader whose pages include the shards that this process lacks. */
export class SpreadReader extends Reader {
  readonly #pages: LeaderPages;
  /** Rejects the page that waits for leaders. */
  #page: Deferred<Buffer> | undefined;
  #retry: NodeJS.Timeout | undefined;

  constructor(keyspaces: readonly number[], pages: LeaderPages) {
    super(keyspaces);
    this.#pages = pages;
  }

  /** Waits for the leaders of the other shards. */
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

/** The reads of one feed. They outlast a page, so that an unavailable shard does not delay the changes of the others. */
export class LeaderPages {
  readonly #read: ReadOnLeader;
  /** By shard, with the oldest first. */
  readonly #reads = new Map<number, Read>();
  #onLateReply = (): void => {};

  constructor(read: ReadOnLeader) {
    this.#read = read;
  }

  /**
   * Adds the pages of the shards that the last row of `local` names. See `NativeSubscriber.readChanges`. Calls
   * `onLateReply` when a leader replies that the result has left out.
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
        // The shard may have changed since a late reply was made, and the wake-up for that is used up.
        mayHaveMore ||= read.isLate || parts[shard] !== read.after;
        hasFailed ||= page.length === 0;
      }
    }
    rows.push([Buffer.from(parts.join('-'))]);
    const page = Buffer.from(encode.array(rows.map((row) => encode.array(row.map(encode.bulk)))), 'latin1');
    return { page, mayHaveMore, hasFailed };
  }

  /** Returns the read of this page, and starts it unless an earlier call has. */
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
