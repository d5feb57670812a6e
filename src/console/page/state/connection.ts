/** Keeps the stream `state` open, and connects again after its end. */
import {
  type ClusterEvent,
  type ClusterView,
  type Failure,
  SAMPLES_MAX,
  type Sample,
  type Session,
  STATE_EVERY_MS,
  type StateLine,
} from '../../protocol.ts';
import { call, failureOf, OFFLINE, stream } from './api.ts';
import { token } from './token.ts';
import { Watched } from './watched.ts';

/** A paused process or a cut network closes no socket, so only silence reveals them. */
const SILENCE_MS = 5 * STATE_EVERY_MS;
const RETRY_MS = 1_000;
/** A refusal ends only when the user acts, and each attempt can cost the application a lookup of a session. */
const RETRY_REFUSED_MS = 10_000;
/** How often a hidden tab asks for the state, which the title of the tab shows. */
const HIDDEN_EVERY_MS = 10_000;
const EVENTS_MAX = 200;

export interface Connection {
  /** Missing before the first connection. It stays while the connection is lost. */
  readonly session?: Session | undefined;
  /** Why there is no connection. */
  readonly failure?: Failure | undefined;
  /** Rises when the connection or the store is back after a failure. Screens then load their data again. */
  readonly recoveries: number;
}

/** What the stream has delivered. */
export interface Live {
  readonly cluster: ClusterView;
  readonly samples: readonly Sample[];
  readonly events: readonly ClusterEvent[];
  /** The time of the browser at which the last line arrived. */
  readonly receivedAtMs: number;
}

export const connection = new Watched<Connection>({ recoveries: 0 });
export const live = new Watched<Live | undefined>(undefined);

/** Whether the server is there, but does not accept this page. */
export const isRefusal = ({ code }: Failure): boolean => code === 'UNAUTHORIZED' || code === 'FORBIDDEN';

function receive({ cluster, samples, events }: StateLine, session: Session, isFirst: boolean): void {
  const earlier = isFirst ? undefined : live.value;
  const isReadyAgain = cluster.state === 'ready' && (live.value?.cluster.state ?? 'ready') !== 'ready';
  live.value = {
    cluster,
    samples: [...(earlier?.samples ?? []), ...samples].slice(-SAMPLES_MAX),
    events: [...(earlier?.events ?? []), ...events].slice(-EVENTS_MAX),
    receivedAtMs: Date.now(),
  };
  const { failure, recoveries } = connection.value;
  if (isFirst || isReadyAgain)
    connection.value = { session, recoveries: recoveries + (failure !== undefined || isReadyAgain ? 1 : 0) };
}

/** Receives lines until the stream ends, and returns the reason if that is a failure. A hidden tab takes only one line. */
async function follow(interrupted: AbortSignal): Promise<Failure | undefined> {
  const silence = new AbortController();
  const signal = AbortSignal.any([interrupted, silence.signal]);
  const watch = () => setTimeout(() => silence.abort(), SILENCE_MS);
  let timer = watch();
  let isFirst = true;
  try {
    const session = await call('session', {}, signal);
    for await (const line of stream('state', {}, signal)) {
      clearTimeout(timer);
      timer = watch();
      receive(line, session, isFirst);
      if (document.hidden) return undefined;
      isFirst = false;
    }
    return OFFLINE;
  } catch (error) {
    // A mounted console ends each stream after a while, so that the application authorizes it again.
    const failure = failureOf(error);
    return failure.code === 'TIMEOUT' && !isFirst ? undefined : failure;
  } finally {
    clearTimeout(timer);
  }
}

/** Resolves when `signal` is aborted, or after `ms`. */
function pause(signal: AbortSignal, ms: number): Promise<unknown> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', resolve);
    setTimeout(resolve, ms);
  });
}

/**
 * Runs as long as the page is open. A hidden tab keeps no stream open: all tabs share six connections to the server, so six
 * forgotten tabs would block the seventh. The server keeps the samples in between.
 */
export async function stayConnected(): Promise<never> {
  let attempt = new AbortController();
  token.listen(() => attempt.abort());
  document.addEventListener('visibilitychange', () => attempt.abort());
  for (;;) {
    attempt = new AbortController();
    const failure = await follow(attempt.signal);
    if (attempt.signal.aborted) continue;
    if (failure !== undefined) connection.value = { ...connection.value, failure };
    const retryMs = failure !== undefined && isRefusal(failure) ? RETRY_REFUSED_MS : RETRY_MS;
    await pause(attempt.signal, document.hidden ? HIDDEN_EVERY_MS : retryMs);
  }
}
