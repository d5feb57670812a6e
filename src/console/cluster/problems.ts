/** The diagnosis: what is wrong, and which page helps. The thresholds are those of docs/operations/alerts.yml. */

import { messageOf } from '../../base/kinds.js';
import type { Health } from '../../health.js';
import type { PastEvent } from '../../monitoring/emitter.js';
import type { StoreMetrics } from '../../monitoring/metrics.js';
import type { PlacementWarning } from '../../monitoring/placement-warnings.js';
import { native } from '../../native/addon.js';
import type { ClusterView, PeerView, Problem } from '../protocol.js';
import type { Survey } from './survey.js';

const STALE_MS = 5_000;
const MEMORY_SHARE_MAX = 0.9;
/** Uploads promise an age of two intervals. The third one allows for the delay of the reports. */
const OVERDUE_INTERVALS = 3;
const CERTIFICATE_MS_MIN = 14 * 86_400_000;
const FAILOVERS = { max: 5, withinMs: 15 * 60_000 } as const;

/** The sections of the documentation. The console serves each at `help/NAME`, from the files of the package. */
export const HELP = {
  fault: 'docs/operations/monitoring.md#holdfastfaulted',
  quorum: 'docs/operations/monitoring.md#holdfastnoquorum',
  unavailable: 'docs/operations/monitoring.md#holdfastshardunavailable',
  copies: 'docs/operations/monitoring.md#holdfasttoofewcopies',
  zones: 'docs/guides/spread-data.md#zones',
  disk: 'docs/operations/monitoring.md#holdfastdiskfull',
  member: 'docs/operations/monitoring.md#holdfastmemberdown',
  elections: 'docs/operations/monitoring.md#holdfastfrequentelections',
  lag: 'docs/operations/monitoring.md#holdfastreplicationlag',
  memory: 'docs/operations/monitoring.md#holdfastmemoryhigh',
  snapshot: 'docs/operations/monitoring.md#holdfastsnapshotfailed',
  backup: 'docs/operations/monitoring.md#holdfastbackupoverdue',
  certificate: 'docs/operations/monitoring.md#holdfastcertificateexpiring',
  upgrade: 'docs/operations/monitoring.md#holdfastupgradeunfinished',
  network: 'docs/operations/failures.md#isolated-peers',
  lightClient: 'docs/guides/light-clients.md#failures',
} as const;

type View = Omit<ClusterView, 'problems'>;

function problem(
  severity: Problem['severity'],
  help: keyof typeof HELP,
  title: string,
  detail: string,
): Problem {
  return { severity, title, detail, page: HELP[help], url: `help/${help}` };
}

const namesOf = (peers: readonly PeerView[]): string => peers.map(({ name }) => name).join(', ');
const membersOf = ({ peers }: View) => peers.filter(({ kind }) => kind !== 'replica');

/** A member of which the next process already runs is not down. */
function downMembers(view: View): PeerView[] {
  return membersOf(view).filter(({ name }) => !view.peers.some((peer) => peer.name === name && peer.isUp));
}

function causeOfNoQuorum(view: View): string {
  const down = downMembers(view);
  if (down.length > 0)
    return `This peer cannot reach ${namesOf(down)}. Start the stopped peers, or repair the network.`;
  const waiting = membersOf(view).find(({ waitsFor }) => waitsFor !== undefined);
  if (waiting !== undefined) return `${waiting.name} waits for ${waiting.waitsFor}.`;
  return 'The members are connected, but have elected no leader. Check their load and their events.';
}

/** Without a leader, the data of every peer counts as stale, however fast its machine is. */
function hasLeaders({ state, shards, peers }: View): boolean {
  return (
    state !== 'no quorum' &&
    shards.every(({ leader }) => peers.some(({ name, isUp }) => name === leader && isUp))
  );
}

/** Returns the reason why calls fail, if they do. */
function outageOf(view: View, health: Health, survey: Survey | undefined): Problem | undefined {
  const { fault, isOpen } = health.watched;
  const cluster = survey?.inside.engine.cluster;
  if (fault !== undefined) {
    const title = isOpen ? 'The store has failed' : 'The store could not be opened';
    return problem(
      'error',
      'fault',
      title,
      `${messageOf(fault)}. Correct the cause, and restart the process.`,
    );
  }
  if (view.state === 'closing') return undefined;
  if (!isOpen && cluster !== undefined)
    return problem(
      'error',
      'quorum',
      'The store is not open yet',
      `open() waits: ${cluster.reasonOfWaiting()}.`,
    );
  if (view.kind === 'light-client' && survey?.inside.engine.remote?.connections === 0) {
    const detail =
      'Calls wait for a connection, and then fail. Check the peers and the addresses in the option connect.';
    return problem('error', 'lightClient', 'No peer can be reached', detail);
  }
  if (view.state !== 'no quorum' && cluster?.hasQuorum !== false) return undefined;
  return problem(
    'error',
    'quorum',
    'No quorum',
    `${view.spread ? 'Calls on this peer can' : 'Calls on this peer'} fail until a majority is back. ${causeOfNoQuorum(view)}`,
  );
}

function* ofPeers(view: View): Iterable<Problem> {
  for (const { name, error } of downMembers(view)) {
    const detail = `${error ?? 'It is not connected'}. Start it or repair its network, and postpone deployments.`;
    yield problem('warning', 'member', `${name} is down`, detail);
  }
  for (const peer of membersOf(view).filter(({ isSelf }) => !isSelf)) {
    const cut = view.peers.filter(
      (other, at) => other.kind !== 'replica' && other.isUp && peer.links[at] === false,
    );
    const detail = 'Both run, so check the network and the firewall between them.';
    if (cut.length > 0)
      yield problem('warning', 'network', `${peer.name} cannot reach ${namesOf(cut)}`, detail);
  }
  const { current, available, blockedBy = [] } = view.version ?? {};
  if (current !== available && blockedBy.length > 0) {
    const detail = `${blockedBy.map(({ name, reason }) => `${name} ${reason}`).join('; ')}.`;
    yield problem('warning', 'upgrade', `Cluster version ${available} is not in use yet`, detail);
  }
}

function* ofPlacement(view: View, warnings: readonly PlacementWarning[], health: Health): Iterable<Problem> {
  // The view of a process without a quorum is outdated, and the outage explains more.
  if (view.state === 'no quorum' || view.state === 'opening') return;
  for (const { kind, shards, title, detail } of warnings) {
    // A shard also has no leader during an ordinary election.
    if (kind === 'unavailable' && !shards.some((shard) => health.unavailableShards.includes(shard))) continue;
    const severity = kind === 'unavailable' ? 'error' : 'warning';
    yield problem(severity, kind, title.charAt(0).toUpperCase() + title.slice(1), detail);
  }
}

function* ofLog(view: View, { cluster }: StoreMetrics, events: readonly PastEvent[]): Iterable<Problem> {
  if (cluster === undefined) return;
  if (cluster.isDiskFull)
    yield problem('error', 'disk', 'The log cannot be written', 'Writes may wait. Free or enlarge the disk.');
  if (cluster.hasQuorum && hasLeaders(view) && (cluster.stalenessMs ?? 0) > STALE_MS) {
    const detail =
      'Its local reads return old data. Compare its processor, disk and network with those of the others.';
    yield problem('warning', 'lag', 'This peer lags', detail);
  }
  if (cluster.shards.some(({ snapshots }) => snapshots?.failures))
    yield problem(
      'warning',
      'snapshot',
      'Snapshots fail',
      'The log keeps growing. The events show the reason.',
    );
  const sinceMs = native.wallMs() - FAILOVERS.withinMs;
  const shards = events.flatMap((past) =>
    past.event === 'failover' && past.atMs > sinceMs ? past.detail.shard : [],
  );
  if (shards.some((shard) => shards.filter((other) => other === shard).length > FAILOVERS.max)) {
    const detail = 'Calls pause each time. Look for restarting processes, CPU limits and lost packets.';
    yield problem('warning', 'elections', 'The leader changes often', detail);
  }
}

function* ofProcess({ keyspace, cluster, certificates, uptimeMs }: StoreMetrics): Iterable<Problem> {
  const nowMs = native.wallMs();
  const shard = keyspace?.largestShard;
  const limitBytes = shard?.budgetBytes ?? keyspace?.maxMemory;
  const share = limitBytes ? (shard?.usedBytes ?? keyspace?.memoryBytes ?? 0) / limitBytes : 0;
  if (share > MEMORY_SHARE_MAX && keyspace?.maxMemoryPolicy === 'noeviction') {
    const detail =
      'At the limit, writes fail with OOM. Delete keys, raise the limit, or choose an eviction policy.';
    yield problem(
      'warning',
      'memory',
      `${shard ? 'A shard' : 'The data'} uses ${Math.round(share * 100)} % of its memory limit`,
      detail,
    );
  }
  const { problem: failure, ageMs = uptimeMs, intervalMs = Number.POSITIVE_INFINITY } = cluster?.backup ?? {};
  if (failure !== undefined || ageMs > OVERDUE_INTERVALS * intervalMs) {
    const detail = failure?.message ?? 'The archive is slower than the writes, or a shard has no leader.';
    yield problem(
      'warning',
      'backup',
      failure ? 'Uploads to the archive fail' : 'The archive is behind',
      detail,
    );
  }
  for (const { option, path, expiresAtMs } of certificates) {
    if (expiresAtMs - nowMs >= CERTIFICATE_MS_MIN) continue;
    const detail = `No connection succeeds after ${new Date(expiresAtMs).toJSON()}. Replace ${path}; no restart is needed.`;
    yield problem('warning', 'certificate', `The certificate of ${option} expires`, detail);
  }
}

/** Returns the problems, with the errors first. */
export function problemsOf(
  view: View,
  health: Health,
  survey: Survey | undefined,
  warnings: readonly PlacementWarning[] = [],
): Problem[] {
  const metrics = survey?.metrics;
  const all = [
    outageOf(view, health, survey) ?? [],
    ...(metrics ? ofLog(view, metrics, survey.inside.events.recent) : []),
    ...ofPlacement(view, warnings, health),
    ...ofPeers(view),
    ...(metrics ? ofProcess(metrics) : []),
  ].flat();
  return ['error', 'warning'].flatMap((wanted) => all.filter(({ severity }) => severity === wanted));
}
