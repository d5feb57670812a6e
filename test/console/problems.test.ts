/** The warnings of the cluster screen. Each case changes one fact in the survey of a real, healthy cluster. */
import type { Health, StoreMetrics } from 'holdfast';
import { beforeAll, expect, test } from 'vitest';
import { type Inside, insideOf } from '../../dist/console/access.js';
import { problemsOf } from '../../dist/console/cluster/problems.js';
import { Survey } from '../../dist/console/cluster/survey.js';
import { clusterViewOf } from '../../dist/console/cluster/view.js';
import type { ClusterView } from '../../dist/console/protocol.js';
import { archived, TestArchive } from '../archive/support.js';
import { DAY_MS } from '../support/certificates.js';
import { TestCluster } from '../support/cluster.js';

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
  } while (view.problems.length > 0 || !view.peers.every(({ links }) => links.every(Boolean)));
  metrics = survey.metrics as StoreMetrics;
  await survey.close();
  return () => cluster[Symbol.asyncDispose]();
});

function problemsAfter(change: Change): string[] {
  const survey = {
    metrics: { ...metrics, ...change.metrics, cluster: { ...metrics.cluster, ...change.cluster } },
    inside: { engine: {}, events: { recent: change.events ?? [] } },
  } as unknown as Survey;
  return problemsOf({ ...view, ...change.view }, health, survey).map(({ url, title }) => `${url}: ${title}`);
}

const snapshots = (failures: number): Change => ({
  cluster: { shards: metrics.cluster?.shards.map((shard) => ({ ...shard, snapshots: { failures } })) },
});
const backup = (ageMs: number | undefined, uptimeMs: number, problem?: object): Change => ({
  metrics: { uptimeMs },
  cluster: { backup: { to: '/backups', intervalMs: MINUTE_MS, timeline: 1, ageMs, problem } },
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
const partition = (kind: 'member' | 'replica'): Change => ({
  view: {
    peers: view.peers.map((peer) =>
      peer.name === 'b'
        ? { ...peer, links: [true, true, false] }
        : peer.name === 'c'
          ? { ...peer, kind }
          : peer,
    ),
  },
});

/** For each problem: a change that causes it, and then similar ones that are harmless. */
const CASES: Record<string, () => [Change, ...Change[]]> = {
  'help/disk: The log cannot be written': () => [{ cluster: { isDiskFull: true } }, {}],
  'help/lag: This peer lags': () => [
    { cluster: { stalenessMs: 6_000 } },
    { cluster: { stalenessMs: 4_000 } },
    { cluster: { stalenessMs: 6_000, hasQuorum: false } },
    { cluster: { stalenessMs: 6_000 }, view: { shards: [{ shard: 0, term: 2, replicas: [] }] } },
  ],
  'help/snapshot: Snapshots fail': () => [snapshots(1), snapshots(0)],
  'help/backup: Uploads to the archive fail': () => [backup(0, DAY_MS, { code: 'IO', message: 'away' })],
  'help/backup: The archive is behind': () => [
    backup(4 * MINUTE_MS, DAY_MS),
    backup(2 * MINUTE_MS, DAY_MS),
    backup(undefined, MINUTE_MS),
  ],
  'help/certificate: The certificate of tls expires': () => [certificate(13), certificate(15)],
  'help/elections: The leader changes often': () => [
    failovers([0, 0, 0, 0, 0, 0]),
    failovers([0, 0, 0, 0, 0, 1]),
    failovers([0, 0, 0, 0, 0, 0], 16 * MINUTE_MS),
  ],
  'help/upgrade: Cluster version 2 is not in use yet': () => [version(2), version(1), version(2, [])],
  'help/network: b cannot reach c': () => [partition('member'), partition('replica')],
};

test.each(Object.entries(CASES))('%s', (problem, changesOf) => {
  const [cause, ...harmless] = changesOf();
  expect(problemsAfter(cause)).toEqual([problem]);
  expect(harmless.flatMap(problemsAfter)).toEqual([]);
});

test('the view has the timeline and the age of the archive', async () => {
  using archive = new TestArchive();
  await using store = await archive.open();
  await archived(store);
  const survey = new Survey(insideOf(store.health) as Inside);
  await survey.refresh();
  await survey.close();
  expect(clusterViewOf(store.health, survey).backup).toEqual({ timeline: 1, ageMs: expect.any(Number) });
});
