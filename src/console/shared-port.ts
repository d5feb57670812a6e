/**
 * One console for all processes that share a directory and call `serveConsole` with the same port (rule W8). Only one of
 * them listens at a time. If `node:cluster` spread the connections over all of them, the commands of
 * one `MULTI` in the page would reach different processes.
 */
import { closeSync } from 'node:fs';
import { join } from 'node:path';
import { digestOf } from '../base/digest.js';
import { openPrivateSync } from '../files/private-files.js';
import { lockUnlessTaken } from '../native/file-lock.js';
import type { Address } from '../net/address.js';

/** The right to listen on an address. It is the lock of a file, so the kernel releases it if the process is killed. */
export class SharedPort {
  #fd: number | undefined;

  private constructor(dir: string, address: Address) {
    const path = join(dir, `console-port-${digestOf(address).slice(0, 8)}`);
    closeSync(openPrivateSync(path, 'a'));
    this.#fd = openPrivateSync(path, 'r+');
  }

  /** Returns undefined if the file cannot be created. A full disk must not prevent the console that would report it. */
  static open(dir: string, address: Address): SharedPort | undefined {
    try {
      return new SharedPort(dir, address);
    } catch {
      return undefined;
    }
  }

  /** Returns whether this process may listen. It keeps that right until {@link close}. */
  tryAcquire(): boolean {
    return this.#fd !== undefined && lockUnlessTaken(this.#fd);
  }

  /** Idempotent. */
  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }
}
