import { startThread } from '../../native/threads.js';
import type { Debug } from '../../raft/types.js';
import { processDebug } from '../debug.js';
import { type DirectoryPlatform, processDirectories } from '../sharing/directory-access.js';
import { createKeyspaces } from './local-shards.js';
import type { Mailbox } from './mailbox.js';

/** What a `Peer` needs from the operating system and the addon. The simulator replaces this, and runs the rest unchanged. */
export interface PeerPlatform extends DirectoryPlatform {
  readonly pid: number;
  readonly debug?: Debug | undefined;
  readonly createKeyspaces: typeof createKeyspaces;
  readonly startThread: typeof startThread;
  mailbox?(...parts: ConstructorParameters<typeof Mailbox>): Mailbox;
}

export const processPeerPlatform: PeerPlatform = {
  ...processDirectories,
  pid: process.pid,
  debug: processDebug,
  createKeyspaces,
  startThread,
};
