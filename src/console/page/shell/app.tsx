/** The frame of the page: the navigation, the health of the store, and the current screen. */
import type { ComponentChildren, ComponentType } from 'preact';
import { useErrorBoundary, useLayoutEffect, useState } from 'preact/hooks';
import type { Session } from '../../protocol.ts';
import { ActivityScreen } from '../activity/screen.tsx';
import { healthOf } from '../cluster/health.ts';
import { ClusterScreen } from '../cluster/screen.tsx';
import { CommandScreen } from '../commands/screen.tsx';
import { KeysScreen } from '../keys/screen.tsx';
import { Badge, Button, Dot, Loading, Notice, State } from '../parts/controls.tsx';
import { clock } from '../parts/format.ts';
import { Icon, type IconName } from '../parts/icon.tsx';
import { ShortcutList, useShortcuts } from '../parts/shortcuts.tsx';
import { Text } from '../parts/text.tsx';
import { type Connection, connection, isRefusal, live } from '../state/connection.ts';
import { hrefOf, navigate, route } from '../state/route.ts';
import { switchTheme } from '../state/theme.ts';
import { useWatched } from '../state/watched.ts';
import { Gate } from './gate.tsx';

interface Screen {
  readonly name: string;
  readonly title: string;
  readonly icon: IconName;
  readonly Content: ComponentType<{ session: Session }>;
}

export const SCREENS: readonly Screen[] = [
  { name: 'keys', title: 'Keys', icon: 'key', Content: KeysScreen },
  { name: 'cluster', title: 'Cluster', icon: 'cluster', Content: ClusterScreen },
  { name: 'activity', title: 'Activity', icon: 'activity', Content: ActivityScreen },
  { name: 'commands', title: 'Command line', icon: 'terminal', Content: CommandScreen },
];

/** A developer with one store looks for keys. An operator of a cluster, or of a store in trouble, looks for its health. */
function firstScreen(): string {
  const { peers = [], problems = [] } = live.value?.cluster ?? {};
  return peers.length > 1 || problems.length > 0 ? 'cluster' : 'keys';
}

/** The health on each screen. The title of the tab repeats it. */
function HealthBadge({ isLost, title }: { isLost: boolean; title: string }) {
  const cluster = useWatched(live)?.cluster;
  const health = cluster && healthOf(cluster);
  const { tone, label } = isLost || !health ? ({ tone: 'bad', label: 'Disconnected' } as const) : health;
  useLayoutEffect(() => {
    document.title = `${tone === 'good' ? '' : `${label} · `}${title} · holdfast`;
  });
  return (
    <>
      {cluster !== undefined && cluster.peers.length > 1 && (
        <span class="muted clip wide-only">
          Peer <Text value={cluster.name} />
        </span>
      )}
      <a class="badge" data-tone={tone} href={hrefOf('cluster')} aria-live="polite">
        <Dot tone={tone} />
        {label}
      </a>
    </>
  );
}

interface TopBarProps extends Pick<Connection, 'session' | 'failure'> {
  screens: readonly Screen[];
  current: Screen | undefined;
}

function TopBar({ screens, current, session, failure }: TopBarProps) {
  const [isHelpOpen, setHelpOpen] = useState(false);
  const jumps = screens.map(({ name }, i) => [i + 1, () => navigate(hrefOf(name))]);
  useShortcuts({ ...Object.fromEntries(jumps), '?': () => setHelpOpen(true) });
  return (
    <header class="top row">
      <span class="brand row">
        <img src="icon.svg" alt="" width="20" height="20" />
        holdfast
      </span>
      {screens.length > 0 && (
        <nav aria-label="Screens">
          {screens.map(({ name, title, icon }) => (
            <a key={name} href={hrefOf(name)} aria-current={name === current?.name ? 'page' : undefined}>
              <Icon name={icon} />
              {title}
            </a>
          ))}
        </nav>
      )}
      <div class="about row grow">
        {current && <HealthBadge isLost={failure !== undefined} title={current.title} />}
        {current && !session?.isWritable && <Badge>Read-only</Badge>}
        <span class="row wide-only">
          <Button icon="keyboard" label="Keyboard shortcuts" onClick={() => setHelpOpen(true)} />
        </span>
        <Button icon="theme" label="Switch between light and dark" onClick={switchTheme} />
      </div>
      {isHelpOpen && <ShortcutList release={session?.release} onClose={() => setHelpOpen(false)} />}
    </header>
  );
}

function LostBanner() {
  const last = live.value;
  if (last === undefined) return null;
  const isCluster = last.cluster.peers.length > 1;
  return (
    <div class="banner">
      <Notice tone="bad">
        <b>
          {isCluster ? (
            <>
              Peer <Text value={last.cluster.name} />
            </>
          ) : (
            'The store'
          )}{' '}
          does not reply.
        </b>{' '}
        It serves this console{isCluster && ', and the other peers may still work'}. The last update was at{' '}
        {clock(last.receivedAtMs)}. Reconnecting…
      </Notice>
    </div>
  );
}

/** Keeps a defect in one screen from emptying the whole page. */
function Boundary({ children }: { children: ComponentChildren }) {
  const [error, reset] = useErrorBoundary((thrown) => reportError(thrown));
  if (error === undefined) return children;
  return (
    <State
      icon="alert"
      tone="bad"
      title="This screen has failed"
      action={<Button onClick={reset}>Try again</Button>}
    >
      <Text value={String(error)} isBlock />
    </State>
  );
}

function Waiting({ failure, session }: Connection) {
  if (failure === undefined) return <Loading what="the console" />;
  if (isRefusal(failure)) return <Gate failure={failure} wasConnected={session !== undefined} />;
  return (
    <State icon="alert" tone="bad" title="No connection">
      <Text value={failure.message} isBlock /> Reconnecting…
    </State>
  );
}

/** The whole page. The demo in `examples/` has its own entry point, which passes one more screen. */
export function App(props: { screens: readonly Screen[] }) {
  const state = useWatched(connection);
  const { screen } = useWatched(route);
  const { failure } = state;
  const session = failure !== undefined && isRefusal(failure) ? undefined : state.session;
  const screens = session === undefined ? [] : props.screens;
  const current = screens.find(({ name }) => name === screen);
  useLayoutEffect(() => {
    if (session !== undefined && current === undefined) navigate(hrefOf(firstScreen()), 'replace');
  });
  return (
    <div class={failure === undefined ? 'shell stack' : 'shell stack lost'}>
      <TopBar screens={screens} current={current} session={session} failure={failure} />
      <main class="stack">
        <h1 class="unseen">{current?.title ?? 'holdfast console'}</h1>
        {current && failure && <LostBanner />}
        {current && session ? (
          <Boundary key={current.name}>
            <current.Content session={session} />
          </Boundary>
        ) : (
          <Waiting {...state} />
        )}
      </main>
    </div>
  );
}
