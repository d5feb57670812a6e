/** The screen "Demo": the user breaks peers, and watches that no acknowledged write is lost. */
import { useState } from 'preact/hooks';
import type { DemoAction, DemoState, Failure } from '../../protocol.js';
import { Badge, Button, Dot, Loading, Notice, Scroll, Stat, type Tone } from '../parts/controls.js';
import { compact, counted, whole } from '../parts/format.js';
import type { IconName } from '../parts/icon.js';
import { Reason } from '../parts/load.js';
import { Plot } from '../parts/plot.js';
import { useWatched } from '../parts/watched.js';
import { call, failureOf } from '../shell/api.js';
import { live } from '../shell/connection.js';
import { Cart, Leaderboard, MessagePush } from './applications.js';

type Peer = DemoState['peers'][number];
type Action = DemoAction['action'];

const SPAN_MS_MIN = 15_000;

const TONES: Readonly<Record<Peer['state'], Tone>> = {
  starting: 'warn',
  running: 'good',
  paused: 'warn',
  killed: 'bad',
  'catching up': 'warn',
};

const BUTTONS: Readonly<Record<Action, readonly [string, IconName]>> = {
  kill: ['Kill', 'power'],
  pause: ['Pause', 'pause'],
  resume: ['Resume', 'play'],
  restart: ['Restart', 'refresh'],
};

function PeerCard({ peer, onAction }: { peer: Peer; onAction(action: DemoAction): void }) {
  const { name, pid, state, leads, actions } = peer;
  const shown: Action[] = ['kill', state === 'paused' ? 'resume' : 'pause', 'restart'];
  return (
    <section class="card peer" data-tone={TONES[state]} data-state={state} aria-label={`Peer ${name}`}>
      <div class="row">
        <h2>Peer {name}</h2>
        {state === 'running' && (
          <Badge tone={leads.length > 0 ? 'accent' : 'plain'}>
            {leads.length > 0 ? 'leader' : 'follower'}
          </Badge>
        )}
        <span class="muted grow clip">{pid !== undefined && state !== 'killed' && `pid ${pid}`}</span>
        <Dot tone={TONES[state]} />
        <span class="toned nowrap">{state}</span>
      </div>
      <div class="row">
        {shown.map((action, place) => (
          <Button
            key={place}
            icon={BUTTONS[action][1]}
            label={`${BUTTONS[action][0]} ${name}`}
            disabled={!actions.includes(action)}
            onClick={() => onAction({ peer: name, action })}
          >
            {BUTTONS[action][0]}
          </Button>
        ))}
      </div>
    </section>
  );
}

function Figures({ acknowledged, check, peers }: DemoState) {
  const running = peers.filter(({ state }) => state === 'running').length;
  const needed = Math.floor(peers.length / 2) + 1;
  const toneOf = (count: number | undefined): Tone =>
    count === undefined ? 'plain' : count > 0 ? 'bad' : 'good';
  return (
    <dl class="stats">
      <Stat label="Acknowledged writes" note="each is on a majority">
        {whole(acknowledged)}
      </Stat>
      <Stat
        label="Lost writes"
        tone={toneOf(check?.lost)}
        note={check ? `${counted(check.checked, 'write')} checked` : 'not checked yet'}
      >
        {check ? whole(check.lost) : '–'}
      </Stat>
      <Stat label="Applied twice" tone={toneOf(check?.duplicated)} note="in the same check">
        {check ? whole(check.duplicated) : '–'}
      </Stat>
      <Stat
        label="Peers running"
        note={running < needed ? 'writes wait for a majority' : `a write needs ${needed}`}
      >
        {running} of {peers.length}
      </Stat>
    </dl>
  );
}

export function DemoScreen() {
  const demo = useWatched(live)?.demo;
  const [failure, setFailure] = useState<Failure>();
  if (demo === undefined) return <Loading what="the demo" />;
  const act = (action: DemoAction) =>
    call('demoAction', action).then(
      () => setFailure(undefined),
      (error) => setFailure(failureOf(error)),
    );
  const times = demo.writes.map(({ atMs }) => atMs);
  return (
    <Scroll label="State of the demo" look="grow">
      <div class="screen">
        <p class="muted">
          <b>Kill the leader and watch the plot.</b> Each peer is a real process that writes all the time. The
          demo keeps comparing the data with all acknowledged writes.
        </p>
        <div class="columns three">
          {demo.peers.map((peer) => (
            <PeerCard key={peer.name} peer={peer} onAction={act} />
          ))}
        </div>
        {failure && (
          <Notice tone="bad">
            <Reason failure={failure} />
          </Notice>
        )}
        <Figures {...demo} />
        <Plot
          title="Acknowledged writes per second"
          times={times}
          lines={[{ label: 'Writes', tone: 'accent', values: demo.writes.map(({ perSecond }) => perSecond) }]}
          marks={demo.marks.map(({ atMs, text, pauseMs }) => ({
            atMs,
            label: pauseMs === undefined ? text : `${text}: ${whole(pauseMs)} ms pause`,
            lengthMs: pauseMs,
          }))}
          format={compact}
          spanMs={Math.max(SPAN_MS_MIN, (times.at(-1) ?? 0) - (times[0] ?? 0))}
          isTall
        />
        <div class="columns three">
          <Cart {...demo} />
          <Leaderboard {...demo} />
          <MessagePush {...demo} />
        </div>
      </div>
    </Scroll>
  );
}
