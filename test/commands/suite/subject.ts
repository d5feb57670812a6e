/**
 * What the command suites run on. They are written once, over the promised surface; a synchronous keyspace fits as it is,
 * because `await` and `for await` take plain values, too.
 */
import type { Argument, AsyncCommands, Bytes, ReplyValue, Transaction } from 'holdfast';
import { HoldfastError } from 'holdfast';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import type { BlockingCommands } from '../../../dist/commands/families/blocking.js';
import type { Commands } from '../../../dist/commands/families/table.js';
import type { Async, Bulk } from '../../../dist/commands/variants.js';

/** A surface under test. */
export interface Surface<B extends Bulk>
  extends Commands<Async<B>>,
    Pick<AsyncCommands<B>, `${'' | 'h' | 's' | 'z'}scanIterator`>,
    Pick<AsyncCommands<B>, 'transaction' | 'lock'>,
    BlockingCommands<B> {
  call(name: Bytes, ...argv: Argument[]): Promise<ReplyValue>;
  multi(): Transaction<B, 'promised', []>;
}

/** A keyspace or a store under test. */
export interface Subject {
  readonly strings: Surface<string>;
  readonly buffers: Surface<Buffer>;
  close(): Promise<void>;
}

/** Opens an empty subject. */
export type Open = () => Promise<Subject>;

/** Takes a synchronous surface for a promised one. */
export function surfaceOf<B extends Bulk>(surface: object): Surface<B> {
  return surface as Surface<B>;
}

/** Returns an `open` that always returns the same subject. It closes after the last test of the `describe`. */
export function sharedSubject(open: Open): Open {
  let opened: Promise<Subject> | undefined;
  afterAll(async () => {
    await (await opened)?.close();
  });
  return async () => {
    opened ??= open();
    return { ...(await opened), close: async () => {} };
  };
}

/** Opens a subject for the tests of a `describe`, and empties it before each. */
export function useSubject(open: Open): { readonly db: Surface<string>; readonly bytes: Surface<Buffer> } {
  let subject: Subject | undefined;
  const opened = (): Subject => {
    if (subject === undefined) throw new Error('the subject is open during tests only');
    return subject;
  };
  beforeAll(async () => {
    subject = await open();
  });
  beforeEach(async () => {
    await opened().strings.flushall();
  });
  afterAll(async () => {
    await subject?.close();
  });
  return {
    get db() {
      return opened().strings;
    },
    get bytes() {
      return opened().buffers;
    },
  };
}

/** The error that `run` throws, or rejects with. */
export async function failure(run: () => unknown): Promise<HoldfastError> {
  try {
    await run();
  } catch (error) {
    if (error instanceof HoldfastError) return error;
    throw error;
  }
  throw new Error('a HoldfastError was expected, and nothing failed');
}

/** The error that `run` throws at once: misuse does not wait for a promise. */
export function misuse(run: () => unknown): TypeError | RangeError {
  try {
    run();
  } catch (error) {
    if (error instanceof TypeError || error instanceof RangeError) return error;
    throw error;
  }
  throw new Error('a TypeError or RangeError was expected, and nothing was thrown');
}

/** A number of seconds left, rounded up to tens: tests may be slow. */
export function about(seconds: number): number {
  return seconds <= 0 ? seconds : Math.ceil(seconds / 10) * 10;
}

/**
 * Maximum time until an expired key is removed. The clock of a log can be a tick late, and the machine can be busy.
 */
export const GONE_WITHIN_MS = 10_000;

/** A value of a type that the compiler would refuse, as JavaScript callers pass it. */
export function wrong(value: unknown): never {
  return value as never;
}
