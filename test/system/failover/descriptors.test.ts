/**
 * The application temporarily exhausts the file descriptors. Writes wait, reads continue, and nothing fails
 * permanently.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../src/base/limits.ts';
import { startPrimary } from '../../store/upstream/support.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import { PeerProcess } from '../../support/processes.ts';

const LIMITED = ['sh', '-c', 'ulimit -n 256 && exec "$@"', 'sh'];
const PATIENT = { timeout: 30_000 };
/** Each write of this value fills a segment of the log. */
const value = 'x'.repeat(limits.logSegmentBytesMin);
const smallLog = { snapshotLogBytes: limits.logSegmentBytesMin, timeoutMs: 60_000 };
const waiting = { isFull: true, shortage: 'descriptors' };

function startProcess(): { peer: PeerProcess; root: string; dir: string } {
  const { path: root, remove } = temporaryDirectory();
  const peer = new PeerProcess(root, LIMITED);
  onTestFinished(() => peer.kill().then(remove));
  return { peer, root, dir: join(root, 'store') };
}

describe('without free descriptors', { timeout: 120_000 }, () => {
  // With one descriptor, the new segment can be created, but its directory cannot be opened for the sync.
  test.each(variants([0], [1]))(
    'writes wait for a new segment, and reads continue (%i left)',
    async (spared) => {
      const { peer, dir } = startProcess();
      await peer.ask('open', { dir, ...smallLog, resp: { port: 0 } });
      const client = new Redis(await peer.ask<number>('respPort'), '127.0.0.1');
      onTestFinished(() => client.disconnect());
      await client.set('k', 'v');
      await peer.ask('hoardDescriptors', spared);
      await peer.ask('call', 'SET', 'first', value);
      await peer.ask('begin', 'second', 'set', 'second', value);
      await expect.poll(() => peer.ask('diskEvents'), PATIENT).toContainEqual(waiting);
      expect([await peer.ask('leased', 'GET', 'k'), await client.get('k')]).toEqual(['v', 'v']);
      expect(await client.info()).toContain('aof_last_write_status:err');
      client.disconnect();
      await peer.ask('freeDescriptors');
      await peer.ask('outcome', 'second');
      expect((await peer.ask<unknown[]>('diskEvents')).at(-1)).toEqual({ isFull: false });
      await peer.ask('close');
      await peer.ask('open', { dir });
      expect(await peer.ask('call', 'EXISTS', 'k', 'first', 'second')).toBe(3);
    },
  );

  test('a store closes while a write waits, and keeps the acknowledged ones', async () => {
    const { peer, dir } = startProcess();
    await peer.ask('open', { dir, ...smallLog });
    await peer.ask('hoardDescriptors');
    await peer.ask('call', 'SET', 'first', value);
    await peer.ask('begin', 'second', 'set', 'second', value);
    await expect.poll(() => peer.ask('diskEvents'), PATIENT).toContainEqual(waiting);
    await peer.ask('close');
    await peer.ask('freeDescriptors');
    await peer.ask('open', { dir });
    expect(await peer.ask('call', 'EXISTS', 'first')).toBe(1);
  });

  test('a membership change is written to the identity file later', async () => {
    const [a, b] = [startProcess(), startProcess()];
    const peers = await freePeers(['a', 'b']);
    await Promise.all([
      a.peer.ask('open', { name: 'a', peers, dir: a.dir, timeoutMs: 60_000 }),
      b.peer.ask('open', { name: 'b', peers, dir: b.dir, timeoutMs: 60_000 }),
    ]);
    const stored = () => readFileSync(join(a.dir, 'identity'), 'utf8');
    await a.peer.ask('hoardDescriptors');
    await a.peer.ask('addMember', 'newcomer');
    await expect.poll(() => a.peer.ask('status').then(JSON.stringify), PATIENT).toContain('newcomer');
    expect(stored()).not.toContain('newcomer');
    await a.peer.ask('freeDescriptors');
    await expect.poll(stored, PATIENT).toContain('newcomer');
    expect(await a.peer.ask('call', 'INCR', 'n')).toBe(1);
  });

  test('commands that need a socket or a file do not stop the RESP server', async () => {
    const { peer, dir } = startProcess();
    await peer.ask('open', { dir, resp: { port: 0 } });
    const port = await peer.ask<number>('respPort');
    const commands = ['BLPOP list 0.01', 'SUBSCRIBE news', 'CLIENT TRACKING ON', 'MONITOR', 'SAVE', 'SYNC'];
    const sockets = commands.map(() => connect(port, '127.0.0.1').on('error', () => {}));
    onTestFinished(() => void sockets.map((socket) => socket.destroy()));
    const send = (socket: Socket, line: string | undefined) =>
      new Promise((resolve) => socket.once('data', resolve).once('close', resolve).write(`${line}\r\n`));
    await Promise.all(sockets.map((socket) => send(socket, 'PING')));
    for (const [at, socket] of sockets.entries()) {
      // A connection that was closed has freed its descriptor.
      await peer.ask('hoardDescriptors');
      await send(socket, commands[at]);
    }
    await peer.ask('freeDescriptors');
    const client = new Redis(port, '127.0.0.1');
    onTestFinished(() => client.disconnect());
    expect([await client.incr('n'), await client.blpop('list', 0.01)]).toEqual([1, null]);
  });

  test('calls that need a file or a socket fail with IO, and work afterwards', async () => {
    await using primary = await startPrimary();
    const { peer, root } = startProcess();
    const path = join(root, 'dump.rdb');
    const ask = (method: string, ...args: unknown[]) =>
      peer.ask('begin', method, method, ...args).then(() => peer.ask('outcome', method));
    await peer.ask('open', {});
    await ask('save', path);
    const calls = [
      () => ask('save', path),
      () => ask('load', path),
      () => ask('blpop', 'list', { timeoutMs: 1 }),
      () => peer.ask('follow', primary.url),
    ];
    await peer.ask('hoardDescriptors');
    for (const call of calls) await expect(call(), String(call)).rejects.toMatchObject({ code: 'IO' });
    await peer.ask('freeDescriptors');
    expect([existsSync(path), readdirSync(root).length]).toEqual([true, 1]);
    for (const call of calls) await call();
  });
});
