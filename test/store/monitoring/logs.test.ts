/** What the `logger` option receives for planned and unplanned changes. */
import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { SOON, Workers } from '../../cluster/sharing/workers.js';
import { TestCluster } from '../../support/cluster.js';

test('a rolling restart logs no warning, and neither does a transfer, but a sole remaining voter does', {
  timeout: 60_000,
}, async () => {
  const [infos, warnings]: [object[], string[]] = [[], []];
  // `waiting` only shows that this machine is slow.
  const warn = ({ event }: Record<string, unknown>, line: string) =>
    event === 'waiting' || warnings.push(line);
  const logger = { info: (fields: object) => infos.push(fields), warn, error: warn };
  await using cluster = await TestCluster.open({ logger, timers: { electionTimeoutMs: 1_000 } });
  const { name } = await cluster.leader();
  await cluster.stop(name);
  await cluster.start(name);
  // A transfer is refused until the restarted peer has its vote back.
  const successor = await cluster.leader();
  await expect.poll(() => successor.transfer(0, name), SOON).toBe(true);
  for (const store of cluster.names)
    await expect
      .poll(() => infos, SOON)
      .toContainEqual(expect.objectContaining({ store, event: 'failover', leader: name, isPlanned: true }));
  expect(warnings).toEqual([]);

  for (const other of cluster.names) if (other !== name) await cluster.stop(other);
  await expect.poll(() => warnings, SOON).toContain(`holdfast: voters: 1 of 3 members vote: ${name}`);
});

test.each([
  ['close', 'stdout'],
  ['kill', 'stderr'],
] as const)(
  "after the active process's %s, a console prints one line per event to %s",
  async (how, stream) => {
    await using workers = new Workers();
    const active = await workers.start();
    const streams = {
      stdout: new PassThrough({ encoding: 'utf8' }),
      stderr: new PassThrough({ encoding: 'utf8' }),
    };
    await using store = await open({ dir: workers.dir, logger: new Console(streams) });
    const failover = new Promise((resolve) => store.on('failover', resolve));
    await workers.end(active, how);
    await failover;
    expect((await store.metrics()).cluster?.shards[0]?.unplannedFailovers).toBe(how === 'kill' ? 1 : 0);
    const output = streams[stream].read();
    expect(output).toMatch(/^(\[main\] holdfast: .*\n)+$/);
    expect(output).toMatch(/peer: main \w+ disconnected.*failover: main became the leader/s);
  },
);
