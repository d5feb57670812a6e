/** The "Demo" screen, where the user breaks peers and sees that no acknowledged write is lost. */
import type { ComponentChild } from 'preact';
import { useState } from 'preact/hooks';
import type { Tone } from '../../../src/console/page/parts/controls.tsx';
import {
  Badge,
  Button,
  Dot,
  Loading,
  Notice,
  Scroll,
  Stat,
} from '../../../src/console/page/parts/controls.tsx';
import { compact, counted, whole } from '../../../src/console/page/parts/format.ts';
import { Icon } from '../../../src/console/page/parts/icon.tsx';
import { Reason } from '../../../src/console/page/parts/load.tsx';
import { Plot } from '../../../src/console/page/parts/plot.tsx';
import { failureOf } from '../../../src/console/page/state/api.ts';
import type { Failure } from '../../../src/console/protocol.ts';
import type { DemoAction, DemoState } from '../live/protocol.ts';
import { Cart, Leaderboard, MessagePush } from './applications.tsx';
import { overlayOf } from './marks.ts';
import { requestAction, useDemoState } from './requests.ts';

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

const POWER_ICON = (
  <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
    <path d="M8 2v6M4.7 4a5.3 5.3 0 1 0 6.6 0" />
  </svg>
);

const BUTTONS: Readonly<Record<Action, readonly [string, ComponentChild]>> = {
  kill: ['Kill', POWER_ICON],
  pause: ['Pause', <Icon key="icon" name="pause" />],
  resume: ['Resume', <Icon key="icon" name="play" />],
  restart: ['Restart', <Icon key="icon" name="refresh" />],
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
            label={`${BUTTONS[action][0]} ${name}`}
            disabled={!actions.includes(action)}
            onClick={() => onAction({ peer: name, action })}
          >
            {BUTTONS[action][1]}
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
      <Stat label="Acknowledged writes" note="replicated to a majority">
        {whole(acknowledged)}
      </Stat>
      <Stat
        label="Lost writes"
        tone={toneOf(check?.lost)}
        note={check ? `${counted(check.checked, 'write')} checked` : 'not checked yet'}
      >
        {check ? whole(check.lost) : '–'}
      </Stat>
      <Stat label="Applied twice" tone={toneOf(check?.duplicated)} note="among the checked writes">
        {check ? whole(check.duplicated) : '–'}
      </Stat>
      <Stat
        label="Peers running"
        note={running < needed ? 'no majority: writes are blocked' : `${needed} needed for writes`}
      >
        {running} of {peers.length}
      </Stat>
    </dl>
  );
}

export function DemoScreen() {
  const demo = useDemoState();
  const [failure, setFailure] = useState<Failure>();
  if (demo === undefined) return <Loading what="the demo" />;
  const act = (action: DemoAction) =>
    requestAction(action).then(
      () => setFailure(undefined),
      (error) => setFailure(failureOf(error)),
    );
  const times = demo.writes.map(({ atMs }) => atMs);
  return (
    <Scroll label="Demo status" look="grow">
      <div class="screen demo">
        <p class="muted">
          <b>Kill the leader and watch the plot.</b> Each peer is a real process under constant write load.
          The demo continuously checks that acknowledged writes are still in the store.
        </p>
        <div class="columns">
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
          overlay={overlayOf(
            demo.marks.map(({ atMs, text, pauseMs }) => ({
              atMs,
              label: pauseMs === undefined ? text : `${text}: ${whole(pauseMs)} ms pause`,
              lengthMs: pauseMs,
            })),
          )}
          format={compact}
          spanMs={Math.max(SPAN_MS_MIN, (times.at(-1) ?? 0) - (times[0] ?? 0))}
        />
        <div class="columns">
          <Cart {...demo} />
          <Leaderboard {...demo} />
          <MessagePush {...demo} />
        </div>
      </div>
    </Scroll>
  );
}
