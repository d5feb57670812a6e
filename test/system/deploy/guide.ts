/** Runs the shell commands of a guide in a project of its own, with free ports. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { blocksOf, makeProject, ROOT } from '../../support/markdown.ts';
import { freePort } from '../../support/ports.ts';
import { type Running, startProgram } from '../../support/program.ts';

/** Options for `expect.poll`. */
export const WAIT = { timeout: 60_000, interval: 10 };

/** Returns the lines of the `sh` blocks in a section of a page, including its subsections. */
export function commandsOf(heading: string, page = 'reference/deployment.md'): string[] {
  const sections = readFileSync(join(ROOT, 'docs', page), 'utf8').split(/^## /m);
  const section = sections.find((found) => found.startsWith(`${heading}\n`)) ?? '';
  const blocks = blocksOf(section).filter(({ language }) => language === 'sh');
  if (blocks.length === 0) throw new Error(`${page} has no commands under "${heading}"`);
  return blocks.flatMap((block) => block.text.trim().split('\n'));
}

/** Returns the files that a page tells the reader to save, keyed by name. */
export function filesOf(page: string): Map<string, string> {
  const markdown = readFileSync(join(ROOT, 'docs', page), 'utf8');
  const found = markdown.matchAll(/Save [^\n]* as `([\w./]+)`:\n\n```\w+\n(.*?)^```$/gms);
  return new Map([...found].map(([, name = '', content = '']) => [name, content]));
}

/** Returns both sides of the diffs of a page, keyed by file name. Each diff must show its whole file. */
export function diffsOf(page: string): Map<string, { before: string; after: string }> {
  const markdown = readFileSync(join(ROOT, 'docs', page), 'utf8');
  const found = markdown.matchAll(/`([\w.]+)`:\n\n```diff\n(.*?)^```$/gms);
  const sidesOf = (diff: string) => ({
    before: diff.replaceAll(/^(\+.*\n|.)/gm, ''),
    after: diff.replaceAll(/^(-.*\n|.)/gm, ''),
  });
  return new Map([...found].map(([, name = '', diff = '']) => [name, sidesOf(diff)]));
}

/** A command that keeps running. */
export class Terminal {
  /** Resolves to the exit code. */
  readonly ended: Promise<number | null>;
  readonly child: ChildProcess;
  readonly #running: Running;

  constructor(line: string, options: { cwd: string; env: NodeJS.ProcessEnv }) {
    this.#running = startProgram('sh', ['-c', `exec ${line}`], { ...options, detached: true });
    this.child = this.#running.child;
    this.ended = this.#running.ended.then(({ exitCode }) => exitCode);
  }

  get output(): string {
    return this.#running.output();
  }

  /** Sends a signal to all processes of the command, as a terminal does. Resolves to the exit code. */
  signal(signal: NodeJS.Signals): Promise<number | null> {
    const { pid, exitCode, signalCode } = this.child;
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, signal);
    return this.ended;
  }
}

/** A directory with holdfast and the files of `deploy/node`. */
export class Guide implements AsyncDisposable {
  readonly cwd = makeProject();
  readonly env: NodeJS.ProcessEnv;
  /** Texts of the page, and what replaces them in commands. */
  readonly replaced = new Map<string, string>();
  readonly #terminals: Terminal[] = [];
  #hasPm2 = false;

  constructor() {
    const bin = join(this.cwd, 'bin');
    mkdirSync(bin);
    // The real npx needs a second for each command.
    const npx = `#!/bin/sh\nshift\nexec '${process.execPath}' '${ROOT}dist/cli/main.js' "$@"\n`;
    writeFileSync(join(bin, 'npx'), npx, { mode: 0o755 });
    cpSync(join(ROOT, 'deploy/node'), this.cwd, { recursive: true });
    this.env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, no_proxy: '127.0.0.1', NO_COLOR: '1' };
  }

  /** Replaces a port of the page with a free one, and returns that. */
  async movePort(port: number): Promise<number> {
    const free = await freePort();
    this.replaced.set(String(port), String(free));
    return free;
  }

  /** Provides `pm2` from `test/libraries`, with a daemon that stops with this project. Returns the application's port. */
  async usePm2(): Promise<number> {
    const port = await this.movePort(3000);
    this.#hasPm2 = true;
    Object.assign(this.env, {
      PORT: String(port),
      PATH: `${this.env.PATH}:${join(ROOT, 'test/libraries/node_modules/.bin')}`,
      PM2_HOME: join(this.cwd, 'pm2'),
      HOME: this.cwd,
      // Without these two, PM2 asks a server for its newest version.
      PM2_DISCRETE_MODE: 'true',
      PM2_DISABLE_VERSION_CHECK: 'true',
    });
    return port;
  }

  /** Returns what all PM2 workers have written to stdout or to stderr. */
  pm2Output(stream: 'out' | 'error'): string {
    const folder = join(this.cwd, 'pm2/logs');
    const files = existsSync(folder) ? readdirSync(folder).filter((name) => name.includes(`-${stream}`)) : [];
    return files.map((name) => readFileSync(join(folder, name), 'utf8')).join('');
  }

  /** Runs a command, which must succeed. Its output must contain the text of a comment `# prints ...`. */
  async run(line: string): Promise<string> {
    const { cwd, env } = this;
    const { stdout } = await promisify(execFile)('sh', ['-c', this.localize(line)], { cwd, env });
    assert(stdout.includes(line.split('# prints ')[1] ?? ''), `${line}\n${stdout}`);
    return stdout;
  }

  /** Starts a command in a new terminal. */
  start(line: string, env: NodeJS.ProcessEnv = {}): Terminal {
    const terminal = new Terminal(this.localize(line), { cwd: this.cwd, env: { ...this.env, ...env } });
    this.#terminals.push(terminal);
    return terminal;
  }

  /** Applies {@link replaced} to a command or file from the page. */
  localize(line: string): string {
    return line.replaceAll(/[\d.]+:\d+|\d+|\b[A-Z]+_ID\b/g, (found) => {
      return this.replaced.get(found) ?? found.replace(/\d+$/, (port) => this.replaced.get(port) ?? port);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#terminals.map((terminal) => terminal.signal('SIGKILL')));
    if (this.#hasPm2) await this.start('pm2 kill').ended;
    rmSync(this.cwd, { recursive: true, force: true });
  }
}

/** Returns the body of a request to `app.mjs`, over a new connection. */
export async function visit(port: number, path = '/'): Promise<string> {
  const signal = AbortSignal.timeout(WAIT.timeout);
  const [response] = await once(get({ host: '127.0.0.1', port, path, agent: false, signal }), 'response');
  return text(response);
}

/** Repeats `increment` while `work` runs. No call may fail, and each must count once. */
export async function whileCounting(
  increment: () => Promise<unknown>,
  work: () => Promise<unknown>,
): Promise<void> {
  let isDone = false;
  const count = async () => {
    for (let next = Number(await increment()) + 1; !isDone; next++)
      assert.equal(Number(await increment()), next);
  };
  const working = work().finally(() => {
    isDone = true;
  });
  for (const result of await Promise.allSettled([count(), working]))
    if (result.status === 'rejected') throw result.reason;
}
