/** Common code of the commands for RDB files: progress, signals, and file errors. */

import { basename } from 'node:path';
import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { printableJson } from '../../base/printable.ts';
import { closePool, type Watched } from '../../rdb/index.ts';
import type { RdbSource } from '../../rdb/source.ts';
import { FileError, UsageError } from '../common/failure.ts';
import { abortOnInterrupt } from '../common/interrupt.ts';
import { ProgressLine } from '../common/progress.ts';

/** A command in progress. */
export interface About {
  /** The verb for the progress line. */
  verb: string;
  path: string;
  /** Whether the command prints during its work. */
  isPrinting?: boolean;
}

/** The options that every tool accepts. */
export type WorkOptions = Required<Watched>;

let isStdinTaken = false;

/** Returns the source for an argument. `-` stands for stdin, which can be used once. */
export function sourceOf(path: string): RdbSource {
  if (path !== '-') return path;
  if (isStdinTaken) throw new UsageError('only one of the files can be stdin');
  isStdinTaken = true;
  return process.stdin;
}

/** Runs `work` until a signal aborts it. Then it removes `progress`, and frees what would keep the process alive. */
export async function interruptibly<T>(
  progress: ProgressLine,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ending = new AbortController();
  const listening = abortOnInterrupt(ending);
  try {
    return await work(ending.signal);
  } finally {
    progress.end();
    listening.stop();
    // An aborted read from stdin would keep the process alive.
    if (isStdinTaken) process.stdin.destroy();
    await closePool();
  }
}

/** Runs a command. A signal aborts it, and it removes incomplete files. */
export function runTool<T>(
  { verb, path, isPrinting = false }: About,
  work: (options: WorkOptions) => Promise<T>,
): Promise<T> {
  const progress = new ProgressLine(`${verb} ${path === '-' ? 'stdin' : basename(path)}`, isPrinting);
  return interruptibly(progress, (signal) =>
    work({ signal, onProgress: (done, total) => progress.show(done, total) }).catch((error) => {
      signal.throwIfAborted();
      rethrowBug(error);
      throw asTrouble(error);
    }),
  );
}

function asTrouble(error: unknown): unknown {
  if (!(error instanceof HoldfastError) || error.code !== 'IO') return error;
  return new FileError('IO', error.message, { cause: error.cause ?? error });
}

/**
 * Formats a key as a single word: unchanged if it is plain, otherwise quoted. Bytes that are no UTF-8 are
 * printed as `\xe9`.
 */
export function shownKey(key: Buffer): string {
  const text = key.toString();
  if (/^[\x21-\x7e]+$/.test(text)) return text;
  if (Buffer.from(text).equals(key)) return printableJson(text);
  const told = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16)}`;
  return JSON.stringify(key.toString('latin1')).replaceAll(/[\x7f-\xff]/g, told);
}

/** Formats a text from a file. It is quoted if it is empty, or contains control characters. */
export function shownText(text: string): string {
  return text === '' || /\p{Cc}/u.test(text) ? printableJson(text) : text;
}

/** Returns the number and the noun: `1 key`, `2 keys`. */
export function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`;
}
