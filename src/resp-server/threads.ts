/**
 * Work on the clients of both threads. The RESP server thread owns the socket clients, and the
 * application's thread has the in-process clients.
 */
import type { ServerContext } from './client.ts';

const TASKS = new Map<string, (server: ServerContext, ...args: never[]) => unknown>();

/** Runs a task for the other thread. */
export function runTask(server: ServerContext, name: string, args: readonly unknown[]): unknown {
  return TASKS.get(name)?.(server, ...(args as never[]));
}

/**
 * Defines a task with a unique name. Must be called while a module is loaded, so that both threads know it.
 *
 * The returned function runs the task on this thread at once, and on the other thread if `needsOther` returns true.
 * By default, it does if that thread has clients. The function resolves to the results. Arguments and results of the other thread are structured clones.
 */
export function onEveryThread<A extends readonly unknown[], R>(
  name: string,
  task: (server: ServerContext, ...args: A) => R,
  needsOther = ({ counters, clients }: ServerContext) => counters.get('connectedClients') > clients.size,
): (server: ServerContext, ...args: A) => Promise<Awaited<R>[]> {
  TASKS.set(name, task as never);
  return async (server, ...args) => {
    const { otherThread } = server;
    const results = [task(server, ...args)];
    if (otherThread !== undefined && needsOther(server)) {
      results.push(otherThread(name, args) as R);
    }
    return Promise.all(results);
  };
}
