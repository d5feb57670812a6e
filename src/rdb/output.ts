/** Creates an RDB file atomically. */
import { type FileHandle, rm } from 'node:fs/promises';
import { ioError } from '../errors.js';
import { openPrivate } from '../files/private-files.js';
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

  /** Syncs the file, and renames it to its final path. */
  async commit(): Promise<void> {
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

/** Opens a file for writing. Only its owner can read it, because it may contain private data. */
export async function openForWriting(path: string): Promise<FileHandle> {
  try {
    return await openPrivate(path, 'w');
  } catch (cause) {
    throw ioError(cause, path);
  }
}
