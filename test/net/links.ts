/** Links on loopback for tests: real sockets, made and closed per test. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach } from 'vitest';
import type { HoldfastError } from '../../src/base/errors.ts';
import type { Frame } from '../../src/net/codec/frame.ts';
import type { Hello } from '../../src/net/handshake.ts';
import { Link, type LinkOptions, type LinkPeer } from '../../src/net/link.ts';
import { freePort } from '../support/ports.ts';
import { helloOf } from './hello.ts';

let links: Link[] = [];
afterEach(async () => {
  const open = links;
  links = [];
  await Promise.all(open.map((link) => link.close()));
});

/** The processes a, b, ... on free ports. Their member ids are 1, 2, ... */
export async function members(count: number): Promise<LinkPeer[]> {
  const ports = await Promise.all(Array.from({ length: count }, freePort));
  return ports.map((port, i) => ({
    name: String.fromCharCode('a'.charCodeAt(0) + i),
    address: `127.0.0.1:${port}`,
  }));
}

export interface Peer {
  readonly link: Link;
  readonly hello: Hello;
  readonly frames: { from: number; frame: Frame }[];
  readonly events: string[];
  readonly refused: { peer: string | undefined; error: HoldfastError }[];
}

/** A link that records its events. It listens on its address in `peers` and is not started. */
export function makePeer(peers: readonly LinkPeer[], id: number, options: Partial<LinkOptions> = {}): Peer {
  const frames: Peer['frames'] = [];
  const events: string[] = [];
  const refused: Peer['refused'] = [];
  const hello = options.hello?.() ?? helloOf(id);
  let seed = id;
  const link = new Link({
    listen: peers[id - 1]?.address,
    peers: peers.filter(({ name }) => name !== hello.name),
    random: () => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed / 2_147_483_647;
    },
    checkPeer: () => undefined,
    onFrame: (from, frame) => frames.push({ from, frame }),
    onUp: (peer) => events.push(`up ${peer}`),
    onDown: (peer) => events.push(`down ${peer}`),
    onRefused: (peer, error) => refused.push({ peer, error }),
    ...options,
    hello: () => hello,
    limits: { linkRetryMsMin: 5, linkRetryMsMax: 40, linkRefusedRetryMs: 60, ...options.limits },
  });
  links.push(link);
  return { link, hello, frames, events, refused };
}

/** All members, started and connected with each other. */
export async function makeCluster(count: number, options: Partial<LinkOptions> = {}): Promise<Peer[]> {
  const peers = await members(count);
  const ids = peers.map((_, i) => i + 1);
  const made = ids.map((id) => makePeer(peers, id, options));
  await Promise.all(made.map(({ link }) => link.start()));
  await until(() => made.every(({ link }) => ids.filter((id) => link.isUp(id)).length === count - 1));
  return made;
}

/**
 * Waits for a condition. By default it fails just before the test itself would (`testTimeout`): on a busy
 * machine, each turn of the event loop can wait for a processor.
 */
export async function until(condition: () => boolean, what = 'condition', ms = 14_000): Promise<void> {
  const end = performance.now() + ms;
  while (!condition()) {
    if (performance.now() > end) throw new Error(`not within ${ms} ms: ${what}`);
    await sleep(1);
  }
}
