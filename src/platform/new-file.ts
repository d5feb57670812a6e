/**
 * Creates files atomically: a file is complete when it appears under its path. The native code for saves does
 * the work.
 */

import { rm } from 'node:fs/promises';
import { tagged } from '../base/error-tags.ts';
import { HoldfastError, ioError } from '../base/errors.ts';
import { systemError } from '../base/system-error.ts';
import { type NativeRdbNewFile, native } from '../native/addon.ts';
import { checkSavePath } from './ownership.ts';

/** A new file under a temporary name. The caller opens it by that name to write it. */
export class NewFile {
  readonly #path: string;
  readonly #file: NativeRdbNewFile;
  readonly #parts: string[] = [];

  private constructor(path: string, file: NativeRdbNewFile) {
    this.#path = path;
    this.#file = file;
  }

  /**
   * Creates the temporary file next to `path`. If `path` is a symbolic link, the link is kept, and its target
   * is replaced. Only its owner can read the file. If it replaces another one, it gets the permissions of
   * that one when it is complete.
   *
   * @throws HoldfastError `IO` if `path` is not a regular file, if it breaks rule I8 in a data directory, or for an error of the system.
   */
  static async create(path: string): Promise<NewFile> {
    await checkSavePath(path);
    return new NewFile(path, await answerOf(() => native.newFile(path), path, 'open'));
  }

  /** The temporary path. */
  get temporary(): string {
    return this.#file.temporary;
  }

  /** Returns the path of another temporary file, which {@link remove} also removes. */
  part(): string {
    const part = `${this.temporary}.${this.#parts.length}`;
    this.#parts.push(part);
    return part;
  }

  /** Syncs the file, and renames it to its final path. */
  async commit(): Promise<void> {
    await answerOf(() => this.#file.takePlace(), this.#path, 'rename');
  }

  /** Removes the parts, and the file unless it was already renamed. */
  async remove(): Promise<void> {
    await Promise.all([this.#file.remove(), ...this.#parts.map((path) => rm(path, { force: true }))]);
  }
}

/** `call` resolves to the result, a negative `errno`, or the reason why there is no result. */
async function answerOf<T>(
  call: () => Promise<T | number | string>,
  path: string,
  syscall: string,
): Promise<T> {
  const answer = await ofFile(path, call);
  if (typeof answer === 'number') throw ioError(systemError(answer, syscall, path), path);
  if (typeof answer === 'string') throw tagged('notAFile', new HoldfastError('IO', `${path}: ${answer}`));
  return answer;
}

/** Runs an operation on the file at `path`, and converts its errors to `IO`. */
export async function ofFile<T>(path: string, operation: () => Promise<T>): Promise<T> {
  try {
    return await operation();
  } catch (cause) {
    throw ioError(cause, path);
  }
}
