/** Benchmarks how much a large store stalls an HTTP server in the same process. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Script } from '../../../test/support/script.ts';
import { type LoopRecord, longestDelayMs } from '../../harness/loop-watch.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { System } from '../../harness/result.ts';
import { quantile } from '../../harness/statistics.ts';
import { HttpLoad, type Request } from './http-load.ts';
import { counted, fits, withStore } from './measuring.ts';
import type { StoreFunctions } from './store-process.ts';
import { SYSTEMS } from './systems.ts';

const PLANS = {
  tiny: { keys: 2_000, seconds: 0.3, warmSeconds: 0.05, names: ['keyspace', 'map'] },
  quick: { keys: 300_000, seconds: 2, warmSeconds: 0.5, names: ['keyspace', 'map'] },
  default: { keys: 1_000_000, seconds: 10, warmSeconds: 2, names: ['keyspace', 'map', 'lruCache'] },
  full: { keys: 10_000_000, seconds: 20, warmSeconds: 2, names: ['keyspace', 'map', 'lruCache'] },
} as const;
type Plan = (typeof PLANS)[keyof typeof PLANS];

const REQUESTS_PER_SECOND = 1_000;
const KEYS_PER_SECOND = 100_000;
const FIRST_KEYS = 1_000;

interface Measured extends LoopRecord {
  readonly system: System;
  readonly fullAtSeconds: number;
  readonly requests: readonly Request[];
}

async function measure(store: Script<StoreFunctions>, system: System, plan: Plan): Promise<Measured> {
  await store.call('open', false);
  await store.call('fill', 'strings', FIRST_KEYS);
  using load = new HttpLoad(await store.call('listen'), REQUESTS_PER_SECOND);
  await load.runUntil(sleep(plan.warmSeconds * 1_000));
  const served = store.call('growAndServe', plan.keys, KEYS_PER_SECOND, plan.seconds);
  const requests = await load.runUntil(served);
  return { ...(await served), system, requests };
}

const PHASES = [
  { group: 'while growing', has: (one: Measured, seconds: number) => seconds < one.fullAtSeconds },
  { group: 'at full size', has: (one: Measured, seconds: number) => seconds >= one.fullAtSeconds },
];

function show(context: Context, keys: number, all: readonly Measured[]): void {
  const ms = (name: string) => ({ name, unit: 'ms', better: 'lower' }) as const;
  context.show({
    kind: 'timeline',
    id: 'delay',
    title: `Event-loop delay in an HTTP server growing to ${counted(keys)} entries`,
    note: 'A Map blocks the thread whenever it doubles its hash table, and the garbage collector has to scan every entry.',
    y: ms('longest delay per 250 ms window'),
    rows: all.map(({ system, delays, fullAtSeconds }) => ({
      system,
      points: delays,
      marks: [{ label: 'full', atSeconds: fullAtSeconds }],
    })),
  });
  context.show({
    kind: 'table',
    id: 'requests',
    title: 'Request latency',
    note: "Latency is measured from each request's scheduled start, so it includes up to 1 ms of client timer delay.",
    columns: ['median', '99th percentile', '99.9th percentile', 'slowest'].map(ms),
    rows: PHASES.flatMap(({ group, has }) =>
      all.map((one) => {
        const latencies = one.requests.filter(({ atSeconds }) => has(one, atSeconds)).map((r) => r.latencyMs);
        return { system: one.system, group, cells: [0.5, 0.99, 0.999, 1].map((p) => quantile(latencies, p)) };
      }),
    ),
  });
  const stops = {
    'longest stall, any cause': longestDelayMs,
    'longest GC pause': ({ longestCollectionMs }: Measured) => longestCollectionMs,
    'total GC time': ({ collectorMs }: Measured) => collectorMs,
  };
  context.show({
    kind: 'bars',
    id: 'stops',
    title: `Event-loop stalls while growing to ${counted(keys)} entries`,
    quantity: ms('duration'),
    rows: Object.entries(stops).flatMap(([group, of]) =>
      all.map((one) => ({ system: one.system, group, samples: [of(one)] })),
    ),
  });
}

/** Compares a server that keeps its sessions outside the JavaScript heap with one that keeps them in a `Map`. */
export const eventLoop: Question = {
  id: 'growth-event-loop',
  title: 'Does a large store stall my HTTP server?',
  method:
    `An HTTP server receives ${counted(REQUESTS_PER_SECOND)} requests per second from another process. Each request reads ` +
    `and overwrites a 100-byte session. Meanwhile, the server adds ${counted(KEYS_PER_SECOND)} sessions per second until ` +
    'the store reaches full size. Garbage collection is never forced.',
  seconds: { quick: 12, default: 68, full: 370 },
  async run(context) {
    const plan = PLANS[context.size];
    if (!fits(context, plan.keys)) return;
    const all: Measured[] = [];
    for (const [turn, name] of plan.names.entries()) {
      const system = SYSTEMS[name];
      context.progress(system.name, turn / plan.names.length);
      const measured = await withStore(context, name, plan.keys, (store) => measure(store, system, plan));
      if (measured !== undefined) all.push(measured);
      show(context, plan.keys, all);
    }
  },
};
