/** `holdfast exec`, with commands that are real processes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../support/markdown.ts';
import { freePort } from '../support/ports.ts';
import { run } from './run-cli.ts';

const PATIENT = { timeout: 30_000, interval: 10 };
const node = (program: string): string[] => [process.execPath, '--input-type=module', '-e', program];

/** Prints each signal. After SIGTERM, it uses the store once more and exits with 7. */
const LISTENER = `
  import { connect } from 'node:net';
  for (const signal of ['SIGINT', 'SIGHUP', 'SIGUSR2']) process.on(signal, () => console.log(signal));
  process.on('SIGTERM', () => {
    const socket = connect(process.env.REDIS_PORT, process.env.REDIS_HOST);
    socket.on('data', (reply) => process.stdout.write('SIGTERM ' + reply, () => process.exit(7))).write('PING\\r\\n');
  });
  setInterval(() => {}, 1000);
  console.log('ready');`;

/** Starts `holdfast exec` in a process group of its own, as a shell does with each job. */
async function startJob(env = process.env, prefix: string[] = []) {
  const args = [join(ROOT, 'dist/cli/main.js'), 'exec', '--', ...prefix, ...node(LISTENER)];
  const child = spawn(process.execPath, args, { detached: true, env, stdio: ['ignore', 'pipe', 'inherit'] });
  const group = -Number(child.pid);
  const closed = once(child, 'close');
  onTestFinished(() => void (child.exitCode === null && process.kill(group, 'SIGKILL')));
  let output = '';
  child.stdout.on('data', (text) => {
    output += text;
  });
  const printed = (text: string) => expect.poll(() => output, PATIENT).toBe(text);
  await printed('ready\n');
  return { child, group, closed, printed };
}

describe('holdfast exec', { timeout: 60_000 }, () => {
  test('passes the address of a new store, the environment and the exit code, and closes the port', async () => {
    const program = `
      import { Redis } from 'ioredis';
      const { REDIS_URL, REDIS_HOST, REDIS_PORT, HOLDFAST_RESP_PORT } = process.env;
      const redis = new Redis(REDIS_URL);
      console.log(JSON.stringify([await redis.incr('n'), REDIS_URL, REDIS_HOST, REDIS_PORT, HOLDFAST_RESP_PORT]));
      console.error(...process.argv.slice(1), process.env.REDIS_PASSWORD, process.env.HOLDFAST_EXEC);
      process.exit(3);`;
    const env = { REDIS_URL: 'redis://production', REDIS_PASSWORD: 'secret', HOLDFAST_RESP_PORT: '1' };
    const { exitCode, stdout, stderr } = await run(
      ['exec', '--', ...node(program), '--', '--help', '$HOME'],
      env,
    );
    expect({ exitCode, stderr }).toEqual({ exitCode: 3, stderr: '--help $HOME undefined 1\n' });
    const [n, url, host, port, own] = JSON.parse(stdout);
    expect([n, url, host, own]).toEqual([1, `redis://127.0.0.1:${port}`, '127.0.0.1', '1']);
    expect(port).not.toBe('1');
    await expect(once(connect(Number(port), host), 'connect')).rejects.toMatchObject({
      code: 'ECONNREFUSED',
    });
  });

  test('takes flags for the store', async () => {
    const port = String(await freePort());
    const program = `
      import { Redis } from 'ioredis';
      console.log(process.env.REDIS_PORT, ...(await new Redis(process.env.REDIS_URL).config('GET', 'maxmemory')));
      process.exit();`;
    const ended = await run(['exec', '--resp-port', port, '--max-memory', '64mb', '--', ...node(program)]);
    expect(ended).toMatchObject({ exitCode: 0, stdout: `${port} maxmemory 67108864\n` });
  });

  test.each([
    [['--', 'sh', '-c', 'kill -9 $$'], 137, ''],
    [['--', 'no-such-program'], 127, 'holdfast: IO: no-such-program cannot be started: no such command\n'],
    [['--', 'npm test'], 127, expect.stringContaining('holdfast exec -- sh -c')],
    [['node', '-e', '0'], 2, expect.stringContaining('put -- before the command')],
    [['--', join(ROOT, 'LICENSE')], 126, expect.stringContaining('EACCES')],
    [['echo', '--verbose'], 2, expect.stringContaining('put -- before the command')],
  ])('%j exits with %i', async (args, exitCode, stderr) => {
    expect(await run(['exec', ...args])).toMatchObject({ exitCode, stdout: '', stderr });
  });

  test('passes a signal for itself, but not one for its process group, and leaves no process', async () => {
    const { child, group, closed, printed } = await startJob();
    let output = 'ready\n';
    // A terminal sends Ctrl-C to the group. Each signal for holdfast alone is passed on after any duplicate before it.
    const pid = Number(child.pid);
    for (const [target, signal] of [
      [group, 'SIGINT'],
      [pid, 'SIGHUP'],
      [group, 'SIGINT'],
      [pid, 'SIGUSR2'],
    ] as const) {
      process.kill(target, signal);
      output += `${signal}\n`;
      await printed(output);
    }
    child.kill('SIGTERM');
    expect(await closed).toEqual([7, null]);
    await printed(`${output}SIGTERM +PONG\r\n`);
    expect(() => process.kill(group, 0)).toThrow('ESRCH');
  });

  test.runIf(process.platform === 'linux')(
    'passes a signal for its group to a command in another group',
    async () => {
      const { group, closed } = await startJob(process.env, ['setsid']);
      process.kill(group, 'SIGTERM');
      expect(await closed).toEqual([7, null]);
    },
  );

  test('passes signals on a system without cat', async () => {
    const { child, closed } = await startJob({ PATH: '/nowhere' });
    child.kill('SIGTERM');
    expect(await closed).toEqual([7, null]);
  });
});
