/** The tools as work for threads of the pool. Tasks must support structured clone. */
import { fileURLToPath } from 'node:url';
import type { NativeRdbConvertOptions } from '../../native/addon.ts';
import type { Work } from '../jobs.ts';
import type { InspectToolOptions } from './tools.ts';

/** A tool and its files. */
export type Task =
  | { tool: 'inspect'; path: string; toolOptions: InspectToolOptions }
  | { tool: 'diff'; before: string; after: string; folder: string }
  | { tool: 'convert'; from: string; to: string; toolOptions: NativeRdbConvertOptions }
  | { tool: 'json'; path: string; canonical: boolean; folder: string };

/** Work for `worker.ts`. */
export function toolWork(task: Task): Work<Task> {
  return { module: fileURLToPath(new URL('./worker.js', import.meta.url)), order: task, ...filesOf(task) };
}

function filesOf(task: Task): Pick<Work, 'reads' | 'writes'> {
  if (task.tool === 'convert') return { reads: [task.from], writes: [task.to] };
  return { reads: task.tool === 'diff' ? [task.before, task.after] : [task.path], writes: [] };
}
