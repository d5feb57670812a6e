/** Creates an RDB file atomically. */
import { type FileHandle, rm, stat } from 'node:fs/promises';
import { codeOf } from '../base/kinds.js';
import { HoldfastError, ioError } from '../errors.js';
import { openPrivate } from '../files/private-files.js';
import type { Consistency } from './consistency.js';
import { NewFile } from './new-file.js';

/** A temporary file next to its final path. */
export class Output {
  readonly #path: string;
  readonly #new: NewFile;
  readonly #parts: string[] = [];

  private constructor(path: string, created: NewFile) {
    this.#path = path;
    this.#new = created;
  }

  /** Creates the temporary file. Fails early if the final path cannot be used. */
  static async for(path: string): Promise<Output> {
    try {
      return new Output(path, await NewFile.create(path));
    } catch (cause) {
      throw ioError(cause, path);
    }
  }

  /** The temporary path. */
  get temporary(): string {
    return this.#new.temporary;
  }

  /** Returns the path of another temporary file, which `discard` also removes. */
  part(): string {
    const part = `${this.temporary}.${this.#parts.length}`;
    this.#parts.push(part);
    return part;
  }

  /**
   * Syncs the file, and renames it to its final path.
   *
   * @throws HoldfastError `NOT_EMPTY` if the file lacks shards and would replace another one, which may be their only copy.
   */
  async commit({ missingShards }: Consistency = {}): Promise<void> {
    if (missingShards !== undefined && (await hasContent(this.#path))) {
      const text = `${this.#path} was not replaced, because the new file would lack the shards ${missingShards.join(', ')}`;
      throw new HoldfastError(
        'NOT_EMPTY',
        `${text}, which have no majority. Name a new file to save the others`,
      );
    }
    try {
      await this.#new.commit();
    } catch (cause) {
      throw ioError(cause, this.#path);
    }
  }

  /** Removes all temporary files. */
  async discard(): Promise<void> {
    await Promise.all([this.#new.remove(), ...this.#parts.map((path) => rm(path, { force: true }))]);
  }
}

function hasContent(path: string): Promise<boolean> {
  return stat(path).then(
    ({ size }) => size > 0,
    (error) => codeOf(error) !== 'ENOENT',
  );
}

/** Opens a file for writing. Only its owner can read it, because it may contain private data. */
export async function openForWriting(path: string): Promise<FileHandle> {
  try {
    return await openPrivate(path, 'w');
  } catch (cause) {
    throw ioError(cause, path);
  }
}
