/** Runs the compiled command line as users run it: in a process of its own. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { UNPRIVILEGED } from '../support/capabilities.ts';
import { type Ended, type Running, startProgram } from '../support/program.ts';

export { type Ended, printed, type Running } from '../support/program.ts';

const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

const DEMO = fileURLToPath(new URL('../../examples/demo/main.ts', import.meta.url));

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
  return runThrough(['bash', '-c', limited, 'bash'], args);
}

/** Runs `holdfast` through another command, such as `nsenter`. */
export function runThrough(command: readonly string[], args: readonly string[]): Promise<Ended> {
  return watched('env', [...command, process.execPath, MAIN, ...args], {}).ended;
}

/** Runs Node.js with these arguments. File permissions apply to it, even if the tests run as root. */
export function runUnprivileged(args: readonly string[]): Promise<Ended> {
  return watched('env', [...UNPRIVILEGED, process.execPath, ...args], {}).ended;
}

function watched(
  command: string,
  args: readonly string[],
  env: Record<string, string>,
  cwd?: string,
): Running {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HOLDFAST_'));
  const variables = { ...Object.fromEntries(inherited), ...env };
  return startProgram(command, args, { env: variables, cwd });
}

/** Runs `holdfast` to its end. */
export function run(args: readonly string[], env?: Record<string, string>): Promise<Ended> {
  return start(args, env).ended;
}
