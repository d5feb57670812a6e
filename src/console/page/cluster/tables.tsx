/** The tables of the screen "Cluster". */
import type { ClusterEvent, ClusterView, PeerView, ShardRow } from '../../protocol.js';
import { Badge, Card, Dot, Scroll, State } from '../parts/controls.js';
import { clock, whole } from '../parts/format.js';
import { Icon } from '../parts/icon.js';
import { Text } from '../parts/text.js';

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

function PeerRow({ peer }: { peer: PeerView }) {
  const { name, address, isSelf, isUp, error, kind, hasVote, resp, version } = peer;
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
          <Badge tone={isUp ? 'good' : 'bad'}>{isUp ? 'Up' : 'Down'}</Badge>
          {error && (
            <span class="muted reason wide-only">
              <Text value={error} />
            </span>
          )}
        </span>
      </td>
      <td>
        <SafeToStop peer={peer} />
      </td>
      <td class="nowrap">{kind === 'replica' || hasVote ? kind : `${kind}, no vote`}</td>
      <td class="mono nowrap">{address ? <Text value={address} /> : '–'}</td>
      <td class="mono nowrap">{resp ? <Text value={resp} /> : '–'}</td>
      <td class="number">{version ?? '–'}</td>
    </tr>
  );
}

export function Peers({ peers }: ClusterView) {
  return (
    <Card title="Peers">
      <Scroll label="Table of peers">
        <table class="table">
          <thead>
            <tr>
              {['Peer', 'Status', 'Safe to stop', 'Kind', 'Address', 'Redis clients'].map((title) => (
                <th key={title}>{title}</th>
              ))}
              <th class="number">Version</th>
            </tr>
          </thead>
          <tbody>
            {peers.map((peer) => (
              <PeerRow key={idOf(peer)} peer={peer} />
            ))}
          </tbody>
        </table>
      </Scroll>
    </Card>
  );
}

function Replica({ shard, peer }: { shard: ShardRow; peer: string }) {
  const replica = shard.replicas.find((one) => one.peer === peer);
  if (replica === undefined) return <span class="muted">no reply</span>;
  const { role, lag } = replica;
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

export function Shards({ shards, peers }: ClusterView) {
  const names = [...new Set(peers.map(({ name }) => name))];
  return (
    <Card title="Shards" aside={<span class="muted">Lag in log entries</span>}>
      <Scroll label="Table of shards" look="limited">
        <table class="table shards">
          <thead>
            <tr>
              <th>Shard</th>
              {names.map((name) => (
                <th key={name}>
                  <Text value={name} />
                </th>
              ))}
              <th class="number">Term</th>
              <th class="number">Commit</th>
            </tr>
          </thead>
          <tbody>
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
                    <Replica shard={shard} peer={name} />
                  </td>
                ))}
                <td class="number">{whole(shard.term)}</td>
                <td class="number">{whole(Math.max(0, ...shard.replicas.map(({ commit }) => commit)))}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </Card>
  );
}

function Link({ isConnected }: { isConnected: boolean | null }) {
  const tone = isConnected === null ? 'plain' : isConnected ? 'good' : 'bad';
  const label = { plain: 'unknown', good: 'connected', bad: 'not connected' }[tone];
  return (
    <span class="link" data-tone={tone} role="img" aria-label={label} title={label}>
      {isConnected === null ? '?' : <Icon name={isConnected ? 'check' : 'cross'} />}
    </span>
  );
}

export function Connections({ peers }: ClusterView) {
  return (
    <Card title="Connections">
      <Scroll label="Table of connections" look="limited">
        <table class="table matrix">
          <thead>
            <tr>
              <th>From</th>
              {peers.map((peer) => (
                <th key={idOf(peer)}>
                  to <Text value={peer.name} />
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {peers.map((from) => (
              <tr key={idOf(from)}>
                <th scope="row" class="fit">
                  <b>
                    <Text value={from.name} />
                  </b>
                </th>
                {peers.map((to, at) => (
                  <td key={idOf(to)}>{to !== from && <Link isConnected={from.links[at] ?? null} />}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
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
        <Scroll label="List of events" look="limited">
          <ol class="feed">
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
          </ol>
        </Scroll>
      )}
    </Card>
  );
}
