/** What the `logger` option receives for planned and unplanned changes. */
import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { reasonOfWaiting } from '../../../dist/status/opening.js';
import { StoreEmitter } from '../../../dist/store/monitoring/emitter.js';
import { printed, startInTest } from '../../cli/run-cli.ts';
import { SOON, Workers } from '../../cluster/sharing/workers.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';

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
    expect(output).toMatch(
      /(Disconnected from|Lost the connection to) the active process.*A new active process took over/s,
    );
  },
);

const CLUSTER_WORDS = /\b(candidate|cluster|follower|lead(er|s)|peer|quorum|shard|term|voter)s?\b/i;

test('on one machine, a deploy and a kill are logged in terms of the active process and standbys', {
  timeout: 60_000,
}, async () => {
  using root = temporaryDirectory();
  using archive = temporaryDirectory();
  const serve = async (...more: string[]) => {
    const flags = ['--dir', 'data', '--resp-port', '0', '--backup-archive', archive.path, ...more];
    const running = startInTest(['serve', ...flags], {}, root.path);
    await printed(running, /ready( name|")/);
    return running;
  };
  const [first, second] = [await serve(), await serve('--json')];
  first.child.kill('SIGTERM');
  await printed(second, /"failover"/);
  const third = await serve();
  second.child.kill('SIGTERM');
  await printed(third, /A new active process took over after \d+ ms, in a planned handover/);
  const fourth = await serve();
  third.child.kill('SIGKILL');
  await printed(fourth, /Lost the connection to the active process.*took over/s);

  expect(first.stdout()).toMatch(/This process is active.*Connected to the standby main-\d+/s);
  for (const { stdout } of [first, third, fourth]) expect(stdout()).not.toMatch(CLUSTER_WORDS);
  expect(second.stdout()).toContain('"event":"failover","shard":0,"leader":"main"');
  // `quorum` only shows that this machine is slow.
  expect(second.stdout()).not.toMatch(/"level":"(warn|error)","event":"(?!quorum)/);
});

test('a long load on one machine is not a warning', () => {
  const lines: string[] = [];
  const at = (level: string) => (_: object, line: string) => lines.push(`${level} ${line}`);
  const logger = { info: at('info'), warn: at('warn'), error: at('error') };
  const events = new StoreEmitter('main', { on: {}, logger, isOneMachine: true });
  const reason = reasonOfWaiting({
    ...{
      name: 'main',
      id: 1,
      peers: [],
      hasLeaders: false,
      hasData: false,
      refusal: undefined,
      lost: undefined,
    },
    hasDirectory: true,
    isOneMachine: true,
    work: { step: 'load', peer: 'main', shard: 0, done: 2, total: 5 },
  });
  events.emit('waiting', { missing: [], reason });
  expect(lines.join('\n')).toMatch(/^info .*: the active process is loading the snapshot \(40 %\)/);
});
