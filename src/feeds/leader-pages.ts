/** Completes a page of changes with those of the shards that this process lacks. */
import type { ReadOnLeader } from '../commands/executor.js';
import { HoldfastError } from '../errors.js';
import * as encode from '../resp-codec/encode.js';
import { decodeReply } from '../resp-codec/reply.js';

/** The position after a change, and its key. The last row of a page has only the position of the next page. */
type Row = readonly Buffer[];

/** A feed outlasts a failover, as it does on a process with the shard. */
const TEMPORARY: ReadonlySet<string> = new Set(['NO_QUORUM', 'TIMEOUT', 'BUSY']);

/** A completed page. */
export interface LeaderPages {
  readonly page: Buffer;
  /** Whether a leader has advanced the position, and so may have more. */
  readonly hasAdvanced: boolean;
  /** Whether a leader has not replied. */
  readonly hasFailed: boolean;
}

/** Adds the pages of the shards that the last row of `local` names. See `NativeSubscriber.readChanges`. */
export async function withLeaderPages(
  local: Buffer,
  pattern: Buffer,
  read: ReadOnLeader,
): Promise<LeaderPages> {
  const rows = decodeReply(local, true) as Row[];
  const [position, ...shards] = (rows.pop() ?? []).map(String);
  const parts = position?.split('-') ?? [];
  const pageOf = (shard: number) =>
    read(shard, ['HOLDFAST.PAGE', pattern, parts[shard] ?? '']).catch((error: unknown) => {
      if (!(error instanceof HoldfastError && TEMPORARY.has(error.code))) throw error;
      return [];
    }) as Promise<Row[]>;
  const pages = await Promise.all(shards.map(Number).map(pageOf));
  for (const [at, page] of pages.entries()) {
    for (const [index, [part, ...key]] of page.entries()) {
      parts[Number(shards[at])] = String(part);
      if (index < page.length - 1) rows.push([Buffer.from(parts.join('-')), ...key]);
    }
  }
  rows.push([Buffer.from(parts.join('-'))]);
  return {
    page: Buffer.from(encode.array(rows.map((row) => encode.array(row.map(encode.bulk)))), 'latin1'),
    hasAdvanced: parts.join('-') !== position,
    hasFailed: pages.some(({ length }) => length === 0),
  };
}
