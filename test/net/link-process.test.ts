import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it } from 'vitest';
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import type { LinkOptions, LinkPeer } from '../../src/net/link.ts';
import { keysOf } from './keys.ts';
import { makePeer, members, type Peer, until } from './links.ts';

const script = fileURLToPath(new URL('peer-process.ts', import.meta.url));
const children: ChildProcess[] = [];
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

function run(id: number, peers: readonly LinkPeer[]): ChildProcess {
  const args = [script, String(id), JSON.stringify(peers)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  children.push(child);
  return child;
}

async function withChild(options: Partial<LinkOptions> = {}): Promise<{ a: Peer; child: ChildProcess }> {
  const peers = await members(2);
  const a = makePeer(peers, 1, { secret: keysOf('s'), ...options });
  await a.link.start();
  const child = run(2, peers);
  await until(() => a.link.isUp(2), 'up', 20_000);
  return { a, child };
}

describe('a link to another process', () => {
  it('goes down at once when the process is killed', async () => {
    const { a, child } = await withChild();
    child.kill('SIGKILL');
    await once(child, 'exit');
    await until(() => !a.link.isUp(2), 'down', 500);
  });

  it('refuses more than its limit while the process is stopped, and delivers all that it took when it goes on', async () => {
    const linkQueueBytesMax = 1_000_000;
    const { a, child } = await withChild({ limits: { linkQueueBytesMax } });
    child.kill('SIGSTOP');
    const frame = encodeFrame(FrameKind.propose, 0, Buffer.alloc(50_000));
    let taken = 0;
    while (a.link.send(2, 'bulk', frame)) {
      taken += 1;
      await new Promise(setImmediate);
    }
    const { queuedBytes } = a.link;
    expect(queuedBytes).toBeGreaterThanOrEqual(linkQueueBytesMax);
    expect(queuedBytes).toBeLessThan(linkQueueBytesMax + frame.length);
    child.kill('SIGCONT');
    await until(() => a.frames.length === taken, 'all answers', 10_000);
    expect(a.link.send(2, 'bulk', frame)).toBe(true);
    expect(a.events).toEqual(['up 2']);
  });

  it('goes down when the process is stopped, and up when it continues', async () => {
    const { a, child } = await withChild({
      limits: { linkPingMs: 50, linkSilenceMs: 2_500, linkRetryMsMax: 50 },
    });
    child.kill('SIGSTOP');
    await until(() => !a.link.isUp(2), 'down');
    expect(a.link.lastErrors().get('b')?.message).toMatch(/^peer b.*(silent for|no handshake)/);
    child.kill('SIGCONT');
    await until(() => a.link.isUp(2), 'up');
  });

  it('releases everything that would keep its process alive', async () => {
    const { a, child } = await withChild();
    let output = '';
    child.stdout?.on('data', (chunk) => {
      output += chunk;
    });
    child.kill('SIGTERM');
    const [code] = await once(child, 'exit');
    expect(code).toBe(0);
    expect(output).not.toMatch(/TCP|Timeout|Immediate/);
    await until(() => !a.link.isUp(2), 'down', 500);
  });
});
