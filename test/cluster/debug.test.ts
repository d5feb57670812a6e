/** `NODE_DEBUG=holdfast`. The reasons themselves are tested in `test/raft/testdata/reasons.txt`. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { DebugOutput } from '../../src/cluster/debug.ts';
import { freePeers } from '../support/cluster.ts';
import { kill, printed, startProgram } from '../support/program.ts';

function newOutput() {
  const lines: string[] = [];
  const timers: (() => void)[] = [];
  let nowMs = 0;
  const after = (_: number, work: () => void) => {
    timers.push(work);
    return () => {};
  };
  const clock = { now: () => nowMs, wall: () => nowMs, after };
  const { print } = new DebugOutput(clock, (line) => lines.push(line.replace(/^HOLDFAST \d+ \S+Z /, '')));
  const passInterval = () => {
    nowMs += 5_000;
    for (const work of timers.splice(0)) work();
  };
  return { lines, timers, print, passInterval };
}

describe('the output', () => {
  test('summarizes what all shards keep repeating, and starts afresh after a pause', () => {
    const { lines, timers, print, passInterval } = newOutput();
    for (let ms = 0; ms < 10; ms++) for (const shard of [0, 1]) print(`shard ${shard} waits for ${ms} ms`);
    expect(lines.splice(0)).toHaveLength(6);
    passInterval();
    expect(lines.splice(0)).toEqual(['shard 1 waits for 9 ms [and 13 similar]']);
    for (let i = 0; i < 3; i++) passInterval();
    expect(timers).toEqual([]);
    print('shard 0 waits for 1 ms');
    expect(lines).toEqual(['shard 0 waits for 1 ms']);
  });

  test('tells numbered peers apart, and keeps the order of time', () => {
    const { lines, print } = newOutput();
    for (let i = 0; i < 5; i++) print('cannot connect to node-1');
    print('cannot connect to node-2');
    expect(lines.slice(3)).toEqual(['cannot connect to node-1 [and 1 similar]', 'cannot connect to node-2']);
  });

  test('omits the credentials in a URL', () => {
    const { lines, print } = newOutput();
    print('waits: http://user:password@consul failed');
    print('waits: http://consul/peers?token=1 failed');
    expect(lines).toEqual(['waits: http://...', 'waits: http://consul/peers...']);
  });

  test('omits a key that an error quotes, and escapes control characters', () => {
    const { lines, print } = newOutput();
    print("refuses the leader's snapshot: key 'user:1' occurs twice");
    print('is connected to a\nb');
    expect(lines).toEqual(["refuses the leader's snapshot: key ...", 'is connected to a\\u000ab']);
  });
});

describe('real processes', { timeout: 60_000 }, () => {
  const PROGRAM = `
    import { open } from 'holdfast';
    const store = await open({ ...JSON.parse(process.argv[1]), secret: 'private-secret-'.repeat(3) });
    await store.set('private-key', 'private-value');
    process.stdout.write('written\\n', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));`;

  /** Returns two peers that have each written a key, and now block the application's thread forever. */
  async function startPeers(NODE_DEBUG: string) {
    const peers = await freePeers(['a', 'b']);
    const start = (name: string) => {
      const args = ['--input-type=module', '-e', PROGRAM, JSON.stringify({ name, peers })];
      const running = startProgram(process.execPath, args, { env: { ...process.env, NODE_DEBUG } });
      onTestFinished(() => kill(running.child));
      return running;
    };
    const [a, b] = [start('a'), start('b')];
    await Promise.all([a, b].map((running) => printed(running, /written/)));
    return { a, b };
  }

  test('explain a stuck election while the application is busy, and print no data', async () => {
    const { a, b } = await startPeers('holdfast');
    await kill(b.child);
    await expect
      .poll(a.stderr)
      .toMatch(
        /\[a\] shard 0 term \d+: loses the pre-vote .*: a granted, b is not connected; a quorum is 2 of a, b\n/,
      );
    await expect.poll(a.stderr).toMatch(/\[a\] cannot connect to b: .*ECONNREFUSED/);
    expect(a.stderr()).toMatch(/^(HOLDFAST \d+ \S+Z \[a\] .*\n)+$/);
    expect(a.stderr() + b.stderr()).not.toContain('private');
  });

  test('print nothing without NODE_DEBUG=holdfast', async () => {
    const { a, b } = await startPeers('');
    expect(a.stderr() + b.stderr()).toBe('');
  });
});
