/** Lets `holdfast status --dir` reach the process that has locked a directory without joining its store. */

import { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { sleep } from '../../base/timers.ts';
import { readBootstrap } from '../../disk/identity.ts';
import { native } from '../../native/addon.ts';
import { connectLocal, type StatusClient } from '../../net/status-client.ts';
import { checkDataDirectory } from '../../platform/ownership.ts';
import { checkSocketPath, socketOf } from './directory-socket.ts';
import { Presence } from './presence.ts';

const RETRY_MS = 50;

/**
 * Connects to the socket of `dir`. A store opens its socket only when it finds another process's presence file (rule
 * W2), so this function keeps such a file until it is connected.
 *
 * @throws HoldfastError `NOT_FOUND` if there is no store. `NOT_SUPPORTED` with `copies`. `IO` otherwise, including when
 *   the store belongs to another user.
 */
export async function connectToDirectory(dir: string, timeoutMs: number): Promise<StatusClient> {
  checkVisit(dir);
  const deadlineMs = native.boottimeMs() + timeoutMs;
  const presence = new Presence(dir);
  presence.isVisitor = true;
  presence.announce();
  try {
    for (; ; await sleep(RETRY_MS)) {
      const socket = socketOf(dir);
      try {
        return await connectLocal(socket, dir, timeoutMs);
      } catch (cause) {
        if (codeOf(cause) !== 'IO') throw cause;
        if (native.boottimeMs() < deadlineMs) continue;
        const text = `no process replies in ${dir}; check that the application runs on this machine, and is not paused`;
        throw new HoldfastError('IO', `${text} (${messageOf(cause)})`, { cause });
      } finally {
        socket.close();
      }
    }
  } finally {
    presence.remove();
  }
}

function checkVisit(dir: string): void {
  const bootstrap = readBootstrap(dir);
  if (bootstrap === undefined)
    throw new HoldfastError('NOT_FOUND', `${dir} contains no store: check the path`);
  if (bootstrap.copies !== undefined)
    throw new HoldfastError('NOT_SUPPORTED', `the store in ${dir} has the copies option: use --peer`);
  checkSocketPath(dir);
  // With `sudo`, the folder `processes` would belong to root, and the next worker of the application could not enter
  // it.
  checkDataDirectory(dir);
}
