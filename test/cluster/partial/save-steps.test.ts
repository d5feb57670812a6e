/**
 * The steps of a point-in-time save across all shards (rule H12). The test plays the saver against a real
 * leader, or the reverse.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { processClock } from '../../../src/cluster/clock.ts';
import { saveShards } from '../../../src/cluster/partial/app/save-shards.ts';
import {
  decodeSaveReply,
  decodeSaveRequest,
  encodeSaveReply,
  encodeSaveRequest,
  POSTPONED_MS_MAX,
  replyOf,
  type SaveReply,
  type SaveRequest,
} from '../../../src/cluster/partial/worker/save-frames.ts';
import type { ToShard } from '../../../src/cluster/protocol.ts';
import { SnapshotStore } from '../../../src/cluster/snapshot/snapshot-store.ts';
import { FrameKind } from '../../../src/net/codec/frame.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { tagOf } from '../../support/partial.ts';
import { ENVELOPE, TestPeer } from '../test-peer.ts';

const WAIT = { timeout: 10_000, interval: 5 };
const FORMAT = { version: 10, compress: true };
const SAVER = 2;
const MiB = 1024 * 1024;

describe('a shard leader during a save', () => {
  /** Returns a leader that has prepared save 1. `ask` sends a step, and resolves to the state of its reply so far. */
  async function prepared(voters: number) {
    const peer = await TestPeer.leader({ voters, copies: voters });
    const timers = new Set<{ ms: number; work: () => void }>();
    vi.spyOn(peer.clock, 'after').mockImplementation((ms, work) => {
      const timer = { ms, work };
      timers.add(timer);
      return () => void timers.delete(timer);
    });
    let serial = 0;
    const lastState = async () => {
      await new Promise(setImmediate);
      peer.run();
      const replies = peer.sent(FrameKind.saveReply).map(decodeSaveReply);
      return replies.find((reply) => reply.serial === serial)?.state;
    };
    const ask = (step: SaveRequest['step'], save = 1) => {
      peer.receive(SAVER, encodeSaveRequest(0, { ...FORMAT, serial: ++serial, save, step }));
      return lastState();
    };
    const passSecond = () => {
      for (const { ms, work } of [...timers]) if (ms <= 1_000) work();
    };
    expect(await ask('prepare')).toBe('done');
    return { peer, ask, lastState, passSecond };
  }
  type Leader = Awaited<ReturnType<typeof prepared>>;

  it.each([
    ['the saver resumes it', ({ ask }: Leader) => ask('resume').then((state) => expect(state).toBe('done'))],
    ['the saver gives up', ({ ask }: Leader) => ask('end')],
    ['the saver is disconnected', ({ peer }: Leader) => peer.worker.down(SAVER)],
    ['the saver has been silent for a second', ({ passSecond }: Leader) => passSecond()],
  ])('acknowledges no write after its snapshot until %s', async (_, end) => {
    const leader = await prepared(1);
    const { peer, ask } = leader;
    expect(await ask('pause')).toBe('done');
    await peer.submit(['SET', 'key', 'later']);
    await peer.turn();
    expect(peer.replies).toEqual([undefined]);
    await end(leader);
    await peer.turn();
    expect(peer.replies).toEqual(['OK']);
    expect(await ask('resume')).toBe('refused');
  });

  it('does not confirm its pause if it was partitioned and replaced meanwhile', async () => {
    const { peer, ask, lastState } = await prepared(3);
    expect(await ask('pause')).toBe('done');
    peer.tick(TIMERS.leaseMs);
    expect(await ask('resume')).toBeUndefined();
    peer.message({ ...peer.acknowledgement(), ...ENVELOPE, term: 2 });
    expect(await lastState()).toBe('refused');
  });

  it('makes a second save wait until the first has its snapshot', async () => {
    const { ask } = await prepared(1);
    expect(await ask('prepare', 2)).toBe('wait');
    await ask('pause');
    await vi.waitFor(async () => expect(await ask('prepare', 2)).toBe('done'), WAIT);
  });

  it('fails before any pause if its disk has no room for the file', async () => {
    const { ask } = await prepared(1);
    const freeBytes = vi.spyOn(SnapshotStore.prototype, 'freeBytes').mockReturnValue(1_000);
    onTestFinished(() => freeBytes.mockRestore());
    expect(await ask('prepare')).toBe('failed');
  });

  it('needs room for all shards that it leads, until their files are written or abandoned', async () => {
    const peer = await TestPeer.leader({ voters: 1, copies: 1, shards: 2 });
    for (const shard of [0, 1]) {
      const argv = ['SET', tagOf(shard, 2), 'x'.repeat(4 * MiB)];
      const reply = peer.client(undefined, shard).request(argv, decodeText);
      await peer.turn();
      await reply;
    }
    const freeBytes = vi.spyOn(SnapshotStore.prototype, 'freeBytes').mockReturnValue((16 + 7) * MiB);
    onTestFinished(() => freeBytes.mockRestore());
    const ask = async (shard: number, step: SaveRequest['step']) => {
      peer.receive(SAVER, encodeSaveRequest(shard, { ...FORMAT, serial: 1, save: 1, step }));
      await new Promise(setImmediate);
      return peer.sent(FrameKind.saveReply).map(decodeSaveReply).at(-1)?.state;
    };
    expect([await ask(0, 'prepare'), await ask(1, 'prepare')]).toEqual(['done', 'failed']);
    await ask(0, 'end');
    expect(await ask(1, 'prepare')).toBe('done');
  });

  it('refuses to start during a slow command, which would pause all shards', async () => {
    const { peer, ask } = await prepared(1);
    peer.machine.slow = true;
    await peer.submit(['SET', 'key', 'slow']);
    peer.tick(2_000);
    expect(await ask('prepare')).toBe('refused');
  });
});

describe('the saving process', () => {
  const chunk = (text: string, sizeBytes: number): SaveReply => ({ ...replyOf('done', text), sizeBytes });

  /** Saves one shard to `path`. Its leader completes all steps, unless `answer` returns another reply or disconnects. */
  async function save(path: string, answer: (step: string) => SaveReply | 'down' | undefined): Promise<void> {
    const peer = await TestPeer.follower({ copies: 3 });
    peer.network.onSend = () =>
      queueMicrotask(() => {
        const requests = peer.sent(FrameKind.saveRequest).map(decodeSaveRequest);
        peer.network.writes.length = 0;
        for (const { step, serial } of requests) {
          const reply = answer(step) ?? replyOf('done');
          if (reply !== 'down') peer.receive(2, encodeSaveReply(0, serial, reply));
          else {
            peer.worker.down(2);
            peer.worker.up(2);
            peer.heartbeat();
          }
        }
      });
    writeFileSync(path, '');
    const worker: Parameters<typeof saveShards>[0] = {
      ended: new AbortController().signal,
      link: { post: (message: ToShard) => peer.worker.onCallerMessage(message) },
    };
    await saveShards(worker, { paths: [path], format: FORMAT }, {});
  }

  it('starts over if a leader fails while sending its file', async () => {
    using dir = temporaryDirectory();
    const path = join(dir.path, 'part');
    const reads = [
      chunk('first attempt', 100),
      'down',
      replyOf('wait'),
      chunk('sec', 6),
      chunk('ond', 6),
    ] as const;
    let next = 0;
    await save(path, (step) => (step === 'read' ? reads[next++] : undefined));
    expect(readFileSync(path, 'utf8')).toBe('second');
  });

  it('gives up if a leader is never ready', async () => {
    using dir = temporaryDirectory();
    let nowMs = 0;
    const now = vi.spyOn(processClock, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => now.mockRestore());
    const saving = save(join(dir.path, 'part'), () => {
      nowMs += POSTPONED_MS_MAX / 2;
      return replyOf('wait');
    });
    const message = expect.stringMatching(/interrupted 5 times, last at shard 0 .*not ready after 60 s/);
    await expect(saving).rejects.toMatchObject({ code: 'TIMEOUT', message });
  });

  it('reads no snapshot whose pause is not confirmed, and gives up after five attempts', async () => {
    using dir = temporaryDirectory();
    const steps: string[] = [];
    const saving = save(join(dir.path, 'part'), (step) => {
      steps.push(step);
      return step === 'resume' ? replyOf('refused', 'too late') : undefined;
    });
    const message = expect.stringMatching(/interrupted 5 times, last at shard 0 .*: too late\. Try again/);
    await expect(saving).rejects.toMatchObject({ code: 'TIMEOUT', message });
    expect(steps.filter((step) => step !== 'end').join()).toBe(Array(5).fill('prepare,pause,resume').join());
  });
});
