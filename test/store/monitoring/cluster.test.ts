/** The metrics of clusters, and the files for Prometheus and Grafana that use them. */

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { formatPrometheus, open, type Store, type StoreEvents } from 'holdfast';
import { beforeAll, describe, expect, test } from 'vitest';
import { THRESHOLDS } from '../../../dist/status/problems.js';
import { has } from '../../support/capabilities.ts';
import { Authority } from '../../support/certificates.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';

const LONG = { timeout: 60_000 };
const clusterOf = async (store: Store) => (await store.metrics()).cluster;
const nextQuorum = (store: Store) =>
  new Promise<StoreEvents['quorum'][0]>((resolve) => store.on('quorum', resolve));

test('planned handovers are not reported as frequent elections', LONG, async () => {
  await using cluster = await TestCluster.open({ timers: { electionTimeoutMs: 1_000 } });
  const store = await cluster.leader();
  while ((await store.metrics()).events.failover <= THRESHOLDS.failovers) {
    const leader = await cluster.leader();
    await leader.transfer(
      0,
      cluster.names.find((name) => name !== leader.name),
    );
    await store.incr('handovers');
  }
  const metrics = await store.metrics();
  expect(metrics.problems.map(({ name }) => name)).not.toContain('FrequentElections');
  expect(metrics.cluster?.shards[0]?.unplannedFailovers).toBeLessThan(THRESHOLDS.failovers);
});

test('metrics follow a failover, a lost majority and its return', LONG, async () => {
  await using cluster = await TestCluster.open({ durable: true, snapshotLogBytes: 4096 });
  const first = await cluster.leader();
  const before = await Promise.all(cluster.stores.map(clusterOf));
  for (const { elections, term } of before.flatMap((metrics) => metrics?.shards ?? []))
    expect(elections).toBeLessThan(term);
  await cluster.stop(first.name);
  const leader = await cluster.leader();
  for (let i = 0; i < 20; i++) await leader.set(`k${i}`, 'x'.repeat(1000));
  await expect.poll(async () => (await clusterOf(leader))?.snapshotSave.count, LONG).toBeGreaterThan(0);
  const all = await Promise.all(cluster.stores.map(clusterOf));
  expect(all.reduce((sum, metrics) => sum + (metrics?.commit.count ?? 0), 0)).toBeGreaterThanOrEqual(19);
  const metrics = await clusterOf(await cluster.leader());
  expect(metrics?.fsync.count).toBeGreaterThanOrEqual(20);
  expect(metrics?.failover.count).toBeGreaterThan(0);
  expect(metrics?.shards[0]?.elections).toBeGreaterThanOrEqual(1);
  expect(metrics?.shards[0]?.lag[first.name]).toBeGreaterThanOrEqual(20);

  const loss = nextQuorum(leader);
  await cluster.stop(cluster.stores.find((store) => store !== leader)?.name ?? '');
  expect(await loss).toMatchObject({
    isLost: true,
    missing: [{ isConnected: false }, { isConnected: false }],
  });
  expect(await leader.metrics()).toMatchObject({ keyspace: { keys: 20 }, cluster: { hasQuorum: false } });
  expect((await clusterOf(leader))?.stalenessMs).toBeGreaterThan(1_500);

  const [regained, returned] = await Promise.all([nextQuorum(leader), cluster.start(first.name)]);
  expect(regained.isLost).toBe(false);
  expect(await returned.metrics()).toMatchObject({ events: { quorum: 0 }, cluster: { hasQuorum: true } });
  expect((await clusterOf(returned))?.snapshotLoad.count).toBeGreaterThan(0);
});

describe.runIf(has('openssl'))('the text for Prometheus', () => {
  const promtool = (args: string[], input = '') => spawnSync('promtool', args, { input, encoding: 'utf8' });
  const read = (file: string) => readFileSync(`${ROOT}docs/operations/${file}`, 'utf8');
  let text: string;

  beforeAll(async () => {
    using dir = temporaryDirectory();
    await using cluster = await TestCluster.open({
      shards: 2,
      tls: new Authority(dir.path).issue(),
    });
    await cluster.start('copy', { replica: true });
    await using single = await open({ name: 'a "b"\\', resp: { port: 0 } });
    await using saved = await open({
      name: 'saved',
      backup: { archive: dir.path },
      on: { emptyArchive: () => {} },
    });
    await using client = await open({ connect: `127.0.0.1:${single.respAddress?.port}` });
    using partialModeDir = temporaryDirectory();
    await using partialMode = await open({
      name: 'spread',
      dir: partialModeDir.path,
      shards: 2,
      copies: 1,
      maxMemory: '64mb',
    });
    const stores = [...cluster.stores, single, saved, client, partialMode];
    await Promise.all(stores.map((store) => store.incr('n')));
    await expect(partialMode.lpop('n')).rejects.toThrow('WRONGTYPE');
    text = formatPrometheus(await Promise.all(stores.map((store) => store.metrics())));
  }, LONG.timeout);

  test('describes members, replicas and backups', () => {
    expect(text).toContain('holdfast_quorum{peer="c"} 1');
    expect(text).not.toMatch(/NaN|Infinity|undefined| -\d/);
    expect(text).toContain('holdfast_keys{peer="copy"} 1');
    expect(text).toContain('holdfast_peer_up{peer="a",remote="c",role="member"} 1');
    expect(text).toMatch(/^holdfast_backup_lag_seconds\{peer="saved"\} \d/m);
    expect(text).toContain('holdfast_backup_failing{peer="saved"} 0');
  });

  test.each(['alerts.yml', 'grafana-dashboard.json'])('has each metric and label that %s uses', (file) => {
    const uses = [...read(file).matchAll(/(holdfast_\w+)(\{.*?\})?/g)];
    expect(uses.length).toBeGreaterThan(10);
    for (const [, name, selector = ''] of uses) {
      const series = text.split('\n').find((line) => line.startsWith(`${name}{`));
      expect(series, name).toBeDefined();
      for (const label of selector.match(/\b(?!job)\w+(?=!?=)/g) ?? []) expect(series).toContain(`${label}=`);
    }
  });

  test('has exactly the documented names', () => {
    const table = /^\| Topic .*?\n\n/ms.exec(read('monitoring.md'))?.[0] ?? '';
    expect(table.match(/(?<=`)\w+(?=`)/g)?.sort()).toEqual(text.match(/(?<=# TYPE holdfast_)\w+/g)?.sort());
  });

  const withPromtool = test.skipIf(!has('promtool'));

  function queryOf(panel: string): string {
    const panels: { title: string; targets: { expr: string }[] }[] = JSON.parse(
      read('grafana-dashboard.json'),
    ).panels;
    const query = panels.find(({ title }) => title === panel)?.targets[0]?.expr ?? '';
    return query.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'a').replaceAll('$peer', '.+');
  }

  const firing = (alert: string, labels: string, value: number) => ({
    expr: new RegExp(`alert: ${alert}\n.*?expr: (.*?)\n`, 's').exec(read('alerts.yml'))?.[1],
    eval_time: '40m',
    exp_samples: [{ labels, value }],
  });

  function checkQueries(tests: readonly object[]): void {
    using dir = temporaryDirectory();
    const path = `${dir.path}/test.json`;
    writeFileSync(path, JSON.stringify({ tests: tests.map((one) => ({ interval: '15s', ...one })) }));
    expect(promtool(['test', 'rules', path])).toMatchObject({ status: 0, stderr: '' });
  }

  withPromtool('lets the dashboard show the first errors of a code', LONG, () => {
    const expr = queryOf('Errors');
    const at = (time: string, value: number) => ({
      expr,
      eval_time: time,
      exp_samples: [{ labels: '{code="NO_QUORUM"}', value }],
    });
    const series = 'holdfast_errors_total{job="a",peer="a",code="NO_QUORUM"}';
    checkQueries([
      { input_series: [{ series, values: '_x8 70x20' }], promql_expr_test: [at('150s', 70), at('5m', 0)] },
    ]);
  });

  withPromtool('lets the dashboard ignore the view of an isolated peer', LONG, () => {
    const expr = queryOf('Members down');
    const series = (othersQuorum: number) =>
      ['a', 'b', 'c'].flatMap((peer) => [
        { series: `holdfast_quorum{job="a",peer="${peer}"}`, values: `${peer === 'c' ? 0 : othersQuorum}` },
        ...['a', 'b', 'c'].map((remote) => ({
          series: `holdfast_peer_up{job="a",peer="${peer}",remote="${remote}"}`,
          values: `${Number((peer === 'c') === (remote === 'c'))}`,
        })),
      ]);
    const expecting = (value: number) => [{ expr, eval_time: '0s', exp_samples: [{ labels: '{}', value }] }];
    checkQueries([
      { input_series: series(1), promql_expr_test: expecting(1) },
      { input_series: series(0), promql_expr_test: expecting(3) },
    ]);
  });

  withPromtool('lets the alerts find the problems of partial replication', LONG, () => {
    const series = (name: string, labels: string, values: string) => ({
      series: `holdfast_${name}{job="a",${labels}}`,
      values,
    });
    const input_series = ['a', 'b'].flatMap((name) => {
      const peer = `peer="${name}"`;
      // `b` is cut off, so it reaches no copy of any shard.
      const of = (a: number) => `${name === 'a' ? a : 0}x200`;
      return [
        ...[
          series('quorum', peer, of(1)),
          series('copies', peer, '3x200'),
          series('moves_left', peer, of(2)),
        ],
        ...[
          series('shard_available', `${peer},shard="1"`, of(1)),
          series('shard_copies', `${peer},shard="1"`, of(3)),
        ],
        ...[
          series('shard_available', `${peer},shard="2"`, of(0)),
          series('shard_copies', `${peer},shard="2"`, of(1)),
        ],
      ];
    });
    const promql_expr_test = [
      firing('HoldfastShardUnavailable', '{job="a",shard="2"}', 0),
      firing('HoldfastTooFewCopies', '{job="a",shard="2"}', 1),
      firing('HoldfastMovesStuck', '{job="a"}', 2),
    ];
    checkQueries([{ input_series, promql_expr_test }]);
  });

  withPromtool('lets the alerts find an old archive, and a single peer that cannot upload', LONG, () => {
    const peers = { a: [20, 0], b: [31, 0], c: [5, 1] };
    const input_series = Object.entries(peers).flatMap(([peer, [lag, failing]]) =>
      Object.entries({ interval_seconds: 10, lag_seconds: lag, failing }).map(([name, value]) => ({
        series: `holdfast_backup_${name}{job="a",peer="${peer}"}`,
        values: `${value}x200`,
      })),
    );
    const promql_expr_test = [
      firing('HoldfastBackupOverdue', 'holdfast_backup_lag_seconds{job="a",peer="b"}', 31),
      firing('HoldfastBackupFailing', 'holdfast_backup_failing{job="a",peer="c"}', 1),
    ];
    checkQueries([{ input_series, promql_expr_test }]);
  });

  withPromtool('and the alert rules pass promtool', LONG, () => {
    expect(promtool(['check', 'metrics'], text)).toMatchObject({ status: 0, stderr: '' });
    expect(promtool(['check', 'rules', `${ROOT}docs/operations/alerts.yml`])).toMatchObject({ status: 0 });
  });
});
