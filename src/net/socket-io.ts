/**
 * Reads and writes that bypass the streams of Node.js. For a short message, these streams take more time than its
 * handling: they allocate memory for each read, and an object for each write.
 */
import { writeSync, writevSync } from 'node:fs';
import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';

/** Node.js has no public access to the handle of a socket. */
type WithHandle = Duplex & {
  _handle?: { fd: number; writeQueueSize: number; useUserBuffer?: unknown } | null;
};

/**
 * Returns the private handle of an open socket. Bun also has a `_handle`, but with its own queue of writes and its own
 * way to read. A handle without the method for `onread` is ignored, so that all reads and writes use the stream.
 */
function handleOf(socket: WithHandle): WithHandle['_handle'] {
  return typeof socket._handle?.useUserBuffer === 'function' ? socket._handle : undefined;
}

/** All sockets of a thread read into this buffer. */
const READ_BUFFER = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * For a socket with {@link sharedReading}: a function that sees the bytes before they are copied, and must not keep them.
 * It returns how many it has handled. Only the rest is emitted.
 */
export const firstReaders = new WeakMap<Socket, (bytes: Buffer, length: number) => number>();

/**
 * Turns on the keep-alive probes of TCP once `socket` has connected. If they were requested earlier, a Windows that lacks
 * one of their options, as Wine does, would fail the connection.
 */
export function withKeepAlive(socket: Socket, idleMs: number): Socket {
  return socket.once('connect', () => socket.setKeepAlive(true, idleMs));
}

/** Returns the file descriptor of an open socket, or a negative number. */
export function descriptorOf(socket: WithHandle): number {
  return handleOf(socket)?.fd ?? -1;
}

/** Returns the bytes of a started write that the system has not taken. `writableLength` only falls when the write ends. */
export function unwrittenBytesOf(socket: WithHandle): number {
  return handleOf(socket)?.writeQueueSize ?? 0;
}

/**
 * Returns the option `onread` for the socket that `socketOf` will return. The socket still emits `data`, with copies.
 */
export function sharedReading(socketOf: () => Socket): OnReadOpts {
  const callback = (length: number): boolean => {
    const socket = socketOf();
    const start = firstReaders.get(socket)?.(READ_BUFFER, length) ?? 0;
    if (start === length) return true;
    const piece = Buffer.allocUnsafe(length - start);
    READ_BUFFER.copy(piece, 0, start, length);
    socket.emit('data', piece);
    return true;
  };
  return { buffer: READ_BUFFER, callback };
}

/**
 * Replaces a socket by one with {@link sharedReading}, which servers do not offer. The socket must not have begun to
 * read: on Node.js 26, the new one would then receive nothing. Without a handle, the same socket begins to read.
 */
export function withSharedReadBuffer(accepted: Socket & WithHandle): Socket {
  const handle = handleOf(accepted);
  if (!handle) return accepted.resume();
  accepted._handle = null;
  accepted.destroy();
  const options = { handle, allowHalfOpen: true, onread: sharedReading(() => socket) };
  const socket: Socket = new Socket(options as SocketConstructorOpts);
  return socket;
}

/** Returns the descriptor if a write to it has the same effect as one to the stream, and otherwise a negative number. */
function directDescriptorOf(socket: Duplex): number {
  // A write to the descriptor would bypass the encryption, or overtake the bytes that wait in the stream.
  const needsStream = socket instanceof TLSSocket || socket.writableLength > 0 || socket.writableCorked > 0;
  return needsStream ? -1 : descriptorOf(socket);
}

/**
 * Writes as much of `pieces` as the system accepts at once, and returns the number of bytes. The caller passes the
 * rest to the stream, which waits for capacity or reports the error.
 */
export function writeAtOnce(socket: Socket, pieces: readonly Uint8Array[]): number {
  const descriptor = socket.connecting ? -1 : directDescriptorOf(socket);
  const first = pieces[0];
  if (descriptor < 0 || first === undefined) return 0;
  try {
    return pieces.length === 1
      ? writeSync(descriptor, first, 0, first.length)
      : writevSync(descriptor, pieces);
  } catch {
    return 0;
  }
}

/** Like {@link writeAtOnce}, for the first `length` of `bytes`. */
export function writeStart(socket: Socket, bytes: Uint8Array, length: number): number {
  const descriptor = directDescriptorOf(socket);
  try {
    return descriptor < 0 ? 0 : writeSync(descriptor, bytes, 0, length);
  } catch {
    return 0;
  }
}

/** Writes a text with one character for each byte. The stream takes the bytes that the system does not accept at once. */
export function writeText(socket: Duplex, text: string): void {
  const descriptor = directDescriptorOf(socket);
  let written = 0;
  if (descriptor >= 0) {
    try {
      written = writeSync(descriptor, text, null, 'latin1');
    } catch {
      // The stream waits for capacity, or reports the error.
    }
  }
  if (written < text.length) socket.write(text.slice(written), 'latin1');
}
