/** The screen "Cluster": whether the store is healthy, and otherwise what is wrong and which page helps. */
import type { Problem } from '../../../status/problems.ts';
import type { ClusterView } from '../../protocol.ts';
import { Scroll, Stat } from '../parts/controls.tsx';
import { counted, date, listed, period } from '../parts/format.ts';
import { Icon } from '../parts/icon.tsx';
import { Text } from '../parts/text.tsx';
import { connection, live } from '../state/connection.ts';
import { useWatched } from '../state/watched.ts';
import { healthOf } from './health.ts';
import { StorageStats } from './storage.tsx';
import { Connections, Events, Moves, Peers, Processes, Shards } from './tables.tsx';

/** Describes a store without problems. */
function summaryOf({ kind, peers, shards }: ClusterView): string {
  if (kind === 'redis') return 'The data is on a Redis server, so the console knows no peers.';
  if (kind === 'light-client' && peers.length === 0) return 'This process is a light client of a cluster.';
  if (kind === 'memory')
    return 'One store in the memory of this process, without replicas and without a directory.';
  const processes = peers[0]?.processes;
  if (peers.length === 1 && processes)
    return `One store that ${processes.length} processes share. It is available as long as one of them runs.`;
  if (peers.length <= 1) return 'One store without replicas. It is available as long as this process runs.';
  const up = peers.filter((peer) => peer.isConnected).length;
  const isElecting = shards.some(({ leader }) => leader === undefined);
  const leaders = isElecting
    ? 'an election is in progress'
    : `${shards.length === 1 ? 'the' : 'each'} shard has a leader`;
  return `${up === peers.length ? 'All' : `${up} of`} ${counted(peers.length, 'peer')} are up, and ${leaders}.`;
}

/** `verdict` is the heading above the list, which a title need not repeat. */
function ProblemItem({
  problem: { name, title, detail, page },
  verdict,
}: {
  problem: Problem;
  verdict: string;
}) {
  return (
    <li>
      {title !== verdict && (
        <h3>
          <Text value={title} isBlock />
        </h3>
      )}
      <p>
        <Text value={detail} isBlock />
      </p>
      <a class="row" href={`help/${name}`} target="_blank" rel="noreferrer">
        <Icon name="book" />
        {page.replace(/#.*/, '')}
      </a>
    </li>
  );
}

function Verdict({ cluster }: { cluster: ClusterView }) {
  const isLost = useWatched(connection).failure !== undefined;
  const { tone, label } = healthOf(cluster);
  const { problems, state } = cluster;
  return (
    <section class="verdict" data-tone={isLost ? 'plain' : tone} aria-label="Health">
      <Icon name={isLost ? 'clock' : tone === 'good' ? 'check' : 'alert'} />
      <div class="grow">
        <h2>{isLost ? `Last known state: ${label.toLowerCase()}` : label}</h2>
        {problems.length === 0 && state === 'ready' && <p class="muted">{summaryOf(cluster)}</p>}
        <ul>
          {problems.map((problem) => (
            <ProblemItem key={problem.title} problem={problem} verdict={label} />
          ))}
        </ul>
      </div>
    </section>
  );
}

function versionNote({
  current,
  available,
  blockedBy,
  rollbackUntilMs,
}: NonNullable<ClusterView['version']>): string {
  if (available <= current) return 'up to date';
  if (blockedBy.length > 0)
    return `version ${available} waits for ${listed(blockedBy.map(({ name }) => name))}`;
  return `version ${available} ${rollbackUntilMs === undefined ? 'is available' : `follows at ${date(rollbackUntilMs)}`}`;
}

function ReplicationStats({ peers, voters, shards, placement, backup }: ClusterView) {
  const up = peers.filter((peer) => peer.isConnected).length;
  const led = shards.filter(({ leader }) => leader !== undefined).length;
  return (
    <>
      {peers.length > 0 && (
        <Stat
          label="Peers up"
          tone={up < peers.length ? 'warn' : undefined}
          note={
            voters > 1 && placement === undefined
              ? `a write needs ${Math.floor(voters / 2) + 1} of ${voters} votes`
              : ''
          }
        >
          {up} of {peers.length}
        </Stat>
      )}
      {shards.length > 0 && (
        <Stat label="Shards with a leader" tone={led < shards.length ? 'bad' : undefined}>
          {led} of {shards.length}
        </Stat>
      )}
      {placement && (
        <Stat
          label="Copies of each shard"
          note={
            placement.moves.length === 0
              ? 'no shard moves'
              : `${counted(placement.moves.length, 'move')} left`
          }
        >
          {placement.copies}
        </Stat>
      )}
      {backup && (
        <Stat
          label="Backup lag"
          tone={backup.error && 'bad'}
          note={backup.timeline === undefined ? 'no timeline' : `timeline ${backup.timeline}`}
        >
          {backup.lagMs === undefined ? 'unknown' : period(backup.lagMs)}
        </Stat>
      )}
    </>
  );
}

function Figures(cluster: ClusterView) {
  const { storage, version, uptimeMs } = cluster;
  return (
    <dl class="stats">
      {storage ? <StorageStats {...cluster} /> : <ReplicationStats {...cluster} />}
      {version && (!storage || version.available > version.current) && (
        <Stat label="Cluster version" note={versionNote(version)}>
          {version.current}
        </Stat>
      )}
      <Stat label="Uptime" note={`holdfast ${connection.value.session?.release}`}>
        {period(uptimeMs)}
      </Stat>
    </dl>
  );
}

export function ClusterScreen() {
  const state = useWatched(live);
  if (state === undefined) return null;
  const { cluster, events } = state;
  const moves = cluster.placement?.moves ?? [];
  const hasPeers = cluster.peers.length > 1;
  return (
    <Scroll label="Cluster state" look="grow">
      <div class="screen">
        <Verdict cluster={cluster} />
        <Figures {...cluster} />
        {hasPeers && <Peers {...cluster} />}
        {cluster.peers.some(({ processes }) => processes) && <Processes {...cluster} />}
        {moves.length > 0 && <Moves moves={moves} />}
        {hasPeers && (
          <div class="uneven">
            {cluster.shards.length > 0 && <Shards {...cluster} />}
            <Connections {...cluster} />
          </div>
        )}
        <Events events={events} />
      </div>
    </Scroll>
  );
}
