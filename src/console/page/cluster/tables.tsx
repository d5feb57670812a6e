/** The tables of the screen "Cluster". */
import { type ClusterShard, isConnectedTo } from '../../../status/cluster.ts';
import { type MoveStatus, progressText } from '../../../status/partial.ts';
import type { ClusterEvent, ClusterView, PeerView } from '../../protocol.ts';
import { Badge, Card, Dot, List, Meter, State, Table } from '../parts/controls.tsx';
import { clock, whole } from '../parts/format.ts';
import { Icon } from '../parts/icon.tsx';
import { Text } from '../parts/text.tsx';

const idOf = ({ name, address }: PeerView): string => `${name} ${address}`;

function SafeToStop({ peer: { safeToStop } }: { peer: PeerView }) {
  if (safeToStop === undefined) return <span class="muted">–</span>;
  if (safeToStop.isSafe) return <Badge tone="good">Yes</Badge>;
  return (
    <span class="row">
      <Badge tone="warn">No</Badge>
      <span class="muted reason">{safeToStop.reason && <Text value={safeToStop.reason} />}</span>
    </span>
  );
}

/** `peer.status` is the whole `StoreStatus` that the peer has reported. `shards` is set with partial replication. */
function PeerRow({ peer, shards }: { peer: PeerView; shards: readonly ClusterShard[] | undefined }) {
  const { name, address, isSelf, isConnected, error, isMember, hasVote, resp, zone, isLeaving, status } =
    peer;
  const reason = (!isConnected && error) || (peer.waitsFor && `waits for ${peer.waitsFor}`);
  return (
    <tr>
      <th scope="row" class="fit">
        <b>
          <Text value={name} />
        </b>{' '}
        {isSelf && <span class="muted wide-only">this console</span>}
      </th>
      <td>
        <span class="row">
          <Badge tone={isConnected ? 'good' : 'bad'}>{isConnected ? 'Up' : 'Down'}</Badge>
          {reason && (
            <span class="muted reason wide-only">
              <Text value={reason} />
            </span>
          )}
        </span>
      </td>
      <td>
        <SafeToStop peer={peer} />
      </td>
      <td class="nowrap">
        {hasVote ? 'member' : isMember ? 'member, no vote' : 'replica'}{' '}
        {isLeaving && <Badge tone="warn">Leaving</Badge>}
      </td>
      {shards && <td class="nowrap">{zone ? <Text value={zone} /> : '–'}</td>}
      {shards && <td>{shards.filter(({ voters }) => voters?.includes(name)).length}</td>}
      <td class="mono nowrap">{address ? <Text value={address} /> : '–'}</td>
      <td class="mono nowrap">{resp ? <Text value={resp.address} /> : '–'}</td>
      <td class="number">{status?.shards[0]?.version ?? '–'}</td>
    </tr>
  );
}

export function Peers({ peers, shards, placement }: ClusterView) {
  const placementHeads = placement ? ['Zone', 'Shards'] : [];
  const titles = [
    'Peer',
    'Status',
    'Safe to stop',
    'Kind',
    ...placementHeads,
    'Address',
    'Redis clients',
    'Version',
  ];
  return (
    <Card title="Peers">
      <Table label="Table of peers" titles={titles} numbers={['Version']}>
        {peers.map((peer) => (
          <PeerRow key={idOf(peer)} peer={peer} shards={placement && shards} />
        ))}
      </Table>
    </Card>
  );
}

/** The processes of each directory that is shared. */
export function Processes({ peers, pid: ownPid }: ClusterView) {
  return (
    <Card title="Processes">
      <Table label="Table of processes" titles={['Process', 'Peer', 'Directory']}>
        {peers.flatMap((peer) =>
          (peer.processes ?? []).map(({ pid, hasLock }, at) => (
            <tr key={`${idOf(peer)} ${at}`}>
              <th scope="row" class="nowrap">
                <b>{pid}</b> {peer.isSelf && pid === ownPid && <span class="muted">this console</span>}
              </th>
              <td>
                <Text value={peer.name} />
              </td>
              <td>
                <Badge tone={hasLock ? 'accent' : 'plain'}>{hasLock ? 'Has the lock' : 'Standby'}</Badge>
              </td>
            </tr>
          )),
        )}
      </Table>
    </Card>
  );
}

/** `move` is the running move of this shard. */
function ShardOnPeer({
  shard,
  peer,
  move,
}: {
  shard: ClusterShard;
  peer: string;
  move: MoveStatus | undefined;
}) {
  const state = shard.peers.find(({ name }) => name === peer);
  if (move?.to === peer && !shard.voters?.includes(peer)) return <Badge tone="warn">copying</Badge>;
  if (state === undefined && shard.voters?.includes(peer) === false)
    return (
      <span class="muted" role="img" aria-label="no copy" title="no copy">
        ·
      </span>
    );
  if (state === undefined) return <span class="muted">no reply</span>;
  const { role, lag } = state;
  const tone = role === 'leader' ? 'accent' : role.includes('candidate') ? 'warn' : 'plain';
  return (
    <span class="row replica">
      <Badge tone={tone}>
        <Text value={role} />
      </Badge>
      {role !== 'leader' && <span class="muted number lag">lag {whole(lag)}</span>}
    </span>
  );
}

export function Shards({ shards, peers, placement }: ClusterView) {
  const moveOf = ({ shard }: ClusterShard) =>
    placement?.moves.find((move) => move.shard === shard && move.isRunning);
  const names = [...new Set(peers.map(({ name }) => name))];
  const titles = ['Shard', ...names.map((name) => <Text key={name} value={name} />), 'Term', 'Commit'];
  return (
    <Card title="Shards" aside={<span class="muted">Lag in log entries</span>}>
      <Table
        label="Table of shards"
        look="limited"
        kind="shards"
        titles={titles}
        numbers={['Term', 'Commit']}
      >
        {shards.map((shard) => (
          <tr key={shard.shard}>
            <th scope="row" class="nowrap">
              <b>{shard.shard}</b>{' '}
              {shard.leader === undefined && (
                <span class="toned" data-tone="bad">
                  no leader
                </span>
              )}
            </th>
            {names.map((name) => (
              <td key={name} class="nowrap">
                <ShardOnPeer shard={shard} peer={name} move={moveOf(shard)} />
              </td>
            ))}
            <td class="number">{whole(shard.term)}</td>
            <td class="number">{whole(Math.max(0, ...shard.peers.map(({ commit }) => commit)))}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function MoveState(move: MoveStatus) {
  if (!move.isRunning) return <Badge>Planned</Badge>;
  const progress = progressText(move);
  const share = move.totalBytes ? Math.min(1, (move.sentBytes ?? 0) / move.totalBytes) : undefined;
  return (
    <span class="row move">
      <Badge tone="accent">Running</Badge>
      {share !== undefined && <Meter share={share} label="Snapshot transfer progress" />}
      {progress && <span class="muted">{progress}</span>}
    </span>
  );
}

export function Moves({ moves }: { moves: readonly MoveStatus[] }) {
  return (
    <Card title="Moves" aside={<span class="muted">One at a time, {whole(moves.length)} left</span>}>
      <Table label="Table of moves" look="limited" titles={['Shard', 'From', 'To', 'State']}>
        {moves.map((move) => (
          <tr key={`${move.shard} ${move.from} ${move.to}`}>
            <th scope="row" class="fit">
              <b>{move.shard}</b>
            </th>
            <td class="fit">{move.from ? <Text value={move.from} /> : '–'}</td>
            <td class="fit">{move.to ? <Text value={move.to} /> : '–'}</td>
            <td>
              <MoveState {...move} />
            </td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Link({ from, to }: { from: PeerView; to: PeerView }) {
  const up = isConnectedTo(from, to);
  const tone = up === undefined ? 'plain' : up ? 'good' : 'bad';
  const label = { plain: 'unknown', good: 'connected', bad: 'not connected' }[tone];
  return (
    <span class="link" data-tone={tone} role="img" aria-label={label} title={label}>
      {up === undefined ? '?' : <Icon name={up ? 'check' : 'cross'} />}
    </span>
  );
}

export function Connections({ peers }: ClusterView) {
  const targets = peers.map(({ name }) => (
    <>
      to <Text value={name} />
    </>
  ));
  return (
    <Card title="Connections">
      <Table label="Table of connections" look="limited" kind="matrix" titles={['From', ...targets]}>
        {peers.map((from) => (
          <tr key={idOf(from)}>
            <th scope="row" class="fit">
              <b>
                <Text value={from.name} />
              </b>
            </th>
            {peers.map((to) => (
              <td key={idOf(to)}>{to !== from && <Link from={from} to={to} />}</td>
            ))}
          </tr>
        ))}
      </Table>
    </Card>
  );
}

const LEVELS = { info: 'plain', warn: 'warn', error: 'bad' } as const;

export function Events({ events }: { events: readonly ClusterEvent[] }) {
  return (
    <Card title="Recent events">
      {events.length === 0 ? (
        <State icon="clock" title="No events yet">
          Elections, failovers and lost peers appear here.
        </State>
      ) : (
        <List label="List of events">
          {events.toReversed().map(({ atMs, level, event, text }, i) => (
            <li key={events.length - i}>
              <time>{clock(atMs)}</time>
              <span class="row event">
                <Dot tone={LEVELS[level]} />
                <span class="unseen">{level}</span> {event}
              </span>
              <span class="grow">
                <Text value={text} isBlock />
              </span>
            </li>
          ))}
        </List>
      )}
    </Card>
  );
}
