/** Reads whether a backup lacks shards, before it is restored. */
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { HoldfastError } from '../errors.js';
import { type Consistency, consistencyOf } from '../rdb/consistency.js';
import { readRdb } from './read.js';

/** A save writes its few AUX fields first, so they are within this many bytes. */
const HEAD_BYTES = 4096;

/** Returns what an RDB file states about its consistency. The caller must have verified the file. */
export async function consistencyOfFile(path: string): Promise<Consistency> {
  const head = await buffer(createReadStream(path, { end: HEAD_BYTES - 1 }));
  const reading = readRdb(head, { oversized: 'omit', skipUnsupported: true });
  try {
    for await (const _ of reading) break;
  } catch (error) {
    // The head can end within the first key. The fields before it have been read by then.
    if (!(error instanceof HoldfastError)) throw error;
  }
  return consistencyOf(reading.aux);
}
