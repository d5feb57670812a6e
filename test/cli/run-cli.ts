/** Runs the compiled command line as users run it: in a process of its own. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';

const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

const DEMO = fileURLToPath(new URL('../../build/demo/main.js', import.meta.url));

/** How a command ended. */
export interface Ended {
  exitCode: number | null;
  signal: NodeJS.Signals | null;
  stdout: string;
  stderr: string;
}

/** A command that runs. */
export interface Running {
  child: ChildProcess;
  /** The output until now. */
  stdout(): string;
  stderr(): string;
  ended: Promise<Ended>;
}

/** Starts `holdfast` with these arguments; variables of the environment that it reads are only those given. */
export function start(args: readonly string[], env: Record<string, string> = {}, cwd?: string): Running {
  return watched(process.execPath, [MAIN, ...args], env, cwd);
}

/** Starts the demo of `npm start` with these arguments. */
export function startDemo(args: readonly string[], env: Record<string, string> = {}): Running {
  return watched(process.execPath, [DEMO, ...args], env);
}

/** Like {@link start}, but the process is killed at the end of the test. */
export function startInTest(...args: Parameters<typeof start>): Running {
  return killedAfterTest(start(...args));
}

/** Returns `running`, and kills its process at the end of the test. */
export function killedAfterTest(running: Running): Running {
  onTestFinished(async () => {
    running.child.kill('SIGKILL');
    await running.ended;
  });
  return running;
}

/** Waits until the output matches `pattern`, and returns its first group. Rejects if the command ends before. */
export async function printed({ child, stdout, stderr, ended }: Running, pattern: RegExp): Promise<string> {
  for (let hasEnded = false; ; ) {
    const match = pattern.exec(stdout());
    if (match !== null) return match[1] ?? '';
    if (hasEnded) throw new Error(`the command ended without ${pattern}: ${stderr()}`);
    hasEnded = !Array.isArray(await Promise.race([once(child.stdout ?? child, 'data'), ended]));
  }
}

/** Returns the ids of the processes that `pid` has started. */
export async function childrenOf(pid: number | undefined): Promise<number[]> {
  const { stdout } = await promisify(execFile)('ps', ['-e', '-o', 'pid=,ppid=']);
  const pairs = stdout
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/).map(Number));
  return pairs.filter(([, parent]) => parent === pid).map(([child]) => child as number);
}

/** Runs `holdfast` with files limited to `blocks` blocks, like on a full disk. */
export function runLimited(args: readonly string[], blocks: number): Promise<Ended> {
  const limited = `trap '' XFSZ; ulimit -f ${blocks}; exec "$@"`;
  return watched('bash', ['-c', limited, 'bash', process.execPath, MAIN, ...args], {}).ended;
}

function watched(
  command: string,
  args: readonly string[],
  env: Record<string, string>,
  cwd?: string,
): Running {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HOLDFAST_'));
  const child = spawn(command, args, {
    env: { ...Object.fromEntries(inherited), ...env },
    cwd,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let stdout = '';
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  const ended = new Promise<Ended>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (exitCode, signal) => resolve({ exitCode, signal, stdout, stderr }));
  });
  return { child, stdout: () => stdout, stderr: () => stderr, ended };
}

/** Runs `holdfast` to its end. */
export function run(args: readonly string[], env?: Record<string, string>): Promise<Ended> {
  return start(args, env).ended;
}
