/** A sole voter and its standbys exchange their frames over lanes (rule G13). */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { attempt } from '../../../src/base/bugs.ts';
import { LIMITS } from '../../../src/raft/limits.ts';
import { has } from '../../support/capabilities.ts';
import { freePeers } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { CountingWorkers, FEW_TIMERS } from './wake-ups.ts';
import { expectEachWriteOnce, SOON, startWriting, untilAllWrite } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

const MIB = 2 ** 20;

function residentBytes({ pid }: PeerProcess): number {
  return 1024 * Number(/^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
}

/** Returns the inodes of a process's sockets. Those of a standby change when it opens another lane. */
function socketsOf({ pid }: PeerProcess): string[] {
  const targets = readdirSync(`/proc/${pid}/fd`).map(
    (fd) => attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? '',
  );
  return targets.filter((target) => target.startsWith('socket:')).sort();
}

/** Starts a voter and a standby, and waits for their lane. */
async function startPair(workers: CountingWorkers) {
  const [active, standby] = [await workers.start(), await workers.start()];
  await workers.untilLanesOpen();
  return { active, standby, both: [active, standby], sockets: socketsOf(standby) };
}

describe.runIf(has('Linux'))('a lane', () => {
  test('carries values that are far larger than its buffer, in both directions at once', async () => {
    await using workers = new CountingWorkers(FEW_TIMERS);
    const { standby, both, sockets } = await startPair(workers);
    const values = both.map(() => randomBytes(2 * MIB).toString('hex'));
    await Promise.all(both.map((worker, at) => worker.ask('call', 'SET', at, values[at])));
    for (const worker of both)
      for (const [at, value] of values.entries())
        expect((await worker.ask('call', 'GET', at)) === value).toBe(true);
    await workers.untilLanesOpen();
    expect(socketsOf(standby)).toEqual(sockets);
  });

  test('passes the fences behind subscriber counts, in both directions', async () => {
    await using workers = new CountingWorkers(FEW_TIMERS);
    const { standby, both, sockets } = await startPair(workers);
    for (const [at, worker] of both.entries()) {
      await worker.ask('openFeed', 'news', 'subscribe', 'news');
      expect(await standby.ask('call', 'INCR', 'n')).toBe(at + 1);
    }
    await workers.untilLanesOpen();
    // The first subscription adds a wake-up socket.
    expect(socketsOf(standby)).toEqual(expect.arrayContaining(sockets));
  });

  test('of a stopped standby fills without holding up the voter, and drains when the standby resumes', async () => {
    await using workers = new CountingWorkers({ ...FEW_TIMERS, fsync: 'everysec' });
    const { active, standby: stopped, sockets } = await startPair(workers);
    stopped.signal('SIGSTOP');
    for (let n = 0; n < 40; n++) await active.ask('setLong', `key:${n}`, 100 * 1024);
    await workers.untilAsleep(() => active.ask('call', 'INCR', 'n'));
    const count = await active.ask('call', 'GET', 'n');
    stopped.signal('SIGCONT');
    expect(await stopped.ask('call', 'GET', 'n')).toBe(count);
    expect(await stopped.ask('digest')).toBe(await active.ask('digest'));
    await workers.untilLanesOpen();
    expect(socketsOf(stopped)).toEqual(sockets);
  });

  test.runIf(IS_LONG)('of a stopped standby does not make the voter grow', async () => {
    await using workers = new CountingWorkers({ ...FEW_TIMERS, fsync: 'everysec' });
    const { active, standby: stopped } = await startPair(workers);
    stopped.signal('SIGSTOP');
    const residentAfter = async (bytes: number) => {
      for (let written = 0; written < bytes; written += MIB / 8) await active.ask('setLong', 'k', MIB / 8);
      return residentBytes(active);
    };
    const before = await residentAfter(2 * LIMITS.memoryBytesMax);
    expect((await residentAfter(192 * MIB)) - before).toBeLessThan(96 * MIB);
  });

  test('closes for a configuration and opens again, and each write applies once', async () => {
    const peers = await freePeers(['a']);
    await using workers = new CountingWorkers({ name: 'a', peers, secret: 'a secret of the test' });
    const { active, standby, both, sockets } = await startPair(workers);
    for (const worker of both) await startWriting(worker);
    await untilAllWrite(both);
    // The new member never starts, so the store keeps its sole voter.
    await active.ask('addMember', 'absent');
    await expect.poll(() => standby.ask('status').then(JSON.stringify), SOON).toContain('absent');
    await untilAllWrite(both);
    await expectEachWriteOnce(both);
    await workers.untilLanesOpen();
    expect(socketsOf(standby)).not.toEqual(sockets);
  });

  test.each(variants(['kill' as const], ['close' as const]))(
    'opens to the successor of its voter (%s)',
    async (how) => {
      await using workers = new CountingWorkers();
      await workers.startTogether(3);
      await workers.untilLanesOpen();
      await workers.end(await workers.withLock(), how);
      await workers.untilLanesOpen();
    },
  );

  test('is refused to a process that sends garbage, and the standby keeps its own', async () => {
    await using workers = new CountingWorkers(FEW_TIMERS);
    const { standby, both, sockets } = await startPair(workers);
    const send = (bytes: Uint8Array) => {
      const socket = connect(join(workers.dir, 'processes', 'pages')).on('error', () => {});
      socket.resume().write(bytes);
      return socket;
    };
    for (const worker of both) await startWriting(worker);
    // This process never completes its id.
    const silent = send(Buffer.from('abc'));
    const garbage = [Buffer.alloc(8), Buffer.alloc(64, 0xff), Buffer.alloc(MIB, 'GET / HTTP/1.1\r\n')].map(
      send,
    );
    await vi.waitFor(() => expect(garbage.filter(({ closed }) => !closed)).toEqual([]), SOON);
    await untilAllWrite(both);
    await expectEachWriteOnce(both);
    await workers.untilLanesOpen();
    expect(socketsOf(standby)).toEqual(sockets);
    silent.destroy();
  });
});
