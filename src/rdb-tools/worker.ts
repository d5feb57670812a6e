/** The worker thread that runs the tools. Piscina loads this module and calls its default export for each job. */
import { truncate } from 'node:fs/promises';
import { codeOf, messageOf } from '../base/kinds.js';
import { HoldfastError } from '../errors.js';
import { openPrivate } from '../files/private-files.js';
import { native } from '../native/addon.js';
import { type Client, readAll, serve } from '../rdb/job-thread.js';
import type { Job } from '../rdb/jobs.js';
import { writeAll } from '../rdb/new-file.js';
import { openFile } from '../rdb/source.js';
import { openNewFile } from './target.js';
import type { Task } from './tasks.js';
import { convertFrom, diffFrom, inspectFrom, jsonFrom } from './tools.js';

/** Writes the joined file in place and without a sync, so `path` must be temporary. */
async function join({ paths, path, toolOptions }: Task & { tool: 'join' }, client: Client): Promise<unknown> {
  const { format, areShards, ...rest } = toolOptions;
  const joiner = new native.RdbJoin({
    ...rest,
    isValkey: format === 'VALKEY',
    onlyFirstLibraries: areShards,
  });
  const out = await openPrivate(path, 'w');
  try {
    for (const part of paths) {
      await readAll(part, client, (chunk) => writeAll(out, joiner.push(chunk)));
      joiner.nextFile();
      if (areShards) await truncate(part);
    }
    await writeAll(out, joiner.finish());
    return { keys: joiner.keys, bytes: (await out.stat()).size };
  } catch (error) {
    // The files have different formats, so the error belongs to none of them.
    if (codeOf(error) === 'ERR') throw new HoldfastError('ERR', messageOf(error));
    throw error;
  } finally {
    await out.close();
  }
}

async function run(task: Task, client: Client): Promise<unknown> {
  const { signal } = client;
  switch (task.tool) {
    case 'inspect':
      return inspectFrom(await openFile(task.path, { signal }), task.toolOptions, client);
    case 'diff': {
      const [before, after] = [
        await openFile(task.before, { signal }),
        await openFile(task.after, { signal }),
      ];
      return passOn(diffFrom(before, after, task.folder, client), client);
    }
    case 'convert': {
      const source = await openFile(task.from, { signal });
      return convertFrom(source, () => openNewFile(task.to), task.toolOptions, client);
    }
    case 'json': {
      const source = await openFile(task.path, { signal });
      return passOn(jsonFrom(source, task.canonical, task.folder, client), client);
    }
    case 'join':
      return join(task, client);
  }
}

async function passOn(pieces: AsyncIterable<Uint8Array>, client: Client): Promise<void> {
  for await (const piece of pieces) await client.piece(piece);
}

export default (job: Job<Task>): Promise<void> => serve(job, run);
