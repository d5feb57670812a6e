import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Client } from '../console/support.ts';
import { temporaryDirectory } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { printed, startInTest } from './run-cli.ts';

const FREE_PORTS = ['--resp-port', '0', '--console', '0'];
const HAS_IPV6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
);
/** The address of `localhost` that the store does not listen on itself, if this machine has it. */
const OTHER_LOOPBACK = HAS_IPV6 ? '::1' : '127.0.0.1';

let project: string;
let subfolder: string;
beforeEach(() => {
  const dir = temporaryDirectory();
  project = realpathSync(dir.path);
  subfolder = join(project, 'src', 'routes');
  mkdirSync(subfolder, { recursive: true });
  writeFileSync(join(project, 'package.json'), '{}');
  return dir.remove;
});

async function startDev(flags: readonly string[], cwd = project, env: Record<string, string> = {}) {
  const dev = startInTest(['dev', ...flags], env, cwd);
  const port = Number(await printed(dev, /Redis +redis:\/\/127\.0\.0\.1:(\d+)\n/));
  const url = await printed(dev, /Console +(http:\/\/127\.0\.0\.1:\d+\/#token=\S+)\n/);
  return { ...dev, port, url };
}

function connect(port: number, host = '127.0.0.1'): Redis {
  const redis = new Redis({ port, host, retryStrategy: () => null }).on('error', () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function takePort(host: string): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

describe('dev', { timeout: 60_000 }, () => {
  it('serves Redis clients on localhost and a writable console, and hides its data from git', async () => {
    execFileSync('git', ['init', '--quiet'], { cwd: project });
    // These variables belong to the application of the project.
    const dev = await startDev(FREE_PORTS, subfolder, {
      HOLDFAST_DIR: 'other',
      HOLDFAST_RESP_PASSWORD: 'other',
    });
    await new Client(dev.url).call('edit', {
      db: 0,
      key: 'greeting',
      action: 'setString',
      value: 'ahoy',
    });
    expect(await connect(dev.port).get('greeting')).toBe('ahoy');
    expect(await connect(dev.port, OTHER_LOOPBACK).get('greeting')).toBe('ahoy');

    expect(dev.stdout()).toContain(`Data     ${join(project, '.holdfast')}\n`);
    expect(readdirSync(subfolder)).toEqual([]);
    expect(statSync(join(project, '.holdfast', 'console-token')).mode & 0o077).toBe(0);
    const status = execFileSync('git', ['status', '--porcelain'], { cwd: project, encoding: 'utf8' });
    expect(status).toBe('?? package.json\n');

    // Neither the clients nor an open page delay the end.
    await (await new Client(dev.url).stream('state')).next();
    dev.child.kill('SIGINT');
    expect(await dev.ended).toMatchObject({ exitCode: 0, stderr: '' });
  });

  it('keeps the data and the address of the console after kill -9', async () => {
    const ports = ['--resp-port', `${await freePort()}`, '--console', `${await freePort()}`];
    const first = await startDev(ports);
    await connect(first.port).set('greeting', 'ahoy');
    first.child.kill('SIGKILL');
    await first.ended;

    await startDev(ports, subfolder);
    const page = await new Client(first.url).call('value', { db: 0, key: 'greeting' });
    expect(page).toMatchObject({ chunk: { data: 'ahoy' } });
  });

  it('names the process that already runs for the project, instead of its ports', async () => {
    const empty = join(project, 'data');
    mkdirSync(empty);
    const first = await startDev([...FREE_PORTS, '--dir', empty]);
    const { exitCode, stderr } = await startInTest(
      ['dev', '--dir', empty, '--resp-port', `${first.port}`],
      {},
      subfolder,
    ).ended;
    expect(exitCode).toBe(1);
    expect(stderr).toContain(
      `as process ${first.child.pid}, with redis://127.0.0.1:${first.port} and the console`,
    );
    expect(existsSync(join(empty, '.gitignore'))).toBe(true);
    await expect(connect(first.port).shutdown()).rejects.toThrow('Connection is closed');
    expect(await first.ended).toMatchObject({ exitCode: 0, stderr: '' });
  });

  it('names the flag of each port that is taken, and creates nothing', async () => {
    const [redis, page] = [await takePort(OTHER_LOOPBACK), await takePort('127.0.0.1')];
    const flags = ['dev', '--resp-port', `${redis}`, '--console', `${page}`];
    expect(await startInTest(flags, {}, project).ended).toMatchObject({
      exitCode: 1,
      stdout: '',
      stderr:
        `holdfast: IO: port ${redis} for Redis clients is in use, and port ${page} for the console is in use; ` +
        'stop the other program, or run holdfast dev --resp-port <port> --console <port>\n',
    });
    expect(existsSync(join(project, '.holdfast'))).toBe(false);
  });

  it('writes no .gitignore to a directory with content, and opens a browser without showing the token', async () => {
    const [browser, opened] = [join(project, 'browser'), join(project, 'opened')];
    writeFileSync(browser, `#!/bin/sh\necho "$1" > '${opened}'\n`, { mode: 0o755 });
    const dev = await startDev([...FREE_PORTS, '--dir', '.', '--open'], project, { BROWSER: browser });
    await expect.poll(() => readFileSync(opened, 'utf8'), { timeout: 30_000 }).toMatch(/^http:[^#]*\n$/);
    const visit = () => fetch(readFileSync(opened, 'utf8'), { redirect: 'manual' });
    expect((await visit()).headers.get('location')).toBe(dev.url);
    await expect(visit()).rejects.toThrow();
    expect(existsSync(join(project, '.gitignore'))).toBe(false);
  });
});
