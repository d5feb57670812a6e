/** A small log with several segments, every kind of entry, and a `checkpoint`. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DiskThread } from '../../../../src/disk/disk-thread.ts';
import type { LogContent } from '../../../../src/disk/log-content.ts';
import { LogFile } from '../../../../src/disk/log-file.ts';
import { entryKindOf } from '../../../../src/raft/log.ts';

export const LOG_OPTIONS = { shard: 0, clusterId: 'c1'.repeat(16), segmentBytes: 4_000, pageBytes: 200 };
const ENTRIES = 30;
const SEGMENT_HEADER_BYTES = 112;
const BLOCK_HEADER_BYTES = 20;
const RECORD_HEADER_BYTES = 5;

export function writeLog(dir: string): void {
  const kinds = Array.from({ length: 256 }, (_, code) => entryKindOf(code) ?? []).flat();
  LogFile.create(dir, LOG_OPTIONS);
  const { log } = LogFile.open(dir, LOG_OPTIONS);
  log.append([{ type: 'hardState', hardState: { term: 3, vote: 4 } }]);
  for (let index = 1; index <= ENTRIES; index++) {
    const data = Buffer.from(`{"n":${index}}`.padEnd(500));
    log.append([
      { type: 'entry', entry: { index, term: 2, kind: kinds[index % kinds.length] ?? 'noop', data } },
    ]);
    log.sync();
  }
  log.close();
}

function describe({ hardState, base, entries }: LogContent): object {
  const texts = Array.from(entries, ({ index, term, kind, data }) =>
    `${index} ${term} ${kind} ${data}`.trim(),
  );
  return { hardState, base, entries: texts };
}

export function readLog(dir: string): object {
  return describe(LogFile.read({ ...LOG_OPTIONS, dir }, undefined));
}

/** Opens the log as a promoted standby does. The first block is damaged meanwhile, so only `checkpoint` can succeed. */
export async function readFromCheckpoint(dir: string): Promise<object> {
  const first = join(dir, '0000000000000001.wal');
  const intact = readFileSync(first);
  writeFileSync(
    first,
    Buffer.from(intact).fill('!', SEGMENT_HEADER_BYTES, SEGMENT_HEADER_BYTES + BLOCK_HEADER_BYTES),
  );
  const { content, writer } = await new DiskThread(LOG_OPTIONS).open(
    { ...LOG_OPTIONS, dir },
    assert.fail,
    ENTRIES,
  );
  await writer.close();
  writeFileSync(first, intact);
  return describe(content);
}

/** Yields the type of each record in a segment. `native/src/disk/block.rs` has the layout. */
export function* recordTypesIn(segment: Buffer): Generator<number> {
  for (let at = SEGMENT_HEADER_BYTES; at + BLOCK_HEADER_BYTES < segment.length;) {
    const end = at + BLOCK_HEADER_BYTES + segment.readUInt32LE(at);
    for (at += BLOCK_HEADER_BYTES; at < end; at += RECORD_HEADER_BYTES + segment.readUInt32LE(at + 1)) {
      yield segment.readUInt8(at);
      if (segment[at] === 0) break;
    }
    at = end;
  }
}
