/** Data that a component requests, and the states in which it is missing. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Failure } from '../../protocol.ts';
import { failureOf } from '../state/api.ts';
import { connection } from '../state/connection.ts';
import { useWatched } from '../state/watched.ts';
import { Button, Loading, Notice, State } from './controls.tsx';
import { Text } from './text.tsx';

export interface Load<T> {
  /** The last result. It stays while the next one is loading, so that the screen does not flicker. */
  readonly value?: T | undefined;
  readonly failure?: Failure | undefined;
  /** Whether `value` belongs to earlier inputs. */
  readonly isOutdated: boolean;
  /** When the last result has arrived, by `Date.now()`. */
  readonly loadedAtMs: number;
  reload(): void;
}

/** Calls `request` at the start, when one of `inputs` changes, after a recovery, and `everyMs` after each result. */
export function useLoad<T>(
  request: (signal: AbortSignal) => Promise<T>,
  inputs: readonly (string | number | undefined)[],
  everyMs?: number,
): Load<T> {
  const wanted = JSON.stringify(inputs);
  const [result, setResult] = useState<{ value?: T; failure?: Failure; loaded?: string; atMs?: number }>({});
  const [round, setRound] = useState(0);
  const { recoveries } = useWatched(connection);
  const reload = () => setRound((earlier) => earlier + 1);
  useEffect(() => {
    const control = new AbortController();
    let timer: ReturnType<typeof setInterval> | undefined;
    const finish = (outcome: typeof result) => {
      if (control.signal.aborted) return;
      setResult({ ...outcome, loaded: wanted, atMs: Date.now() });
      if (everyMs !== undefined) timer = setInterval(() => document.hidden || reload(), everyMs);
    };
    request(control.signal).then(
      (value) => finish({ value }),
      (error) => finish({ failure: failureOf(error) }),
    );
    return () => {
      control.abort();
      clearInterval(timer);
    };
  }, [wanted, round, recoveries]);
  return {
    value: result.value,
    failure: result.failure,
    isOutdated: result.loaded !== wanted,
    loadedAtMs: result.atMs ?? 0,
    reload,
  };
}

/** The message of a failure as a sentence. The messages of the store start in lower case and have no full stop. */
export function Reason({ failure: { message } }: { failure: Failure }) {
  const sentence = message.replace(/^[a-z]+\b(?=\s)/, (word) => word.charAt(0).toUpperCase() + word.slice(1));
  return <Text value={sentence.replace(/(?<=[^.?!])$/, '.')} isBlock />;
}

/** `what` is the missing data, such as `the keys`. */
export function Failed({ what, failure, retry }: { what: string; failure: Failure; retry(): void }) {
  if (failure.code === 'NOPERM' || failure.code === 'READONLY') {
    return (
      <State icon="lock" title={`No permission for ${what}`}>
        <Reason failure={failure} />
      </State>
    );
  }
  return (
    <State
      icon="alert"
      tone="bad"
      title={`Could not load ${what}`}
      action={<Button onClick={retry}>Try again</Button>}
    >
      <Reason failure={failure} />
    </State>
  );
}

/** Shows the result of `load`, or else its failure or a spinner. */
export function Loaded<T>(props: { load: Load<T>; what: string; children(value: T): ComponentChildren }) {
  const { load, what, children } = props;
  if (load.failure !== undefined) return <Failed what={what} failure={load.failure} retry={load.reload} />;
  return load.value === undefined ? <Loading what={what} /> : children(load.value);
}

/** Shows a failure beside content that stays usable. Shows nothing without a failure. */
export function FailureNotice({ failure }: { failure: Failure | undefined }) {
  return (
    failure && (
      <Notice tone="bad">
        <Reason failure={failure} />
      </Notice>
    )
  );
}
