import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { StatusReport } from '../../src/cli/status.ts';
import { freeAddress, freePeers } from '../support/cluster.ts';
import { printed, type Running, run, start, startInTest } from './run-cli.ts';

const WITHIN_MS = 60_000;
const SECRET = 'correct horse battery staple';
const NAMES = ['a', 'b', 'c'] as const;
const LIMITS = [
  ...['--max-memory', '64mb', '--max-memory-policy', 'volatile-ttl'],
  ...['--limits', 'hash-max-listpack-entries=2,zset-max-listpack-value=3'],
];

let dir: string;
let secretFile: string;
let addresses: string[];
const peers = new Map<string, Running>();

function serve(name: string, ...more: string[]): Running {
  return start(['serve', '--dir', join(dir, name), '--secret-file', secretFile, ...more], {
    HOLDFAST_NAME: name,
    HOLDFAST_PEERS: NAMES.map((each, n) => `${each}=${addresses[n]}`).join(),
  });
}

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'holdfast-serve-'));
  secretFile = join(dir, 'secret');
  await writeFile(secretFile, `${SECRET}\n`);
  addresses = Object.values(await freePeers(NAMES));
  for (const name of NAMES)
    peers.set(name, serve(name, ...LIMITS, ...(name === 'c' ? ['--json'] : ['--resp-port', '0'])));
  await Promise.all([...peers.values()].map((peer) => printed(peer, /\bready\b/)));
}, WITHIN_MS);

afterAll(async () => {
  for (const { child } of peers.values()) child.kill('SIGKILL');
  await Promise.all([...peers.values()].map((peer) => peer.ended));
  await rm(dir, { recursive: true, force: true });
});

async function status(...more: string[]) {
  return run(['status', '--peer', addresses[0] ?? '', ...more], { HOLDFAST_SECRET: SECRET });
}

describe('serve and status', () => {
  it('form a cluster, and its status contains the leader', { timeout: WITHIN_MS }, async () => {
    const { exitCode, stdout } = await status('--json');
    const picture = JSON.parse(stdout) as StatusReport;
    expect(exitCode).toBe(0);
    expect(picture.peers.map(({ name, isConnected }) => [name, isConnected])).toEqual([
      ['a', true],
      ['b', true],
      ['c', true],
    ]);
    const [shard] = picture.shards;
    expect(shard?.peers.map(({ name }) => name).sort()).toEqual([...NAMES]);
    const leaders = shard?.peers.filter(({ role }) => role === 'leader').map(({ name }) => name);
    expect(leaders).toEqual([shard?.leader]);
  });

  it('print tables for people', { timeout: WITHIN_MS }, async () => {
    const { exitCode, stdout } = await status();
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/│ shard │ leader │ term │/);
    for (const address of addresses) expect(stdout).toContain(address);
  });

  it('fail when a removed name is not a member', { timeout: WITHIN_MS }, async () => {
    const peer = ['--peer', addresses[0] ?? '', '--secret-file', secretFile];
    const removal = await run(['members', 'remove', 'd', ...peer]);
    expect(removal.exitCode).toBe(1);
    expect(removal.stderr).toContain('no member is named d, so nothing is removed. The members are a, b, c');
  });

  it('show an added member that does not run, and how to undo that', { timeout: WITHIN_MS }, async () => {
    const peer = ['--peer', addresses[0] ?? '', '--secret-file', secretFile];
    const addition = startInTest(['members', 'add', 'typo', ...peer]);
    await expect.poll(addition.stderr, { timeout: WITHIN_MS }).toContain('waiting: typo is not connected');
    addition.child.kill('SIGINT');
    expect(await addition.ended).toMatchObject({
      exitCode: 130,
      stderr: expect.stringContaining('typo stays a member. To undo it, remove typo'),
    });
    expect((await status()).stdout).toMatch(/│ typo .* never joined. Start it, or remove it/);
    expect(await run(['members', 'remove', 'typo', ...peer])).toMatchObject({ exitCode: 0 });
  });

  it('refuse a client with another secret', { timeout: WITHIN_MS }, async () => {
    const { exitCode, stdout, stderr } = await run(['status', '--peer', addresses[0] ?? ''], {
      HOLDFAST_SECRET: 'no',
    });
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
    expect(stderr).toMatch(/^holdfast: FOREIGN: .*\n$/);
  });

  it('refuse to recover a directory if --peer names a running peer too', { timeout: WITHIN_MS }, async () => {
    expect(await run(['recover', 'data', '--peer', '127.0.0.1:1'])).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining('only one of <dir> and --peer'),
    });
  });

  it.each(['status', 'members list', 'members add d', 'members remove d', 'upgrade', 'recover'])(
    'report that no process listens: %s',
    { timeout: WITHIN_MS },
    async (command) => {
      const address = await freeAddress();
      const { exitCode, stdout, stderr } = await run([...command.split(' '), '--peer', address]);
      expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
      expect(stderr).toBe(
        `holdfast: IO: no process listens at ${address}; start the peers, or correct --peer\n`,
      );
    },
  );

  it('point to the right port if that for Redis clients is used', { timeout: WITHIN_MS }, async () => {
    const [, address = ''] = /ready name=a resp=(\S+)/.exec(peers.get('a')?.stdout() ?? '') ?? [];
    const { stderr } = await run(['status', '--peer', address]);
    expect(stderr).toContain('use the port in `peers`');
  });

  it('write log lines: words, or JSON', { timeout: WITHIN_MS }, async () => {
    expect(peers.get('a')?.stdout()).toMatch(
      /^\d{4}-\d\d-\d\dT\S+Z opening name=a address=127\.0\.0\.1:\d+ /,
    );
    const [first] = peers.get('c')?.stdout().split('\n') ?? [];
    expect(JSON.parse(first ?? '')).toMatchObject({ event: 'opening', name: 'c', address: addresses[2] });
  });

  it('reply to Redis clients, on any peer', { timeout: WITHIN_MS }, async () => {
    const clients = ['a', 'b'].map((name) => {
      const [, port] = /ready name=\w resp=127\.0\.0\.1:(\d+)/.exec(peers.get(name)?.stdout() ?? '') ?? [];
      return new Redis(Number(port), '127.0.0.1', { maxRetriesPerRequest: 1 });
    });
    const [one, other] = clients as [Redis, Redis];
    try {
      await one.set('greeting', 'ahoy');
      expect(await other.get('greeting')).toBe('ahoy');
      const memory = ['maxmemory', 'maxmemory-p*', 'maxmemory-s*'];
      const settings = await other.config('GET', ...memory, 'ZSET-MAX-LISTPACK-*', 'appendonly');
      expect(settings).toEqual([
        ...['appendonly', 'yes', 'maxmemory', String(64 * 1024 ** 2), 'maxmemory-policy', 'volatile-ttl'],
        ...['maxmemory-samples', '5'],
        ...['zset-max-listpack-entries', '128', 'zset-max-listpack-value', '3'],
      ]);
      await one.hset('cart', { a: 1, b: 2, c: 3 });
      expect(await other.object('ENCODING', 'cart')).toBe('hashtable');
    } finally {
      for (const client of clients) client.disconnect();
    }
  });

  it('refuse a port that is in use, and a name that is no peer', { timeout: WITHIN_MS }, async () => {
    const twin = await start(['serve', '--secret-file', secretFile, '--dir', join(dir, 'twin')], {
      HOLDFAST_NAME: 'a',
      HOLDFAST_PEERS: NAMES.map((each, n) => `${each}=${addresses[n]}`).join(),
    }).ended;
    expect(twin.exitCode).toBe(1);
    expect(twin.stderr).toMatch(/^holdfast: IO: .*in use.*\n$/i);
    const stranger = await serve('d').ended;
    expect(stranger.exitCode).toBe(2);
    expect(stranger.stderr).toMatch(/^holdfast: USAGE: .*"d" is not among the peers: a, b, c\n$/);
  });

  it('exit with 0 on SIGTERM before the other peers have started, even if stdout is closed', {
    timeout: WITHIN_MS,
  }, async () => {
    const address = await freeAddress();
    const lonely = start(['serve', '--name', 'x', '--peers', `x=${address},y=127.0.0.1:1`]);
    await printed(lonely, /opening/);
    lonely.child.stdout?.destroy();
    lonely.child.kill('SIGTERM');
    expect(await lonely.ended).toMatchObject({
      exitCode: 0,
      stderr: 'holdfast: no secret and no TLS: every process that reaches the peer port can act as a peer\n',
    });
  });

  it('hand over and exit 0 on SIGTERM', { timeout: WITHIN_MS }, async () => {
    const before = JSON.parse((await status('--json')).stdout) as StatusReport;
    const leader = before.shards[0]?.leader ?? '';
    const peer = peers.get(leader);
    peer?.child.kill('SIGTERM');
    expect(await peer?.ended).toMatchObject({ exitCode: 0, stderr: '' });
    expect(peer?.stdout()).toContain('closed');
    const asked = NAMES.findIndex((name) => name !== leader);
    const after = await run(['status', '--json', '--peer', addresses[asked] ?? ''], {
      HOLDFAST_SECRET: SECRET,
    });
    const picture = JSON.parse(after.stdout) as StatusReport;
    expect(picture.shards[0]?.leader).not.toBe(leader);
    expect(after.exitCode).toBe(0);
    expect(picture.peers.filter(({ isConnected }) => !isConnected).map(({ name }) => name)).toEqual([leader]);
  });

  it('report that there is no leader without a majority', { timeout: WITHIN_MS }, async () => {
    const left = NAMES.filter((name) => peers.get(name)?.child.exitCode === null);
    const [gone, alone] = left;
    peers.get(gone ?? '')?.child.kill('SIGKILL');
    await peers.get(gone ?? '')?.ended;
    const asked = addresses[NAMES.indexOf(alone ?? 'a')] ?? '';
    let ended = await run(['status', '--peer', asked], { HOLDFAST_SECRET: SECRET });
    // The last peer notices within its lease and an election.
    while (ended.exitCode === 0) ended = await run(['status', '--peer', asked], { HOLDFAST_SECRET: SECRET });
    expect(ended).toMatchObject({ exitCode: 1, stderr: '' });
    expect(ended.stdout).toMatch(/none/);
  });
});

describe('serve without peers', () => {
  it('is a single store for Redis clients, which SHUTDOWN ends', { timeout: WITHIN_MS }, async () => {
    const single = start(['serve', '--max-memory-policy', 'allkeys-lru', '--resp-port', '0']);
    peers.set('single', single);
    await printed(single, /ready .*\n/);
    const redis = new Redis(`redis://${/resp=(\S+)/.exec(single.stdout())?.[1]}`, {
      retryStrategy: () => null,
    });
    expect(await redis.incr('n')).toBe(1);
    await expect(redis.shutdown()).rejects.toThrow('Connection is closed');
    expect(await single.ended).toMatchObject({ exitCode: 0, stderr: '' });
  });

  it.each([
    [[], 'add --resp-port, --resp-path or --peers'],
    [['--resp-port', '0'], 'a restart would lose all data: add --dir'],
    [['--peers', 'a=127.0.0.1:1'], '--peers needs --name'],
  ])('refuses the flags %j', { timeout: WITHIN_MS }, async (flags, text) => {
    expect(await run(['serve', ...flags])).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining(text),
    });
  });
});
