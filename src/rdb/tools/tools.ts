/** Runs the native RDB tools on any thread: reads the sources, and writes the results. */
import { type NativeRdbConvertOptions, native } from '../../native/addon.ts';
import { step } from '../corrupt.ts';
import { feed, type Listener, type OpenSource } from '../source.ts';
import type { Converted } from './convert.ts';
import type { InspectOptions, Report } from './inspect.ts';
import type { OpenTarget } from './target.ts';

/** The options of `inspectRdb` that the native tool needs, with their defaults. */
export type InspectToolOptions = Required<Pick<InspectOptions, 'biggest' | 'slots'>>;

/** Size of a write to a file. */
const WRITE_BYTES = 1024 * 1024;

/** Approximate size of a batch of differences. */
const DIFF_BATCH_BYTES = 64 * 1024;

/** Returns the statistics of a file. */
export async function inspectFrom(
  source: OpenSource,
  toolOptions: InspectToolOptions,
  listener: Listener,
): Promise<Report> {
  const tool = new native.RdbInspect(toolOptions);
  const push = (chunk: Uint8Array) => step(source.name, tool, () => tool.push(chunk));
  const { bytes, trailingBytes } = await feed(source, push, listener);
  return { bytes, trailingBytes, ...JSON.parse(step(source.name, tool, () => tool.finish())) };
}

/** Compares two files. Returns batches for `differencesIn`. */
export async function* diffFrom(
  before: OpenSource,
  after: OpenSource,
  folder: string,
  listener: Listener,
): AsyncGenerator<Uint8Array, void, undefined> {
  const tool = new native.RdbDiff(folder);
  const total =
    before.total === undefined || after.total === undefined ? undefined : before.total + after.total;
  let done = 0;
  for (const source of [before, after]) {
    const push = (chunk: Uint8Array) => step(source.name, tool, () => tool.push(chunk));
    const { bytes, trailingBytes } = await feed(source, push, listener, done, total);
    step(source.name, tool, () => tool.finish());
    done += bytes + trailingBytes;
  }
  for (;;) {
    const batch = step('', tool, () => tool.next(DIFF_BATCH_BYTES));
    if (batch.length === 0) return;
    listener.progress(done, total);
    yield batch;
  }
}

/** Converts a file. The target is opened last, and discarded if anything fails afterwards. */
export async function convertFrom(
  source: OpenSource,
  openTarget: () => Promise<OpenTarget>,
  toolOptions: NativeRdbConvertOptions,
  listener: Listener,
): Promise<Converted> {
  const tool = new native.RdbConvert(toolOptions);
  const buffers = [Buffer.allocUnsafeSlow(WRITE_BYTES), Buffer.allocUnsafeSlow(WRITE_BYTES)];
  const target = await openTarget();
  let writing: Promise<void> = Promise.resolve();
  /** Parses a chunk, and writes the output. Fills a buffer while the other one is written. */
  const push = async (chunk: Uint8Array) => {
    const taken = step(source.name, tool, () => tool.push(chunk));
    for (;;) {
      const [buffer = Buffer.alloc(0)] = buffers;
      const count = tool.read(buffer);
      if (count === 0) return taken;
      const written = buffer.subarray(0, count);
      await writing;
      writing = target.write(target.keeps ? Uint8Array.from(written) : written);
      // Catch-all: it is awaited after the next buffer was filled, which may fail first.
      writing.catch(() => {});
      buffers.reverse();
    }
  };
  try {
    await feed(source, push, listener);
    // Finish parsing first: a defect of the file takes precedence over a failed write.
    const last = step(source.name, tool, () => tool.finish());
    await writing;
    await target.write(last);
    await target.commit();
  } catch (error) {
    // Catch-all: the application's stream can throw anything, and the caller gets the first error.
    await writing.catch(() => {});
    await target.discard();
    throw error;
  }
  const [keys = 0, keysLeftOut = 0, bytes = 0] = tool.counts;
  return { keys, keysLeftOut, unsupported: tool.unsupported, bytes };
}

/** Converts a file to JSON text. */
export async function* jsonFrom(
  source: OpenSource,
  canonical: boolean,
  folder: string,
  listener: Listener,
): AsyncGenerator<Uint8Array, void, undefined> {
  const tool = new native.RdbJson(canonical, folder);
  let done = 0;
  for await (const chunk of source.chunks) {
    const text = step(source.name, tool, () => tool.push(chunk));
    done += chunk.length;
    listener.progress(done, source.total);
    if (text.length > 0) yield text;
  }
  for (;;) {
    const text = step(source.name, tool, () => tool.finish());
    if (text.length === 0) return;
    yield text;
  }
}
