/** The processes of the soak test: PM2 workers from the one-machine recipe, and a resident process that never restarts. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { Guide, type Terminal } from '../../system/deploy/guide.ts';

const WORKERS = 4;
/** While this file exists, `store.mjs` gives starting workers priority for the directory lock. */
const PREFER_WORKERS = 'prefer-workers';
const WAIT_MS = 600_000;

/** Like `until`, with enough time to load a gigabyte in every process. */
export const eventually = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  until(what, probe, 1_000, WAIT_MS);

function killAll(pids: readonly number[]): void {
  // The pid 0 would kill our own process group.
  assert(
    pids.every((pid) => pid > 0),
    'a worker has crashed',
  );
  for (const pid of pids) process.kill(pid, 'SIGKILL');
}

export class Deployment extends Guide {
  /** Where the recipe's `ecosystem.config.cjs` puts the data. */
  readonly dir = join(this.cwd, 'app-data');
  /** The port of the workers, and the port of the resident process. */
  readonly ports: number[] = [];
  #resident: Terminal | undefined;
  #killedWorkers = 0;
  #reloadedWorkers = 0;

  /** Fills the store and starts all processes, with the packages of `project`. */
  async launch(project: string, env: NodeJS.ProcessEnv): Promise<void> {
    rmSync(join(this.cwd, 'node_modules'), { recursive: true });
    symlinkSync(join(project, 'node_modules'), join(this.cwd, 'node_modules'));
    for (const file of ['app.mjs', 'store.mjs'])
      cpSync(join(import.meta.dirname, file), join(this.cwd, file));
    const config = join(this.cwd, 'ecosystem.config.cjs');
    writeFileSync(config, readFileSync(config, 'utf8').replace(/instances: \d+/, `instances: ${WORKERS}`));
    Object.assign(this.env, env, { HOLDFAST_DIR: this.dir });
    this.ports.push(await this.usePm2(), await freePort());
    await this.runStore('fill');
    writeFileSync(join(this.cwd, PREFER_WORKERS), '');
    await this.run('pm2 start ecosystem.config.cjs');
    this.#resident = this.start('node app.mjs', { PORT: String(this.ports[1]) });
    await this.#waitFor(() => [this.residentPid, ...this.workerPids()]);
  }

  get residentPid(): number {
    return this.#resident?.child.pid ?? 0;
  }

  /** The process that holds the directory lock. */
  get activePid(): number {
    return Number.parseInt(readFileSync(join(this.dir, 'lock'), 'utf8').split(' ')[1] ?? '', 10);
  }

  /** What all processes have logged. */
  get log(): string {
    return `${this.pm2Output('error')}\nThe resident process:\n${this.#resident?.output ?? ''}`;
  }

  /** How many workers have exited by themselves, for example because `open()` failed, or have failed to close in a deploy. */
  get crashes(): number {
    const exits = readFileSync(join(this.cwd, 'pm2/pm2.log'), 'utf8').match(/ exited with code .*/g) ?? [];
    // PM2 reports SIGINT for every exit that no signal caused.
    const clean = exits.filter((exit) => exit.endsWith('[0] via signal [SIGINT]'));
    return exits.length - this.#killedWorkers - Math.min(clean.length, this.#reloadedWorkers);
  }

  /** Returns 0 for a worker that PM2 is restarting. */
  workerPids(): number[] {
    return Array.from({ length: WORKERS }, (_, id) => {
      const file = join(this.cwd, `pm2/pids/app-${id}.pid`);
      return existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0;
    });
  }

  /** Asks a process one of the `QUESTIONS` of `app.mjs`. */
  async ask<T>(question: string, pid = this.residentPid): Promise<T> {
    const socketPath = join(this.cwd, `${pid}.sock`);
    const signal = AbortSignal.timeout(WAIT_MS);
    const [response] = await once(
      get({ socketPath, path: `/${question}`, agent: false, signal }),
      'response',
    );
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`${question} failed in process ${pid}: ${body}`);
    return JSON.parse(body);
  }

  /** Runs `store.mjs` as a program, and returns its output. */
  async runStore(action: 'fill' | 'digest'): Promise<string> {
    const terminal = this.start(`node store.mjs ${action}`);
    await eventually(`store.mjs ${action} has finished`, () => terminal.ended.then(() => true));
    assert.equal(await terminal.ended, 0, terminal.output);
    return terminal.output;
  }

  /** Workers that start from now on leave the directory lock with the resident process. */
  stopPreferringWorkers(): void {
    rmSync(join(this.cwd, PREFER_WORKERS), { force: true });
  }

  async deploy(): Promise<void> {
    await this.run('pm2 reload app');
    this.#reloadedWorkers += WORKERS;
    await this.#waitFor(() => this.workerPids());
  }

  /** Kills workers, and waits until their replacements serve. */
  async kill(pids: readonly number[]): Promise<void> {
    killAll(pids);
    this.#killedWorkers += pids.length;
    await this.#waitFor(() => this.workerPids());
  }

  /** Simulates the loss of the machine: kills every process, and deletes the data directory. */
  async destroy(): Promise<void> {
    // The daemon goes first, or it would restart the workers.
    const daemon = Number(readFileSync(join(this.cwd, 'pm2/pm2.pid'), 'utf8'));
    killAll([daemon, ...this.workerPids()]);
    await this.#resident?.signal('SIGKILL');
    rmSync(this.dir, { recursive: true, maxRetries: 10 });
  }

  #waitFor(pids: () => number[]): Promise<void> {
    const askAll = () => Promise.all(pids().map((pid) => this.ask('usage', pid)));
    return eventually('all processes serve', () => askAll().then(Boolean, () => false));
  }
}
