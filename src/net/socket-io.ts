/**
 * Reads and writes that bypass the streams of Node.js. For a short message, these streams take more time than its
 * handling: they allocate memory for each read, and an object for each write.
 *
 * TLS sockets bypass the stream only for reads. Node.js aborts the process if a second write reaches a TLS handle before
 * the first has completed, and the stream is what prevents that.
 */
import { writeSync, writevSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { logBug } from '../base/bugs.ts';

/** Node.js has no public access to the handle of a socket. */
type WithHandle = Duplex & {
  _handle?: { fd: number; writeQueueSize: number; useUserBuffer(buffer: Buffer): void } | null;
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

/** Sees received bytes before they are copied, and must not keep them. Returns how many it has handled. */
type FirstReader = (bytes: Buffer, length: number) => number;

/**
 * Starts to read into the shared buffer. The socket still emits `data`, with a copy of what `firstReader` leaves.
 *
 * This has the effect of the option `onread`, which Node.js offers for neither the plain nor the TLS sockets of a server.
 * If a runtime does not have the private fields behind that option, the socket emits all bytes from its stream.
 */
export function withSharedReadBuffer(socket: Socket, firstReader?: FirstReader): Socket {
  const handle = handleOf(socket);
  const bufferField = unsetFieldOf(socket, 'kBuffer');
  const callbackField = unsetFieldOf(socket, 'kBufferCb');
  if (!handle || !bufferField || !callbackField) return socket.resume();
  const onRead = (length: number): boolean => {
    // New bytes must not overtake those that wait in the stream, such as the ones that `Acceptor` has inspected.
    if (socket.readableLength > 0) return socket.push(copyOf(READ_BUFFER, 0, length));
    const start = firstReader?.(READ_BUFFER, length) ?? 0;
    if (start < length) socket.emit('data', copyOf(READ_BUFFER, start, length));
    return true;
  };
  Object.assign(socket, { [bufferField]: READ_BUFFER, [callbackField]: onRead });
  handle.useUserBuffer(READ_BUFFER);
  return socket.resume();
}

/** Returns the key of a private field of Node.js, if the socket has that field and its value is null. */
function unsetFieldOf(socket: Socket, name: string): symbol | undefined {
  return Object.getOwnPropertySymbols(socket).find(
    (key) => key.description === name && Reflect.get(socket, key) === null,
  );
}

/** Copies a part of a buffer that will be reused. Short copies come from the pool of Node.js. */
export function copyOf(bytes: Buffer, start: number, end: number): Buffer {
  const piece = Buffer.allocUnsafe(end - start);
  bytes.copy(piece, 0, start, end);
  return piece;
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
  } catch (error) {
    logBug(error);
    return 0;
  }
}

/** Like {@link writeAtOnce}, for the first `length` of `bytes`. */
export function writeStart(socket: Socket, bytes: Uint8Array, length: number): number {
  const descriptor = directDescriptorOf(socket);
  try {
    return descriptor < 0 ? 0 : writeSync(descriptor, bytes, 0, length);
  } catch (error) {
    logBug(error);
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
    } catch (error) {
      // The stream waits for capacity, or reports the error.
      logBug(error);
    }
  }
  if (written < text.length) socket.write(text.slice(written), 'latin1');
}
