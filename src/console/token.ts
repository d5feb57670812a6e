import { randomBytes } from 'node:crypto';
import { closeSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../base/timers.ts';
import { hideFromGit } from '../disk/directory-lock.ts';
import { enterDataDirectory, fileError, writeAll } from '../disk/durable-file.ts';
import { lockUnlessTaken } from '../native/file-lock.ts';
import { OPEN_OR_CREATE } from '../platform/files.ts';
import { openPrivateSync } from '../platform/private-files.ts';

const TOKEN_BYTES = 24;
/** The file in a data directory that keeps the token, so that an open page still works after a restart. */
export const TOKEN_FILE = 'console-token';
const LOCK_RETRY_MS = 5;

/** Returns a new secret that needs no escaping in a URL. */
export function randomToken(): string {
  return randomBytes(TOKEN_BYTES).toString('base64url');
}

/** Returns the token in the file `name` of `dir`, and first creates one if there is none. */
export async function storedToken(dir: string, name = TOKEN_FILE): Promise<string> {
  const file = join(dir, name);
  enterDataDirectory(dir);
  hideFromGit(dir);
  // Of two first starts at the same time, the second must not replace the token of the first. The lock of the store would not
  // do, because a process that shares the directory keeps it. So this locks the file of the token.
  let fd: number | undefined;
  try {
    fd = openPrivateSync(file, OPEN_OR_CREATE);
    while (!lockUnlessTaken(fd)) await sleep(LOCK_RETRY_MS);
    const stored = readFileSync(fd, 'utf8').trimEnd();
    const token = stored || randomToken();
    if (stored === '') writeAll(fd, `${token}\n`, 0);
    return token;
  } catch (error) {
    throw fileError('use', file, error);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}
