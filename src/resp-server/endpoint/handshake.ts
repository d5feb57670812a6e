/** Distinguishes a Redis client that has paused its handshake from one that is idle. */
import { native } from '../../native/addon.ts';
import type { MemorySocket } from './memory-socket.ts';

/**
 * How long after connecting a client may still be in its handshake. Some clients never send or complete one, so this must
 * stay below `limits.respCloseMs`.
 */
const HANDSHAKE_MS_MAX = 1_000;

/**
 * Watches what a client writes to a new connection. Returns a function that says whether the client is in the middle of
 * its handshake, waiting for something other than a reply. The client may then have an offline queue, and closing the
 * connection would reject those commands. There are two such pauses:
 *
 * - Before its first write, node-redis may await a DNS lookup or a `credentialsProvider`.
 * - ioredis 5 sends `CLIENT SETINFO LIB-NAME`, reads its version from its `package.json` unless that is cached, and only
 *   then continues with `CLIENT SETINFO LIB-VER`.
 */
export function watchHandshake(socket: MemorySocket): () => boolean {
  const deadlineMs = native.boottimeMs() + HANDSHAKE_MS_MAX;
  const isExpired = () => native.boottimeMs() >= deadlineMs;
  let hasWritten = false;
  let isReadingVersion = false;
  socket.onWrite = (piece) => {
    hasWritten = true;
    // ioredis 6 sends `LIB-VER` first. Stop watching here, or its `LIB-NAME` would look like a pause.
    if (isExpired() || piece.includes('LIB-VER')) {
      isReadingVersion = false;
      socket.onWrite = undefined;
    } else isReadingVersion ||= piece.includes('LIB-NAME') && piece.includes('ioredis');
  };
  return () => (!hasWritten || isReadingVersion) && !isExpired();
}
