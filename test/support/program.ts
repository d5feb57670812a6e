/** Programs that a test or a benchmark starts, and whose output it reads. For calls into a process, see `script.ts`. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';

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
  /** Both streams, in the order in which they arrived. */
  output(): string;
  /** Rejects if the program cannot be started. */
  ended: Promise<Ended>;
}

/** Starts a program without input, and collects its output. */
export function startProgram(command: string, args: readonly string[], options: SpawnOptions = {}): Running {
  const child = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  const texts = { stdout: '', stderr: '', both: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      texts[name] += text;
      texts.both += text;
    });
  }
  const ended = new Promise<Ended>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (exitCode, signal) =>
      resolve({ exitCode, signal, stdout: texts.stdout, stderr: texts.stderr }),
    );
  });
  return { child, stdout: () => texts.stdout, stderr: () => texts.stderr, output: () => texts.both, ended };
}

/** Waits until stdout matches `pattern`, and returns its first group. Rejects if the command ends before. */
export async function printed({ child, stdout, output, ended }: Running, pattern: RegExp): Promise<string> {
  for (let hasEnded = false; ;) {
    const match = pattern.exec(stdout());
    if (match !== null) return match[1] ?? '';
    if (hasEnded) throw new Error(`the command ended without ${pattern}: ${output()}`);
    hasEnded = !Array.isArray(await Promise.race([once(child.stdout ?? child, 'data'), ended]));
  }
}

/** Sends `signal` to a process unless it has ended, and resolves when it has exited. SIGKILL also ends a stopped one. */
export async function kill(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill(signal);
  await exit;
}
