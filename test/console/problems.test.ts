/** The warnings of the cluster screen. Each case changes one fact in the survey of a real, healthy cluster. */
import { formatPrometheus, type Health, open, type StoreMetrics, type StoreStatus } from 'holdfast';
import { beforeAll, expect, test } from 'vitest';
import { type Inside, insideOf } from '../../dist/console/access.js';
import { Survey } from '../../dist/console/cluster/survey.js';
import { clusterViewOf } from '../../dist/console/cluster/view.js';
import type { ClusterView } from '../../dist/console/protocol.js';
import { isConnectedTo } from '../../dist/status/cluster.js';
import { problemsOf } from '../../dist/status/problems.js';
import { processFactsOf } from '../../dist/store/monitoring/diagnosis.js';
import { archived, TestArchive } from '../cluster/archive/support.ts';
import { DAY_MS } from '../support/certificates.ts';
import { TestCluster } from '../support/cluster.ts';
import { eventually } from './support.ts';

interface Change {
  readonly view?: Partial<ClusterView>;
  readonly metrics?: Partial<StoreMetrics>;
  readonly cluster?: object;
  readonly events?: readonly object[];
}

const MINUTE_MS = 60_000;
let health: Health;
let view: ClusterView;
let metrics: StoreMetrics;

beforeAll(async () => {
  const cluster = await TestCluster.open();
  ({ health } = cluster.store('a'));
  const survey = new Survey(insideOf(health) as Inside);
  do {
    await survey.refresh();
    view = clusterViewOf(health, survey);
  } while (
    view.problems.length > 0 ||
    !view.peers.every((from) => view.peers.every((to) => isConnectedTo(from, to)))
  );
  metrics = survey.metrics as StoreMetrics;
  await survey.close();
  return () => cluster[Symbol.asyncDispose]();
});

function problemsAfter(change: Change): string[] {
  const survey = {
    metrics: { ...metrics, ...change.metrics, cluster: { ...metrics.cluster, ...change.cluster } },
    inside: { engine: {}, events: { recent: change.events ?? [] } },
  } as unknown as Survey;
  const self = processFactsOf(health, survey, view.state);
  return problemsOf({ ...view, ...change.view, self }).map(({ name, title }) => `${name}: ${title}`);
}

/** Changes the status that `b` has reported. */
const reportedByB = (change: (status: StoreStatus) => object, peers = view.peers): Change => ({
  view: {
    peers: peers.map((peer) =>
      peer.name === 'b' && peer.status
        ? { ...peer, status: { ...peer.status, ...change(peer.status) } }
        : peer,
    ),
  },
});
const snapshots = (failures: number) =>
  reportedByB(({ shards }) => ({ shards: shards.map((shard) => ({ ...shard, snapshots: { failures } })) }));
const diskOfB = (diskStall: 'space' | 'hung'): Change => ({
  view: { peers: view.peers.map((peer) => (peer.name === 'b' ? { ...peer, diskStall } : peer)) },
});
const ARCHIVE = { archive: '/backups', intervalMs: MINUTE_MS, timeline: 1 };
const uploads = (error?: object) => reportedByB(() => ({ backup: { ...ARCHIVE, lagMs: 0, error } }));
const backup = (lagMs: number | undefined, uptimeMs: number): Change => ({
  metrics: { uptimeMs },
  cluster: { backup: { ...ARCHIVE, lagMs } },
});
const certificate = (days: number): Change => ({
  metrics: { certificates: [{ option: 'tls', path: 'peer.crt', expiresAtMs: Date.now() + days * DAY_MS }] },
});
const failovers = (shards: number[], ageMs = 0): Change => ({
  events: shards.map((shard) => ({ event: 'failover', atMs: Date.now() - ageMs, detail: { shard } })),
});
const version = (available: number, blockedBy = [{ name: 'c', reason: 'is older' }]): Change => ({
  view: { version: { current: 1, available, blockedBy } },
});
/** `b` has no connection to `c`. */
const partition = (isMember: boolean) =>
  reportedByB(
    ({ peers }) => ({ peers: peers.map((peer) => ({ ...peer, isConnected: peer.name !== 'c' })) }),
    view.peers.map((peer) => (peer.name === 'c' ? { ...peer, isMember } : peer)),
  );

/** For each problem: a change that causes it, and then similar ones that are harmless. */
const CASES: Record<string, () => [Change, ...Change[]]> = {
  'DiskFull: The log of b cannot be written': () => [diskOfB('space'), {}],
  'DiskHung: The log of b cannot be written': () => [diskOfB('hung'), {}],
  'ReplicationLag: This peer is lagging': () => [
    { cluster: { stalenessMs: 6_000 } },
    { cluster: { stalenessMs: 4_000 } },
    { cluster: { stalenessMs: 6_000, hasQuorum: false } },
    {
      cluster: { stalenessMs: 6_000 },
      view: { shards: [{ shard: 0, leader: undefined, term: 2, peers: [] }] },
    },
  ],
  'SnapshotFailed: A file of b is damaged': () => [
    reportedByB(({ shards }) => ({ shards: shards.map((shard) => ({ ...shard, damage: 'it is missing' })) })),
    snapshots(0),
  ],
  'SnapshotFailed: Snapshots are failing on b': () => [snapshots(1), snapshots(0)],
  'BackupFailing: Uploads to the archive are failing on b': () => [
    uploads({ code: 'IO', message: 'away' }),
    uploads(),
  ],
  'BackupOverdue: Backup lag is high': () => [
    backup(4 * MINUTE_MS, DAY_MS),
    backup(2 * MINUTE_MS, DAY_MS),
    backup(undefined, MINUTE_MS),
  ],
  'CertificateExpiring: The certificate of tls expires': () => [certificate(13), certificate(15)],
  'FrequentElections: The leader changes often': () => [
    failovers([0, 0, 0, 0, 0, 0]),
    failovers([0, 0, 0, 0, 0, 1]),
    failovers([0, 0, 0, 0, 0, 0], 16 * MINUTE_MS),
  ],
  'UpgradeUnfinished: Cluster version 2 is not in use yet': () => [version(2), version(1), version(2, [])],
  'Partition: b cannot reach c': () => [partition(true), partition(false)],
};

test.each(Object.entries(CASES))('%s', (problem, changesOf) => {
  const [cause, ...harmless] = changesOf();
  expect(problemsAfter(cause)).toEqual([problem]);
  expect(harmless.flatMap(problemsAfter)).toEqual([]);
});

test('the uptime of a light client does not count as the backup lag of its peer', () => {
  const self = {
    ...processFactsOf(health, undefined, 'ready'),
    metrics: { uptimeMs: DAY_MS, certificates: [] },
  };
  expect(problemsOf({ ...view, backup: { ...ARCHIVE, lagMs: undefined, error: undefined }, self })).toEqual(
    [],
  );
});

test('status and metrics list the problems that a process sees', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open({ durable: true });
  const store = cluster.store('a');
  const titles = async () => (await store.metrics()).problems.map(({ title }) => title);
  await eventually(titles).toEqual([]);
  await cluster.stop('c');
  await eventually(titles).toEqual(['c is down']);
  await cluster.stop('b');
  await eventually(titles).toEqual(['No quorum', 'b is down', 'c is down']);
  const names = (await store.status()).problems.map(({ name }) => name);
  expect(names).toEqual(['NoQuorum', 'MemberDown', 'MemberDown']);
  const text = formatPrometheus(await store.metrics());
  expect(text).toContain('holdfast_problem{peer="a",name="NoQuorum"} 1');
  expect(text).toContain('holdfast_problem{peer="a",name="DiskFull"} 0');
  await cluster.stop('a');
  expect(await titles()).toEqual([]);
});

test('the view has the timeline and the backup lag', async () => {
  using archive = new TestArchive();
  await using store = await archive.open();
  await archived(store);
  const survey = new Survey(insideOf(store.health) as Inside);
  await survey.refresh();
  await survey.close();
  expect(clusterViewOf(store.health, survey).backup).toMatchObject({
    timeline: 1,
    lagMs: expect.any(Number),
  });
});

test('status() reports high memory usage, also on a light client', async () => {
  await using store = await open({ maxMemory: '8mb', resp: { port: 0 } });
  await using light = await open({ connect: [`127.0.0.1:${store.respAddress?.port}`] });
  expect((await store.status()).problems).toEqual([]);
  for (const key of ['a', 'b']) await store.set(key, Buffer.alloc(4_000_000));
  for (const asked of [store, light])
    expect((await asked.status()).problems).toMatchObject([{ name: 'MemoryHigh' }]);
});
