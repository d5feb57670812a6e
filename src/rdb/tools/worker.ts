import { type Client, serve } from '../job-thread.ts';
import type { Job } from '../jobs.ts';
import { openNewFile } from './target.ts';
import type { Task } from './tasks.ts';
import { convertFrom, diffFrom, inspectFrom, jsonFrom } from './tools.ts';

async function run(task: Task, client: Client): Promise<unknown> {
  switch (task.tool) {
    case 'inspect':
      return inspectFrom(await client.open(task.path), task.toolOptions, client);
    case 'diff': {
      const before = await client.open(task.before);
      const after = await client.open(task.after);
      return passOn(diffFrom(before, after, task.folder, client), client);
    }
    case 'convert': {
      const source = await client.open(task.from);
      return convertFrom(source, () => openNewFile(task.to, client.signal), task.toolOptions, client);
    }
    case 'json': {
      const source = await client.open(task.path);
      return passOn(jsonFrom(source, task.canonical, task.folder, client), client);
    }
  }
}

async function passOn(pieces: AsyncIterable<Uint8Array>, client: Client): Promise<void> {
  for await (const piece of pieces) await client.piece(piece);
}

export default (job: Job<Task>): Promise<void> => serve(job, run);
