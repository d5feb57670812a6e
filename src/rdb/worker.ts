/** The worker thread that reads RDB files. Piscina loads this module and calls its default export for each job. */

import { truncate } from 'node:fs/promises';
import { HoldfastError } from '../base/errors.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { writerWithHeadroom } from '../disk/log-headroom.ts';
import { native } from '../native/addon.ts';
import { openPrivate } from '../platform/private-files.ts';
import { checkFrom } from './check.ts';
import { type Client, readAll, serve } from './job-thread.ts';
import type { Job, RdbOrder } from './jobs.ts';

async function requests(
  { path, options }: RdbOrder & { kind: 'requests' },
  client: Client,
): Promise<unknown> {
  const reader = new native.RdbRequests(options);
  const take = (chunk: Uint8Array) => client.piece(reader.push(chunk));
  await readAll(path, client, take, () => reader.stats());
  return reader.finish();
}

/** Writes the joined file in place and without a sync, so `path` must be temporary. */
async function join(
  { paths, path, options, emptiesParts }: RdbOrder & { kind: 'join' },
  client: Client,
): Promise<unknown> {
  const joiner = new native.RdbJoin(options);
  const out = await openPrivate(path, 'w');
  try {
    const write = writerWithHeadroom(out, path);
    for (const part of paths) {
      await readAll(part, client, (chunk) => write(joiner.push(chunk)));
      joiner.nextFile();
      if (emptiesParts) await truncate(part);
    }
    await write(joiner.finish());
    return { keys: joiner.keys, bytes: (await out.stat()).size };
  } catch (error) {
    // The files have different formats, so the error belongs to none of them.
    if (codeOf(error) === 'ERR') throw new HoldfastError('NOT_SUPPORTED', messageOf(error));
    throw error;
  } finally {
    await out.close();
  }
}

async function run(order: RdbOrder, client: Client): Promise<unknown> {
  if (order.kind === 'join') return join(order, client);
  if (order.kind === 'requests') return requests(order, client);
  return checkFrom(await client.open(order.path), order.folder, client);
}

export default (job: Job<RdbOrder>): Promise<void> => serve(job, run);
