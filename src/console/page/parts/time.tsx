/** Shows points in time. Those that are relative to now count on without further requests. */
import { useEffect, useState } from 'preact/hooks';
import type { Bytes } from '../../protocol.ts';
import { date, period, roughPeriod } from './format.ts';

/** Milliseconds since 1970 for the years 2001 to 2065, alone or as the start of the id of a stream entry. */
const TIMESTAMP = /^[12]\d{12}(?=([.-]\d+)?$)/;
const JUST_NOW_MS = 5_000;

function useNowMs(): number {
  const [, setNowMs] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** The time since `atMs`, which is a result of `Date.now()` in this browser. */
export function Age({ atMs }: { atMs: number }) {
  const ms = useNowMs() - atMs;
  return ms < JUST_NOW_MS ? 'just now' : `${roughPeriod(ms)} ago`;
}

/** The rest of a time to live that the page has received at `loadedAtMs`. `ttlMs` is missing or negative without an expiry. */
export function Expiry({ ttlMs = -1, loadedAtMs }: { ttlMs: number | undefined; loadedAtMs: number }) {
  const ms = loadedAtMs + ttlMs - useNowMs();
  if (ttlMs < 0) return 'never';
  return ms > 0 ? `in ${period(ms)}` : 'now';
}

/** The local date for a value that looks like a timestamp, and nothing for other values. */
export function DateOf({ value }: { value: Bytes }) {
  const atMs = typeof value === 'string' && Number(TIMESTAMP.exec(value)?.[0]);
  if (!atMs) return null;
  return (
    <time class="date" dateTime={new Date(atMs).toJSON()}>
      {date(atMs)}
    </time>
  );
}
