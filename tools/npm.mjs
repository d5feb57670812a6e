// A cross-platform way to run npm.
import { exec, execFile } from 'node:child_process';
import { promisify } from 'node:util';

/** Runs npm with `args` in `cwd`. Resolves to its stdout, or rejects with its error output. */
export async function npm(args, cwd) {
  // On Windows, npm is a batch file, which only a shell can start.
  const running =
    process.platform === 'win32'
      ? promisify(exec)(['npm', ...args.map((arg) => `"${arg}"`)].join(' '), { cwd })
      : promisify(execFile)('npm', args, { cwd });
  return (await running).stdout.trim();
}
