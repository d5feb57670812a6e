/** Opens the addresses for Redis clients. */
import { once } from 'node:events';
import { closeSync, lstatSync, rmSync, statSync } from 'node:fs';
import { connect, createServer, type ListenOptions, type Server } from 'node:net';
import { dirname } from 'node:path';
import { attempt, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { sleep } from '../../base/timers.ts';
import { lockUnlessTaken } from '../../native/file-lock.ts';
import { formatAddress } from '../../net/address.ts';
import { isSameFile, openForLocking } from '../../platform/files.ts';
import { socketsAreFiles } from '../../platform/local-sockets.ts';

/** Interval and number of attempts to lock a directory. Another holdfast process needs the lock for about a millisecond. */
const LOCK_RETRY_MS = 5;
const LOCK_ATTEMPTS_MAX = 200;

/** Listens on a port. */
export function listenOnPort({ host, port }: { host: string; port: number }): Promise<Server> {
  return listen({ host, port }, formatAddress({ host, port }));
}

/**
 * Listens on a Unix domain socket or a named pipe, and replaces a socket that a dead process has left. The server removes the socket when it is
 * closed.
 *
 * @param dataDir - The data directory of the store, if it has one.
 * @throws HoldfastError `IO` if another process uses the path, or if there is another file.
 */
export async function listenOnPath(path: string, dataDir?: string): Promise<Server> {
  if (!socketsAreFiles) {
    await refuseUsed(path);
    return listen({ path }, path);
  }
  // The store has locked its data directory already, so a second lock would only wait for the first.
  const lock = isSameFolder(dirname(path), dataDir) ? undefined : await lockDirectory(dirname(path));
  try {
    await removeStale(path);
    return await listen({ path }, path);
  } finally {
    if (lock !== undefined) closeSync(lock);
  }
}

async function listen(options: ListenOptions, label: string): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true });
  // Otherwise the workers of `node:cluster` would share the address, although each has its own store.
  server.listen({ ...options, exclusive: true });
  try {
    await once(server, 'listening');
  } catch (cause) {
    rethrowBug(cause);
    throw unusable(label, messageOf(cause), cause);
  }
  return server;
}

function unusable(label: string, reason: string, cause?: unknown): HoldfastError {
  return new HoldfastError('IO', `cannot listen for Redis clients on ${label}: ${reason}`, { cause });
}

/**
 * Locks a directory while a socket in it is replaced, because two processes could remove each other's sockets. Returns the
 * file descriptor to close, or `undefined` if the directory cannot be locked.
 */
async function lockDirectory(path: string): Promise<number | undefined> {
  const descriptor = attempt(() => openForLocking(path));
  // `listen` reports the reason.
  if (descriptor === undefined) return undefined;
  for (let i = 0; i < LOCK_ATTEMPTS_MAX; i++) {
    if (lockUnlessTaken(descriptor)) break;
    await sleep(LOCK_RETRY_MS);
  }
  return descriptor;
}

function isSameFolder(one: string, other: string | undefined): boolean {
  return other !== undefined && attempt(() => isSameFile(statSync(one), statSync(other))) === true;
}

/** Removes the socket of a process that has ended. */
async function removeStale(path: string): Promise<void> {
  const file = lstatSync(path, { throwIfNoEntry: false });
  if (file === undefined) return;
  if (!file.isSocket())
    throw unusable(path, 'the file exists and is not a socket; remove it or choose another path');
  await refuseUsed(path);
  rmSync(path, { force: true });
}

/** Rejects with `IO` unless it is certain that no process listens on `path`. */
async function refuseUsed(path: string): Promise<void> {
  const probe = connect({ path });
  try {
    await once(probe, 'connect');
  } catch (cause) {
    rethrowBug(cause);
    if (!['ECONNREFUSED', 'ENOENT'].includes(codeOf(cause) ?? ''))
      throw unusable(path, messageOf(cause), cause);
    return;
  } finally {
    probe.destroy();
  }
  throw unusable(path, 'another process uses it; stop that process, or use the `connect` option', {
    code: 'EADDRINUSE',
  });
}
