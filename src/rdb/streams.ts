/**
 * Saves and loads without a file: the bytes pass through a short native queue. These jobs wait for the network
 * most of the time, so they do not count for the limit of `whenFree`. Otherwise two peers that send to each
 * other could both lack a job to load with.
 */
import { logBug } from '../base/bugs.ts';
import {
  type NativeJob,
  type NativeLoaded,
  type NativeRdbPipe,
  type NativeRdbSnapshot,
  native,
} from '../native/addon.ts';
import { pause, resultOf, translated } from './native-jobs.ts';
import { threadsMax } from './pool.ts';

/** A write resolves when at most this number of bytes waits for the loader. */
const UNREAD_BYTES_MAX = 1024 * 1024;

/** A native job with its queue. */
interface Stream<T> {
  /** The result of the job. Rejects if the job fails, or is cancelled by {@link Stream.close}. */
  readonly ended: Promise<T>;
  /** Cancels the job unless it has ended. Resolves when no thread works for it any more. */
  close(): Promise<void>;
}

/** The bytes of a snapshot. Native threads encode them shortly before they are read. */
export interface SaveStream extends Stream<unknown> {
  /** Returns the next `bytesMax` bytes (at most 2 MiB), then the rest, and then an empty Buffer. */
  read(bytesMax: number): Promise<Buffer>;
  /** Returns the size of what is encoded but not read. It grows if writers change keys faster than they are read. */
  bufferedBytes(): number;
}

/** Loads bytes as they arrive. The keyspace changes only after {@link LoadStream.commit}. */
export interface LoadStream extends Stream<Pick<NativeLoaded, 'aux'>> {
  /** Resolves when the loader is ready for more. Rejects if the job has failed on earlier bytes. */
  write(bytes: Uint8Array): Promise<void>;
  /** Lets the job replace the keys, if the bytes are a complete file. {@link Stream.ended} has the result. */
  commit(): void;
}

/** Starts to encode a snapshot, and releases it at the end. */
export function saveStream(snapshot: NativeRdbSnapshot): SaveStream {
  const pipe = new native.RdbPipe();
  let job: NativeJob<object>;
  try {
    job = translated(() => snapshot.stream(pipe, threadsMax - 1));
  } catch (error) {
    snapshot.drop();
    throw error;
  }
  const stream = streamOf(job, pipe, '', () => snapshot.drop());
  const read = async (bytesMax: number): Promise<Buffer> => {
    while (pipe.bytes < bytesMax && job.isRunning) await pause(undefined);
    if (pipe.bytes === 0) await stream.ended;
    const bytes = Buffer.allocUnsafeSlow(Math.min(bytesMax, pipe.bytes));
    return bytes.subarray(0, pipe.read(bytes));
  };
  return { ...stream, read, bufferedBytes: () => pipe.bytes };
}

/**
 * Starts a load into a keyspace.
 *
 * @param sizeBytes - The expected size. It only determines how tables and long strings are allocated.
 * @param name - The name of the bytes in errors.
 */
export function loadStream(keyspace: number, sizeBytes: number, name: string): LoadStream {
  const pipe = new native.RdbPipe();
  const job = translated(() => native.loadPipeJob(keyspace, pipe, sizeBytes));
  const stream = streamOf(job, pipe, name);
  const write = async (bytes: Uint8Array): Promise<void> => {
    // Before the commit, the job ends only if it fails or is cancelled.
    if (!job.isRunning) await stream.ended;
    pipe.write(bytes);
    while (pipe.bytes > UNREAD_BYTES_MAX && job.isRunning) await pause(undefined);
  };
  return { ...stream, write, commit: () => pipe.end() };
}

function streamOf<T extends object>(
  job: NativeJob<T>,
  pipe: NativeRdbPipe,
  name: string,
  onEnded?: () => void,
): Stream<T> {
  const closing = new AbortController();
  const ended = resultOf(job, name, { signal: closing.signal }).finally(onEnded);
  const settled = ended.catch(logBug);
  const close = async (): Promise<void> => {
    closing.abort();
    await settled;
    pipe.clear();
  };
  return { ended, close };
}
