/** Child processes of Node.js whose functions a test or a benchmark calls. */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { kill } from './program.ts';

/** How a script is started. */
export interface ScriptOptions {
  readonly args?: readonly string[];
  /** A command that runs Node.js, such as `nsenter` with its arguments. */
  readonly prefix?: readonly string[];
  /** Options of Node.js, such as `--expose-gc`. */
  readonly nodeOptions?: readonly string[];
  /** Variables in addition to those of this process. */
  readonly env?: NodeJS.ProcessEnv;
  /** Whether the process leads a new process group. Only the harness of the benchmarks sets it, because it ends processes by group. */
  readonly detached?: boolean;
  /** Default: `ignore`, because a benchmark draws its progress there. */
  readonly stdout?: 'ignore' | 'inherit';
}

/** Starts a file of TypeScript or JavaScript with a channel for messages. The process shares stderr with its parent. */
export function forkScript(script: URL, options: ScriptOptions = {}): ChildProcess {
  const { args = [], prefix = [], nodeOptions = [], env = {}, detached = false, stdout = 'ignore' } = options;
  const [execPath = '', ...execArgv] = [...prefix, process.execPath, ...nodeOptions];
  return fork(fileURLToPath(script), args, {
    execPath,
    execArgv,
    detached,
    env: { ...process.env, ...env },
    stdio: ['ignore', stdout, detached ? 'pipe' : 'inherit', 'ipc'],
    serialization: 'advanced',
  });
}

/** The functions that a script offers to its parent. Arguments and results are copied like `structuredClone`. */
export type Functions = Readonly<Record<string, (...args: never[]) => unknown>>;

/** Why a call has failed. The code is `EXIT` if the process has ended. */
export interface Failure {
  readonly code?: string | undefined;
  readonly message: string;
}

// `peer-process.mjs` uses these messages, too.
type Request = { readonly id: number; readonly method: string; readonly args: never[] };
type Reply = { readonly id: number; readonly value?: unknown; readonly error?: Failure };

/** Offers `functions` to the {@link Script} in the parent process. This process exits when its parent does. */
export function serve(functions: Functions): void {
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ id, method, args }: Request) => {
    try {
      const called = functions[method];
      if (called === undefined) throw new RangeError(`the script has no function ${method}`);
      process.send?.({ id, value: await called(...args) } satisfies Reply);
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      process.send?.({ id, error: { message } } satisfies Reply);
    }
  });
}

/** A child process that has called {@link serve} with functions of the type `F`. */
export class Script<F extends Functions> {
  readonly process: ChildProcess;
  readonly #calls = new Map<number, (reply: Reply) => void>();
  #nextId = 0;
  /** How the process has ended. A later call would otherwise report only that the channel is closed. */
  #ending: string | undefined;

  constructor(script: URL, options: ScriptOptions = {}) {
    this.process = forkScript(script, options);
    this.process.on('message', (reply: Reply) => this.#settle(reply));
    this.process.on('error', (error) => this.#failAll(error.message));
    this.process.on('exit', (code, signal) => {
      this.#ending = `the process ended with ${signal ?? code}`;
      this.#failAll(this.#ending);
    });
  }

  /** Calls a function in the process. Rejects if the function throws or the process ends. */
  call<Name extends keyof F & string>(
    name: Name,
    ...args: Parameters<F[Name]>
  ): Promise<Awaited<ReturnType<F[Name]>>> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      this.#calls.set(id, ({ value, error }) => {
        if (error === undefined) resolve(value as Awaited<ReturnType<F[Name]>>);
        else reject(this.errorOf(name, error));
      });
      this.process.send({ id, method: name, args }, (error) => {
        if (error) this.#settle({ id, error: { code: 'EXIT', message: this.#ending ?? error.message } });
      });
    });
  }

  /** Kills the process, and resolves when it has exited. */
  stop(): Promise<void> {
    return kill(this.process);
  }

  /** Returns the error with which the call of `name` rejects. */
  protected errorOf(name: string, { message }: Failure): Error {
    return new Error(`${name}: ${message}`);
  }

  #settle(reply: Reply): void {
    this.#calls.get(reply.id)?.(reply);
    this.#calls.delete(reply.id);
  }

  #failAll(message: string): void {
    for (const id of this.#calls.keys()) this.#settle({ id, error: { code: 'EXIT', message } });
  }
}
