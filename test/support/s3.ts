/** A real S3 server for a test: SeaweedFS on free ports of the loopback, ended by its process id. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryDirectory } from './cluster.ts';
import { freePort } from './ports.ts';
import { kill } from './program.ts';

const PROGRAM = process.env.HOLDFAST_TEST_WEED || 'weed';
const START_TIMEOUT_MS = 60_000;
const LOG_LENGTH_MAX = 4_000;
const PORT_FLAGS = ['master', 'volume', 'filer', 's3'].flatMap((part) => [
  `${part}.port`,
  `${part}.port.grpc`,
]);

/** The reason for skipping tests without the server. */
export const S3_MISSING = 'SeaweedFS is not installed as weed, on the PATH or in HOLDFAST_TEST_WEED';

/** Whether the server is installed. */
export const hasS3 = (): boolean => spawnSync(PROGRAM, ['version']).status === 0;

/** The variables with which the SDK may read and write. Unlike an administrator, this user creates no bucket by a put. */
export const S3_ENV = { AWS_ACCESS_KEY_ID: 'writer-key', AWS_SECRET_ACCESS_KEY: 'writer-secret' } as const;
/** The variables of a user who may only read. */
export const S3_READER_ENV = {
  AWS_ACCESS_KEY_ID: 'reader-key',
  AWS_SECRET_ACCESS_KEY: 'reader-secret',
} as const;

function identity(name: string, env: typeof S3_ENV | typeof S3_READER_ENV, actions: string[]): object {
  const credentials = [{ accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY }];
  return { name, credentials, actions };
}

/** A server with one bucket. A start takes some seconds, so the tests of a file share one, each with its own prefix. */
export class S3Server implements AsyncDisposable {
  readonly bucket = 'backups';
  readonly #dir = temporaryDirectory();
  readonly #ports: ReadonlyMap<string, number>;
  #child: ChildProcess | undefined;
  #log = '';

  private constructor(ports: ReadonlyMap<string, number>) {
    this.#ports = ports;
    const identities = [
      identity('writer', S3_ENV, ['Read', 'List', 'Write']),
      identity('reader', S3_READER_ENV, ['Read', 'List']),
    ];
    writeFileSync(join(this.#dir.path, 's3.json'), JSON.stringify({ identities }));
  }

  static async start(): Promise<S3Server> {
    const ports = new Map<string, number>();
    for (const flag of PORT_FLAGS) ports.set(flag, await freePort());
    const server = new S3Server(ports);
    try {
      await server.resume();
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
    return server;
  }

  /** Undefined while the server is stopped. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get endpoint(): string {
    return this.#url('s3.port');
  }

  /** Returns the options of an archive in the bucket. The process also needs {@link S3_ENV}. */
  archive(prefix: string): { archive: string; endpoint: string; region: string } {
    return { archive: `s3://${this.bucket}/${prefix}`, endpoint: this.endpoint, region: 'us-east-1' };
  }

  /** Kills the server. Its data stays. */
  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child !== undefined) await kill(child);
  }

  /** Starts the server with the same ports and data, and waits until it stores objects. */
  async resume(): Promise<void> {
    const dir = this.#dir.path;
    const flags = [
      ...[...this.#ports].map(([flag, port]) => `-${flag}=${port}`),
      ...['-ip=127.0.0.1', `-dir=${dir}`, '-master.telemetry=false', '-master.volumeSizeLimitMB=1024'],
      ...['-volume.max=100', '-volume.minFreeSpace=0', `-filer.localSocket=${dir}/filer.sock`],
      ...['-s3', '-s3.port.iceberg=0', `-s3.config=${dir}/s3.json`, `-s3.localSocket=${dir}/s3.sock`],
    ];
    // The server would make an administrator of the credentials in its environment.
    const env = { PATH: process.env.PATH, TMPDIR: dir };
    const child = spawn(PROGRAM, ['server', ...flags], {
      cwd: dir,
      env,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child = child;
    const record = (text: unknown) => {
      this.#log = `${this.#log}${text}`.slice(-LOG_LENGTH_MAX);
    };
    child.on('error', record).stderr.on('data', record);
    for (const endMs = performance.now() + START_TIMEOUT_MS; !(await this.#isReady()); await sleep(50)) {
      if (child.exitCode !== null || performance.now() > endMs)
        throw new Error(`SeaweedFS did not start:\n${this.#log}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.#dir.remove();
  }

  /** A bucket is a folder of the filer, so this write creates it. It succeeds once the volume server has registered. */
  async #isReady(): Promise<boolean> {
    const succeeds = async (url: string, init: RequestInit = {}) => {
      const reply = await fetch(url, { ...init, signal: AbortSignal.timeout(START_TIMEOUT_MS) });
      await reply.arrayBuffer();
      return reply.ok;
    };
    const probe = `${this.#url('filer.port')}/buckets/${this.bucket}/ready`;
    try {
      return (
        (await succeeds(`${this.endpoint}/status`)) &&
        (await succeeds(probe, { method: 'PUT', body: 'ready' })) &&
        (await succeeds(probe, { method: 'DELETE' }))
      );
    } catch {
      return false;
    }
  }

  #url(flag: string): string {
    return `http://127.0.0.1:${this.#ports.get(flag)}`;
  }
}
