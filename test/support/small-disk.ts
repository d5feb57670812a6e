/** A file system that a test can fill. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { temporaryDirectory } from './cluster.ts';
import { PeerProcess } from './processes.ts';

const unshare = ['unshare', '--user', '--map-root-user', '--mount'];

/** A small disk, and a process that uses it. */
export class SmallDisk implements AsyncDisposable {
  readonly #directory: ReturnType<typeof temporaryDirectory>;
  /** Mounted the disk, which exists until the input of this process ends. */
  readonly #holder: ChildProcess;
  readonly dir: string;
  peer: PeerProcess;

  private constructor(directory: ReturnType<typeof temporaryDirectory>, holder: ChildProcess) {
    this.#directory = directory;
    this.#holder = holder;
    this.dir = join(directory.path, 'store');
    this.peer = this.startPeer();
  }

  static async create(): Promise<SmallDisk> {
    const directory = temporaryDirectory();
    const mount = 'mount -t tmpfs -o size=4m tmpfs "$0" && echo ready && exec cat';
    const [command = '', ...args] = [...unshare, 'sh', '-c', mount, directory.path];
    const holder = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    await once(holder.stdout, 'data');
    return new SmallDisk(directory, holder);
  }

  /** The prefix that lets a command see the disk. */
  get enter(): string[] {
    return ['nsenter', `--target=${this.#holder.pid}`, '--user', '--mount', '--preserve-credentials'];
  }

  /** Starts a further process that sees the disk. The caller has to end it. */
  startPeer(prefix: readonly string[] = []): PeerProcess {
    return new PeerProcess(this.#directory.path, [...this.enter, ...prefix]);
  }

  /** Kills the process and starts another. */
  async restart(): Promise<void> {
    await this.peer.kill();
    this.peer = this.startPeer();
  }

  /** The root directory of the processes that see the disk. */
  get root(): string {
    return `/proc/${this.#holder.pid}/root`;
  }

  get #ballast(): string {
    return join(this.root, this.#directory.path, 'ballast');
  }

  /** Leaves no room. */
  fill(): void {
    const fd = openSync(this.#ballast, 'w');
    const chunk = Buffer.alloc(4_096);
    try {
      while (writeSync(fd, chunk) > 0);
    } catch (error) {
      expect(error).toMatchObject({ code: 'ENOSPC' });
    } finally {
      closeSync(fd);
    }
  }

  free(): void {
    rmSync(this.#ballast);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.peer.kill();
    const exit = once(this.#holder, 'exit');
    this.#holder.stdin?.end();
    await exit;
    this.#directory.remove();
  }
}
