import { type Client, serve } from '../job-thread.ts';
import type { Job } from '../jobs.ts';
import { openFile } from '../source.ts';
import { openNewFile } from './target.ts';
import type { Task } from './tasks.ts';
import { convertFrom, diffFrom, inspectFrom, jsonFrom } from './tools.ts';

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
