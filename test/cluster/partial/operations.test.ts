/** Partial replication as an operator sees it: the CLI, events, probes, metrics and diagnosis. */
import { setTimeout as sleep } from 'node:timers/promises';
import { formatPrometheus, Health, type Store, type StoreEvents } from 'holdfast';
import { expect, it } from 'vitest';
import { reasonOfWaiting } from '../../../dist/status/opening.js';
import { run, startInTest } from '../../cli/run-cli.ts';
import { consoleOf, eventually } from '../../console/support.ts';
import { freeAddress } from '../../support/cluster.ts';
import { IS_LONG } from '../../support/effort.ts';
import { heldShards, openNonHost, openPartialMode, tagOf } from '../../support/partial.ts';

const LONG = { timeout: 180_000 };
const metricsOf = async (store: Store) => formatPrometheus(await store.metrics());
const copiesOf = async (store: Store) => (await store.status()).shards.map(({ voters = [] }) => voters);

function eventsOf<E extends keyof StoreEvents>(store: Store, event: E): StoreEvents[E][0][] {
  const seen: StoreEvents[E][0][] = [];
  store.on(event, ((detail: StoreEvents[E][0]) => seen.push(detail)) as never);
  return seen;
}

it('shows a removal that waits for a stopped member, and completes it later', LONG, async () => {
  await using cluster = await openPartialMode({ shards: 2, timeoutMs: 60_000, zone: 'north' });
  const [leaving = '', staying = ''] = (await copiesOf(cluster.store('a')))[1] ?? [];
  const [store, peer] = [cluster.store(staying), ['--peer', cluster.address(staying)]];
  const row = (await copiesOf(store))[1] ?? [];
  const target = cluster.names.find((name) => !row.includes(name)) ?? '';
  await store.set(`${tagOf(1, 2)}key`, 'value');
  const statusOf = async () => JSON.parse((await run(['status', '--json', ...peer])).stdout);
  const { shards } = await statusOf();
  expect(shards[1].peers.map((one: { name: string }) => one.name).sort()).toEqual(row.toSorted());
  const metrics = () => metricsOf(cluster.store(target));
  await eventually(metrics).toContain(`holdfast_shard_hosted{peer="${target}",shard="1"} 0`);
  await eventually(metrics).toContain(`holdfast_shard_copies{peer="${target}",shard="1"} 3`);
  await eventually(metrics).not.toMatch(/^holdfast_shard_(keys|unapplied_entries)\{.*shard="1"/m);

  const events = eventsOf(store, 'move');
  await cluster.stop(target);
  const stuck = `cannot move shard 1 from ${leaving} to ${target}: ${target} is not connected`;
  const removal = startInTest(['members', 'remove', leaving, ...peer]);
  await eventually(removal.stderr).toContain(stuck);
  removal.child.kill('SIGINT');
  expect(await removal.ended).toMatchObject({
    exitCode: 130,
    stderr: expect.stringContaining('the moves continue'),
  });
  const { stdout } = await run(['status', ...peer]);
  expect(stdout).toMatch(new RegExp(`│ ${leaving} .* north .* 2, leaving`));
  expect(stdout).toMatch(new RegExp(`│ 1 +│ ${leaving} +│ ${target} +│ planned`));
  expect(stdout).toContain('warning: Shard 1 has 3 of 3 copies in zone north');

  await cluster.start(target);
  await store.members.remove(leaving);
  const move = { shard: 1, from: leaving, to: target, left: 0 };
  await eventually(() => events).toEqual([
    { ...move, state: 'started' },
    { ...move, state: 'finished' },
  ]);
  expect(await store.status()).toMatchObject({ placement: { copies: 3, moves: [] } });
  await eventually(metrics).toContain(`holdfast_shard_keys{peer="${target}",shard="1"} 1`);
});

it('stays ready when one shard has lost its majority, and names the shard', LONG, async () => {
  await using cluster = await openPartialMode({
    names: ['a', 'b', 'c'],
    shards: 2,
    copies: 2,
    timeoutMs: 60_000,
  });
  const [stopped = '', partner = ''] = (await copiesOf(cluster.store('a')))[1] ?? [];
  const nonHost = cluster.store(cluster.names.find((name) => name !== stopped && name !== partner) ?? '');
  expect(await heldShards(nonHost)).toEqual([0]);
  const events = [eventsOf(nonHost, 'shardQuorum'), eventsOf(cluster.store(partner), 'shardQuorum')];
  await cluster.stop(stopped);
  const members = expect.arrayContaining([stopped, partner]);
  for (const seen of events)
    await eventually(() => seen.at(-1)).toMatchObject({
      shard: 1,
      isLost: true,
      members,
      missing: [{ name: stopped }],
    });
  await eventually(() => nonHost.health.state).toBe('ready');
  expect(nonHost.health.unavailableShards).toEqual([1]);
  await nonHost.set(`${tagOf(0, 2)}key`, 'value');
  await eventually(() => metricsOf(nonHost)).toContain(
    `holdfast_shard_available{peer="${nonHost.name}",shard="1"} 0`,
  );
  const status = await run(['status', '--peer', cluster.address(nonHost.name)]);
  expect(status).toMatchObject({
    exitCode: 1,
    stdout: expect.stringMatching(`error: Shard 1 has no leader.*Start ${stopped}`),
  });
  await (await consoleOf(nonHost)).cluster(
    ({ problems: [worst] }) => worst?.severity === 'error' && worst.title.startsWith('Shard 1 has no leader'),
  );

  await cluster.stop(partner);
  await eventually(() => metricsOf(nonHost)).toContain(
    `holdfast_shard_available{peer="${nonHost.name}",shard="0"} 0`,
  );
  expect(await metricsOf(nonHost)).not.toMatch(/^holdfast_shard_available\{.*shard="1"/m);
  const health = new Health();
  const opening = cluster.start(partner, { health, openTimeoutMs: LONG.timeout });
  const reason = new RegExp(`shard 1 has no leader among .*Start ${stopped} with the previous data`);
  await (await consoleOf(health)).cluster(({ problems: [worst] }) => reason.test(worst?.detail ?? ''));
  await Promise.all([opening, cluster.start(stopped)]);
  await eventually(() => events[0]?.at(-1)).toMatchObject({ shard: 1, isLost: false });
  expect(nonHost.health.unavailableShards).toEqual([]);
});

it.runIf(IS_LONG)(
  'settles a pending addition when a removal cancels it, even after its peer restarts',
  LONG,
  async () => {
    await using cluster = await openPartialMode({ names: ['a', 'b', 'c'], shards: 2, timeoutMs: 120_000 });
    const store = cluster.store('a');
    const peers = ['--peer', cluster.address('c'), '--peer', cluster.address('b'), '--timeout-ms', '120000'];
    const hasMember = async () => (await store.members.list()).some(({ name }) => name === 'd');
    const addition = startInTest(['members', 'add', 'd', await freeAddress(), ...peers]);
    await eventually(hasMember).toBe(true);
    await cluster.stop('c');
    // The command must have seen that its change has begun. If it has not, it adds the member once more.
    await eventually(async () => {
      await store.members.remove('d').catch(() => {});
      await sleep(500);
      return addition.child.exitCode;
    }).not.toBeNull();
    expect((await addition.ended).stderr).toContain('the request to add d was cancelled by another change');
    expect(await hasMember()).toBe(false);
  },
);

it.runIf(IS_LONG)('shows the newest table and no past moves after a minority restarts', LONG, async () => {
  await using cluster = await openPartialMode({
    names: ['a', 'b', 'c'],
    copies: 1,
    timeoutMs: 60_000,
  });
  await cluster.store('a').members.remove('c');
  const rows = (await copiesOf(cluster.store('a'))).slice(1);
  await Promise.all(cluster.names.map((name) => cluster.stop(name)));
  const ending = new AbortController();
  const opening = cluster.start('a', { signal: ending.signal, openTimeoutMs: LONG.timeout }).catch(() => {});
  const pictureOfA = async () =>
    JSON.parse((await run(['status', '--json', '--peer', cluster.address('a')])).stdout || '{}');
  try {
    await eventually(pictureOfA).toMatchObject({
      shards: [{ shard: 0 }, ...rows.map((voters) => ({ voters }))],
      placement: { moves: [] },
    });
  } finally {
    ending.abort();
    await opening;
  }
});

it('warns at startup and after a removal if there are fewer members than copies', LONG, async () => {
  const warnings: Record<string, unknown>[] = [];
  const logger = { info() {}, error() {}, warn: (fields: Record<string, unknown>) => warnings.push(fields) };
  await using cluster = await openPartialMode({ names: ['a', 'b'], shards: 2, logger, timeoutMs: 60_000 });
  const seen = () => warnings.filter(({ store, event }) => store === 'a' && event === 'tooFewMembers');
  await eventually(seen).toMatchObject([{ members: ['a', 'b'], copies: 3 }]);
  const removal = await run([
    'members',
    'remove',
    'b',
    '--peer',
    cluster.address('a'),
    '--timeout-ms',
    '60000',
  ]);
  expect(removal.stderr).toContain('only 1 member for 3 copies');
  await eventually(seen).toMatchObject([{ members: ['a', 'b'] }, { members: ['a'] }]);

  await using _ = await openNonHost(cluster, { name: 'reader' });
  const list = () => run(['members', 'list', '--peer', cluster.address('a')]);
  await eventually(list).toMatchObject({
    stdout: expect.stringMatching(/^(?=.*│ b [^\n]* spare )(?=.*│ reader [^\n]* replica )/s),
    stderr: expect.stringContaining('`holdfast members add b`'),
  });
});

it('asks only for enough members for a majority, and not for recovery from a member missing shards', () => {
  const peers = [...'abcdef'].map((name, at) => {
    return {
      name,
      address: name,
      id: at + 1,
      isMember: true,
      hasVote: true,
      isConnected: at === 0,
      error: undefined,
    };
  });
  const state = {
    hasLeaders: false,
    hasData: false,
    hasDirectory: true,
    refusal: undefined,
    lost: undefined,
  };
  const reasonWith = (copies?: number) => reasonOfWaiting({ name: 'a', id: 1, peers, copies, ...state });
  expect(reasonWith(3)).toMatch(/Start at least 3 of b, c, d, e, f .* start all survivors.*recover --peer/);
  expect(reasonWith(3)).not.toContain('on the directory');
  expect(reasonWith()).toContain('`holdfast recover` on the directory');
});
