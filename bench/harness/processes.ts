/** Child processes that run a TypeScript file, and calls of their functions. */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** How a script is started. */
export interface ScriptOptions {
  readonly args?: readonly string[];
  /** A command that runs Node.js, such as `nsenter` with its arguments. */
  readonly prefix?: readonly string[];
  /** Options of Node.js, such as `--expose-gc`. */
  readonly nodeOptions?: readonly string[];
  /** Variables in addition to those of this process. */
  readonly env?: NodeJS.ProcessEnv;
  /** Whether the process leads a new process group. Only the harness sets it, because it ends processes by group. */
  readonly detached?: boolean;
}

/** Starts a TypeScript file with a channel for messages. The process shares only stderr with its parent. */
export function forkScript(script: URL, options: ScriptOptions = {}): ChildProcess {
  const { args = [], prefix = [], nodeOptions = [], env = {}, detached = false } = options;
  // A compiled script needs no loader, which would add a thread and its memory to the figures.
  const loader = script.pathname.endsWith('.ts') ? ['--import', import.meta.resolve('tsx')] : [];
  const [execPath = '', ...execArgv] = [...prefix, process.execPath, ...nodeOptions, ...loader];
  return fork(fileURLToPath(script), args, {
    execPath,
    execArgv,
    detached,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', detached ? 'pipe' : 'inherit', 'ipc'],
    serialization: 'advanced',
  });
}

/** Kills a process, even a stopped one, and resolves when it has exited. */
export async function kill(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exit;
}

/** The functions that a script offers to its parent. Arguments and results are copied like `structuredClone`. */
export type Functions = Readonly<Record<string, (...args: never[]) => unknown>>;

type Request = { readonly id: number; readonly name: string; readonly args: never[] };
type Reply = { readonly id: number; readonly value?: unknown; readonly error?: string };

/** Offers `functions` to the {@link Script} in the parent process. This process exits when its parent does. */
export function serve(functions: Functions): void {
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ id, name, args }: Request) => {
    try {
      const called = functions[name];
      if (called === undefined) throw new RangeError(`the script has no function ${name}`);
      process.send?.({ id, value: await called(...args) } satisfies Reply);
    } catch (error) {
      process.send?.({ id, error: error instanceof Error ? error.message : String(error) } satisfies Reply);
    }
  });
}

/** A child process that has called {@link serve} with functions of the type `F`. */
export class Script<F extends Functions> {
  readonly process: ChildProcess;
  readonly #calls = new Map<number, (reply: Reply) => void>();
  #nextId = 0;

  constructor(script: URL, options: ScriptOptions = {}) {
    this.process = forkScript(script, options);
    this.process.on('message', (reply: Reply) => this.#settle(reply));
    this.process.on('error', (error) => this.#failAll(error.message));
    this.process.on('exit', (code, signal) => this.#failAll(`the process ended with ${signal ?? code}`));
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
        else reject(new Error(`${name}: ${error}`));
      });
      this.process.send({ id, name, args }, (error) => {
        if (error) this.#settle({ id, error: error.message });
      });
    });
  }

  /** Kills the process, and resolves when it has exited. */
  stop(): Promise<void> {
    return kill(this.process);
  }

  #settle(reply: Reply): void {
    this.#calls.get(reply.id)?.(reply);
    this.#calls.delete(reply.id);
  }

  #failAll(error: string): void {
    for (const id of this.#calls.keys()) this.#settle({ id, error });
  }
}
