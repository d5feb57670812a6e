import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { Client } from '../console/support.ts';
import { freeAddress, temporaryDirectory } from '../support/cluster.ts';
import { printed, run, startInTest } from './run-cli.ts';

const TOKEN = 'a-token-that-the-operator-has-chosen';
const WRITE = { db: 0, key: 'cart:1', action: 'setString', value: 'tea' } as const;
const CACHE = ['serve', '--resp-port', '0', '--max-memory-policy', 'allkeys-lru'];
const SINGLE = [...CACHE, '--console', '0'];

let dir: string;
beforeEach(() => {
  const temporary = temporaryDirectory();
  dir = temporary.path;
  return temporary.remove;
});

/** `fetch` cannot set the header `Host`. */
function statusWithHost(url: string, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const headers = { host };
    request(url, { headers }, (response) => resolve(response.resume().statusCode))
      .on('error', reject)
      .end();
  });
}

describe('serve --console', { timeout: 60_000 }, () => {
  it('is read-only, and logs the file of its random token instead of the token', async () => {
    const serve = startInTest(SINGLE, { TMPDIR: dir });
    await printed(serve, / ready /);
    const [url, file] = [await printed(serve, /console url=(\S+)/), await printed(serve, /tokenFile=(\S+)/)];
    const token = readFileSync(file, 'utf8').trim();
    expect(statSync(file).mode & 0o077).toBe(0);
    await expect(new Client(url).call('session', {})).rejects.toMatchObject({ code: 'UNAUTHORIZED' });
    const page = new Client(`${url}#token=${token}`);
    await expect(page.call('edit', WRITE)).rejects.toMatchObject({ code: 'READONLY' });

    serve.child.kill('SIGTERM');
    const { exitCode, stdout, stderr } = await serve.ended;
    expect(exitCode).toBe(0);
    expect(stdout + stderr).not.toContain(token);
    expect(readdirSync(dir)).toEqual([]);
  });

  it('shows the missing peers while the first start waits for them, and keeps its token in --dir', async () => {
    const peers = `x=${await freeAddress()},y=127.0.0.1:1,z=127.0.0.1:2`;
    const serve = startInTest([
      'serve',
      '--name',
      'x',
      '--peers',
      peers,
      '--dir',
      join(dir, 'x'),
      '--console',
      '0',
    ]);
    const url = await printed(serve, /console url=(\S+)/);
    const token = readFileSync(join(dir, 'x', 'console-token'), 'utf8').trim();
    const page = new Client(`${url}#token=${token}`);
    const cluster = await page.cluster(({ peers, problems }) => peers.length === 3 && problems.length > 0);
    expect(cluster.state).toBe('opening');
    expect(cluster.peers.filter(({ isConnected }) => !isConnected).map(({ name }) => name)).toEqual([
      'y',
      'z',
    ]);
    serve.child.kill('SIGTERM');
    expect(await serve.ended).toMatchObject({ exitCode: 0 });
  });

  it('takes its token, its user and its host names from flags and variables', async () => {
    const acl = join(dir, 'users.acl');
    writeFileSync(acl, 'user carts on >secret ~cart:* +@all\n');
    const flags = [
      '--acl-file',
      acl,
      '--console-user',
      'carts',
      '--console-allow-hosts',
      'one.test,two.test',
    ];
    const serve = startInTest([...SINGLE, ...flags, '--dir', join(dir, 'data')], {
      HOLDFAST_CONSOLE_TOKEN: TOKEN,
      HOLDFAST_CONSOLE_PASSWORD: 'secret',
      HOLDFAST_CONSOLE_WRITABLE: 'true',
    });
    await printed(serve, / ready /);
    const url = await printed(serve, /console url=(\S+)/);
    const page = new Client(`${url}#token=${TOKEN}`);
    await page.call('edit', WRITE);
    await expect(page.call('edit', { ...WRITE, key: 'stock' })).rejects.toMatchObject({ code: 'NOPERM' });
    expect(await statusWithHost(url, 'two.test')).toBe(200);
    expect(await statusWithHost(url, 'three.test')).toBe(403);
    expect(serve.stdout() + serve.stderr()).not.toContain(TOKEN);
    expect(existsSync(join(dir, 'data', 'console-token'))).toBe(false);

    const twin = await run([...CACHE, '--console', new URL(url).port], { TMPDIR: dir });
    expect(twin).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(/in use.* --console\n$/) });
  });

  it('is loaded only on request, and warns of an open network and of a wrong user', async () => {
    const stderrOf = async (flags: readonly string[]) => {
      const serve = startInTest(flags, {
        NODE_DEBUG: 'esm',
        HOLDFAST_CONSOLE_PASSWORD: 'wrong',
        TMPDIR: dir,
      });
      await printed(serve, / ready /);
      serve.child.kill('SIGTERM');
      return (await serve.ended).stderr;
    };
    expect(await stderrOf(CACHE)).not.toContain('/dist/console/');
    const stderr = await stderrOf([...SINGLE, '--console-host', '0.0.0.0', '--console-user', 'carts']);
    for (const text of [
      '/dist/console/',
      'holdfast: the console on 0.0.0.0 has no TLS',
      'holdfast: --console-user: ',
    ])
      expect(stderr.includes(text), text).toBe(true);
  });

  it.each([
    [[...CACHE, '--console-writable'], {}, '--console-writable needs --console'],
    [[...SINGLE, '--console-user', 'carts'], {}, 'needs --console-password-file'],
    [SINGLE, { HOLDFAST_CONSOLE_PASSWORD: 'secret' }, 'need --console-user'],
    [[...SINGLE, '--console-allow-hosts', 'https://one.test'], {}, '--console-allow-hosts needs'],
    [SINGLE, { HOLDFAST_CONSOLE_TOKEN: 'short' }, 'token'],
  ])('refuses %j with %j', async (flags, env, text) => {
    expect(await run(flags, env)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(text) });
  });
});
