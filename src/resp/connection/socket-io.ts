/**
 * Reads and writes that bypass the streams of Node.js. For a short request, these streams take more time than the
 * command: they allocate memory for each read, and an object for each write.
 */
import { writeSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';

/** Node.js has no public access to the handle of a socket. */
type WithHandle = Duplex & { _handle?: { fd: number; writeQueueSize: number } | null };

/** All sockets of a thread read into this buffer. */
const READ_BUFFER = Buffer.allocUnsafeSlow(64 * 1024);

/** Returns the file descriptor of an open socket, or a negative number. */
export function descriptorOf(socket: WithHandle): number {
  return socket._handle?.fd ?? -1;
}

/** Returns the bytes of a started write that the system has not taken. `writableLength` only falls when the write ends. */
export function unwrittenBytesOf(socket: WithHandle): number {
  return socket._handle?.writeQueueSize ?? 0;
}

/**
 * Replaces a socket that has not read anything by one with the option `onread`, which servers do not have. The new
 * socket also emits `data`.
 */
export function withSharedReadBuffer(accepted: Socket & WithHandle): Socket {
  const { _handle: handle } = accepted;
  if (!handle) return accepted;
  accepted._handle = null;
  accepted.destroy();
  const callback = (length: number): void => {
    const piece = Buffer.allocUnsafe(length);
    READ_BUFFER.copy(piece, 0, 0, length);
    socket.emit('data', piece);
  };
  const options = { handle, allowHalfOpen: true, onread: { buffer: READ_BUFFER, callback } };
  const socket = new Socket(options as SocketConstructorOpts);
  return socket;
}

/** Writes a text with one character for each byte. The stream takes the bytes that the system does not accept at once. */
export function writeText(socket: Duplex, text: string): void {
  // A write to the descriptor of a TLS socket would bypass the encryption.
  const descriptor = socket instanceof TLSSocket ? -1 : descriptorOf(socket);
  let written = 0;
  if (descriptor >= 0 && socket.writableLength === 0 && socket.writableCorked === 0) {
    try {
      written = writeSync(descriptor, text, null, 'latin1');
    } catch {
      // The stream waits for capacity, or reports the error.
    }
  }
  if (written < text.length) socket.write(text.slice(written), 'latin1');
}
