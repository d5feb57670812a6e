/** Runs the commands that holdfast's messages advise. */
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { type Running, startProgram } from '../support/program.ts';

const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

/** Starts the command in backquotes that begins with `start`, as if the user had pasted it into a shell. */
export function startAdvice(message: string, start: string): Running {
  const command = message.split('`').find((part, at) => at % 2 === 1 && part.startsWith(start));
  if (command === undefined) expect.fail(`no \`${start}\` in: ${message}`);
  const script = `holdfast() { "$TEST_NODE" "$TEST_MAIN" "$@"; }; ${start === 'redis-server' ? 'exec ' : ''}${command}`;
  const env = { PATH: process.env.PATH, TEST_NODE: process.execPath, TEST_MAIN: MAIN };
  return startProgram('sh', ['-c', script], { env });
}

/** Like {@link startAdvice}, and expects the command to succeed. */
export async function followAdvice(message: string, start: string): Promise<void> {
  const { exitCode, stderr } = await startAdvice(message, start).ended;
  expect(exitCode, stderr).toBe(0);
}
