import { type Client, serve } from '../job-thread.js';
import type { Job } from '../jobs.js';
import { openFile } from '../source.js';
import { openNewFile } from './target.js';
import type { Task } from './tasks.js';
import { convertFrom, diffFrom, inspectFrom, jsonFrom } from './tools.js';

async function run(task: Task, client: Client): Promise<unknown> {
  const { signal } = client;
  switch (task.tool) {
    case 'inspect':
      return inspectFrom(await openFile(task.path, { signal }), task.toolOptions, client);
    case 'diff': {
      const before = await openFile(task.before, { signal });
      const after = await openFile(task.after, { signal });
      return passOn(diffFrom(before, after, task.folder, client), client);
    }
    case 'convert': {
      const source = await openFile(task.from, { signal });
      return convertFrom(source, () => openNewFile(task.to, signal), task.toolOptions, client);
    }
    case 'json': {
      const source = await openFile(task.path, { signal });
      return passOn(jsonFrom(source, task.canonical, task.folder, client), client);
    }
  }
}

async function passOn(pieces: AsyncIterable<Uint8Array>, client: Client): Promise<void> {
  for await (const piece of pieces) await client.piece(piece);
}

export default (job: Job<Task>): Promise<void> => serve(job, run);
