import { startThread } from '../../native/threads.ts';
import type { Debug } from '../../raft/types.ts';
import { processDebug } from '../debug.ts';
import { type DirectoryPlatform, processDirectories } from '../sharing/directory-access.ts';
import { createKeyspaces } from './local-shards.ts';
import type { Mailbox } from './mailbox.ts';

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
