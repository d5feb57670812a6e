/** Follows a stream of commands or messages, and keeps its newest items. */
import { useEffect, useState } from 'preact/hooks';
import type { Batch, Failure } from '../../protocol.ts';
import { failureOf, OFFLINE } from '../state/api.ts';

const ITEMS_MAX = 200;

type Source<Item> = (signal: AbortSignal) => AsyncIterable<Batch<Item>>;

interface FeedState<Item> {
  /** The newest first. `id` counts the items. */
  readonly items: readonly (Item & { readonly id: number })[];
  /** The number of items that the server has left out. */
  readonly dropped: number;
  /** Whether the server has confirmed the start. */
  readonly hasBegun: boolean;
  readonly failure?: Failure;
}

export interface Feed<Item> extends FeedState<Item> {
  readonly isRunning: boolean;
  /** Replaces the running stream, and its items. */
  start(source: Source<Item>): void;
  stop(): void;
}

/** The stream ends with its component, because a monitor slows each command of the application. */
export function useFeed<Item>(): Feed<Item> {
  const empty: FeedState<Item> = { items: [], dropped: 0, hasBegun: false };
  const [running, setRunning] = useState<{ source: Source<Item> }>();
  const [state, setState] = useState(empty);
  useEffect(() => {
    if (running === undefined) return;
    const control = new AbortController();
    const follow = async (): Promise<Failure> => {
      let id = 0;
      for await (const batch of running.source(control.signal)) {
        const added = batch.items.map((item) => ({ ...item, id: id++ })).reverse();
        setState(({ items, dropped }) => ({
          items: [...added, ...items].slice(0, ITEMS_MAX),
          dropped: dropped + batch.dropped,
          hasBegun: true,
        }));
      }
      return OFFLINE;
    };
    void follow()
      .catch(failureOf)
      .then((failure) => {
        if (control.signal.aborted) return;
        setState((earlier) => ({ ...earlier, failure }));
        setRunning(undefined);
      });
    return () => control.abort();
  }, [running]);
  const start = (source: Source<Item>) => {
    setState(empty);
    setRunning({ source });
  };
  return { ...state, isRunning: running !== undefined, start, stop: () => setRunning(undefined) };
}
