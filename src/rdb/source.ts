/** Opens the sources of RDB files. */

import { open as openDescriptor } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { isSharedArrayBuffer, isUint8Array } from 'node:util/types';
import { logBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { isUrl } from '../base/kinds.ts';
import { checkPermission } from '../base/permissions.ts';
import { nextTurn } from '../base/timers.ts';
import { untilAborted } from '../base/wait.ts';
import { READ_WITHOUT_WAITING } from '../platform/files.ts';
import { asFailure } from './corrupt.ts';
import { closedIfDropped } from './dropped.ts';

/** An RDB file: its path, its bytes, or a stream of chunks, such as a Readable or a socket. */
export type RdbSource = string | URL | Uint8Array | AsyncIterable<Uint8Array>;

/** Size of a read on a worker thread. */
const READ_BYTES = 1024 * 1024;
/** Size of a read on the calling thread. Limits the time between two turns of its event loop. */
const SLICE_BYTES = 128 * 1024;

/** An opened source. */
export interface OpenSource {
  /** The name in error messages: the path, or an empty string. */
  readonly name: string;
  /** Size of the source, if known. */
  readonly total: number | undefined;
  /** Each chunk is valid until the next one is requested. */
  readonly chunks: AsyncGenerator<Uint8Array, void, undefined>;
}

/** Returns the path of a source, or `undefined` if it is no path. */
export function pathOf(source: unknown): string | undefined {
  if (typeof source === 'string') return source;
  return isUrl(source) ? fileURLToPath(source) : undefined;
}

/** Opens a source for the calling thread. The signal aborts waiting for a chunk. */
export async function openSource(source: RdbSource, signal?: AbortSignal): Promise<OpenSource> {
  const path = pathOf(source);
  if (path !== undefined) return openFile(path, { bytesMax: SLICE_BYTES, signal });
  if (isUint8Array(source)) {
    return { name: '', total: source.length, chunks: slices([source]) };
  }
  if (typeof source !== 'object' || source === null || !(Symbol.asyncIterator in source)) {
    throw new TypeError('source must be a path, bytes, or an async iterable of bytes');
  }
  return { name: '', total: undefined, chunks: slices(impatient(source, signal)) };
}

/** Returns the chunks of a stream until the signal is aborted, even if the stream never sends another one. */
async function* impatient(
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const chunks = source[Symbol.asyncIterator]();
  try {
    for (;;) {
      signal?.throwIfAborted();
      const { value, done } = await untilAborted(chunks.next(), signal);
      if (done) return;
      yield value;
    }
  } finally {
    // Not awaited, because a silent stream may never end.
    // Catch-all: the application's stream can throw anything.
    chunks.return?.().catch(() => {});
  }
}

async function* slices(
  source: AsyncIterable<Uint8Array> | Uint8Array[],
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const chunk of source) {
    if (!isUint8Array(chunk)) throw new TypeError('the source must return Uint8Arrays');
    for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
      if (at > 0) await nextTurn();
      const slice = chunk.subarray(at, at + SLICE_BYTES);
      // Another thread could change shared memory while native code reads it.
      yield isSharedArrayBuffer(chunk.buffer) ? Uint8Array.from(slice) : slice;
    }
  }
}

export interface OpenFileOptions {
  /** Maximum size of a chunk. */
  bytesMax?: number;
  /** Offset of the first byte. Ignored for pipes. */
  from?: number;
  /** Aborts waiting for a chunk. */
  signal?: AbortSignal | undefined;
}

/**
 * Opens a file. Its descriptor is opened for the first chunk, and closed after the last one or when the
 * reader stops.
 */
export async function openFile(
  path: string,
  { bytesMax = READ_BYTES, from = 0, signal }: OpenFileOptions = {},
): Promise<OpenSource> {
  try {
    const found = await stat(path);
    if (found.isDirectory()) throw new HoldfastError('IO', `${path}: it is a directory`);
    if (found.isFIFO()) return { name: path, total: undefined, chunks: pipeChunks(path, signal) };
    const isFile = found.isFile();
    return {
      name: path,
      total: isFile ? Math.max(found.size - from, 0) : undefined,
      // Devices have no positions.
      chunks: fileChunks(path, bytesMax, isFile ? from : null),
    };
  } catch (error) {
    throw asFailure(error, path);
  }
}

/** Reads a pipe as a socket. As a file, a silent pipe would block a thread that cannot be woken. */
async function* pipeChunks(
  path: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    signal?.throwIfAborted();
    checkPermission('net', 'the socket that reads a pipe');
    const fd = await promisify(openDescriptor)(path, READ_WITHOUT_WAITING);
    yield* socketChunks(new Socket({ fd, readable: true, writable: false }), signal);
  } catch (error) {
    throw asFailure(error, path);
  }
}

/** The socket keeps the process alive only while the reader waits for a chunk. */
async function* socketChunks(
  socket: Socket,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const guard = closedIfDropped({ close: () => socket.destroy() });
  try {
    for await (const chunk of impatient(socket, signal)) {
      socket.unref();
      yield chunk;
      socket.ref();
    }
  } finally {
    await guard.close();
  }
}

async function* fileChunks(
  path: string,
  bytesMax: number,
  from: number | null,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    const file = await open(path, 'r');
    const guard = closedIfDropped(file);
    try {
      yield* readAhead(file, bytesMax, from);
    } finally {
      await guard.close();
    }
  } catch (error) {
    throw asFailure(error, path);
  }
}

/** Reads the next chunk while the current one is processed. */
async function* readAhead(
  file: FileHandle,
  bytesMax: number,
  from: number | null,
): AsyncGenerator<Uint8Array, void, undefined> {
  let filled = Buffer.allocUnsafe(bytesMax);
  let free = Buffer.allocUnsafe(bytesMax);
  let position = from;
  const read = () => {
    const reading = file.read(filled, 0, bytesMax, position);
    // Catch-all: the error is thrown below, unless the reader has stopped.
    reading.catch(() => {});
    return reading;
  };
  let reading = read();
  try {
    for (;;) {
      const { bytesRead } = await reading;
      if (bytesRead === 0) return;
      if (position !== null) position += bytesRead;
      const chunk = filled.subarray(0, bytesRead);
      [filled, free] = [free, filled];
      reading = read();
      yield chunk;
    }
  } finally {
    await reading.catch(logBug);
  }
}

/** Receives progress. Can throw to end the work. */
export interface Listener {
  progress(done: number, total: number | undefined): void;
}

/** Sizes of a file and of the data after it. */
export interface Trailing {
  /** Size of the file up to the end of its checksum. */
  bytes: number;
  /** Number of bytes after the file. */
  trailingBytes: number;
}

/**
 * Passes a source to `push`, which returns the number of bytes that belong to the file. It also receives the bytes
 * after the file, because the native reader decides whether they are acceptable.
 */
export async function feed(
  source: OpenSource,
  push: (chunk: Uint8Array) => number | Promise<number>,
  listener: Listener,
  done = 0,
  total = source.total,
): Promise<Trailing> {
  let bytes = 0;
  let read = 0;
  for await (const chunk of source.chunks) {
    bytes += await push(chunk);
    read += chunk.length;
    listener.progress(done + read, total);
  }
  return { bytes, trailingBytes: read - bytes };
}
