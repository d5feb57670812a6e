/** A separate process that holds a directory lock without opening a store. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';

/** Prints `locked` or the error's message, and stays. */
const script = `
  import { DirectoryLock } from ${JSON.stringify(new URL('../../src/disk/directory-lock.ts', import.meta.url).href)};
  try {
    DirectoryLock.acquire(process.argv[1]);
    console.log('locked');
  } catch (error) {
    console.log(error.message);
  }
  setInterval(() => {}, 1000);`;

/** Runs the script in another process. Returns the process, which is to be killed, and what it printed. */
export async function lockElsewhere(
  dir: string,
  prefix: readonly string[] = [],
): Promise<{ child: ChildProcess; said: string }> {
  const node = [process.execPath, '--input-type=module', '-e', script, '--', dir];
  const [command = '', ...args] = [...prefix, ...node];
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [data] = await once(child.stdout, 'data');
  return { child, said: String(data).trim() };
}

export async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}
