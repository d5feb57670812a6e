/**
 * One console for all processes that share a directory and call `serveConsole` with the same port (rule W8). Only one of
 * them listens at a time. If `node:cluster` spread the connections over all of them, the commands of
 * one `MULTI` in the page would reach different processes.
 */
import { closeSync } from 'node:fs';
import { join } from 'node:path';
import { rethrowBug } from '../base/bugs.ts';
import { digestOf } from '../base/digest.ts';
import { lockUnlessTaken } from '../native/file-lock.ts';
import type { Address } from '../net/address.ts';
import { OPEN_OR_CREATE } from '../platform/files.ts';
import { openPrivateSync } from '../platform/private-files.ts';

/** The right to listen on an address. It is the lock of a file, so the kernel releases it if the process is killed. */
export class SharedPort {
  readonly #path: string;
  #fd: number | undefined;

  constructor(dir: string, address: Address) {
    this.#path = join(dir, `console-port-${digestOf(address).slice(0, 8)}`);
  }

  /** Returns whether this process may listen. It keeps that right until {@link release}. */
  tryAcquire(): boolean {
    try {
      this.#fd ??= openPrivateSync(this.#path, OPEN_OR_CREATE);
    } catch (error) {
      rethrowBug(error);
      // A full disk must not prevent the console that would report it. Only one process can bind the port anyway.
      return true;
    }
    return lockUnlessTaken(this.#fd);
  }

  /** Idempotent. */
  release(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }
}
