/** The entry point of an application process. A question controls it through these functions. */
import { SeededRandom } from '../../test/support/random.ts';
import { serve } from '../../test/support/script.ts';
import { LoopWatch, longestDelayMs } from '../harness/loop-watch.ts';
import type { Client, Connection } from '../systems/clients/client.ts';
import { connect } from '../systems/clients/connect.ts';
import type { Address } from '../systems/contender.ts';
import type { Application, Instance, Listener, Place, Tally } from './application.ts';
import { type FeatureLoad, Features } from './features/runner.ts';
import { APPLICATIONS, type ApplicationName } from './index.ts';
import { clockMs, type Load, runLoad } from './load.ts';
import { Probe } from './probe.ts';
import { fillAndEmpty } from './queue.ts';
import { type Api, type OperationName, SlowOperations } from './slow-operations.ts';

/** The number of keys that are read at a time after a fault. */
const READS_AT_A_TIME = 100;
/** Keeps arrival times independent of the application's random choices, whose seeds start at 1. */
const ARRIVAL_SEED = 1_000;

const state: {
  client?: Client;
  probe?: Probe;
  features?: Features;
  slowOperations?: SlowOperations;
  loopWatch?: LoopWatch;
} = {};
const running = new Map<ApplicationName, { instance: Instance; arrivals: SeededRandom }>();

function need<Part extends keyof typeof state>(part: Part): NonNullable<(typeof state)[Part]> {
  const value = state[part];
  if (value === undefined) throw new Error(`the process has no ${part} yet`);
  return value;
}

const applicationOf = (name: ApplicationName): Application => APPLICATIONS[name];

function runningOf(name: ApplicationName) {
  const found = running.get(name);
  if (found === undefined) throw new Error(`the process has not started the application ${name}`);
  return found;
}

function adopt(name: ApplicationName, instance: Instance, { index }: Place): void {
  running.set(name, { instance, arrivals: new SeededRandom(ARRIVAL_SEED + index) });
}

const functions = {
  async connect(connection: Connection): Promise<void> {
    await state.client?.close();
    state.client = await connect(connection);
  },
  close: () => need('client').close(),
  leads: async () => (await need('client').leads?.()) ?? false,
  tuneFor: (isBusy: boolean) => need('client').tuneFor?.(isBusy),
  isSettled: () => need('client').isSettled(),
  /** Returns the committed entries of all shards together, or null for a rival. */
  async entries(): Promise<number | null> {
    const status = await need('client').peer?.status();
    return status?.shards.reduce((sum, { commit }) => sum + commit, 0) ?? null;
  },

  prepare: async (name: ApplicationName) => applicationOf(name).prepare?.(need('client')),
  /** Starts an application. Returns its port if the requests must come from a process that has called `visit`. */
  async start(name: ApplicationName, place: Place): Promise<Listener | undefined> {
    const started = await applicationOf(name).start(need('client'), place);
    if ('port' in started) return started;
    adopt(name, started, place);
    return undefined;
  },
  visit(name: ApplicationName, place: Place, listener: Listener): void {
    const instance = applicationOf(name).visit?.(listener, place);
    if (instance === undefined) throw new TypeError(`the application ${name} has no visitors`);
    adopt(name, instance, place);
  },
  async run(name: ApplicationName, load: Load) {
    const { instance, arrivals } = runningOf(name);
    const startMs = clockMs();
    const latenciesMs = await runLoad(load, instance.request, arrivals);
    return { startMs, endMs: clockMs(), latenciesMs: Float64Array.from(latenciesMs) };
  },
  tally: (name: ApplicationName): Tally => runningOf(name).instance.tally ?? {},
  /** Returns the latencies of the deliveries since the last call. */
  takeDeliveries: (name: ApplicationName) =>
    Float64Array.from(runningOf(name).instance.deliveries?.splice(0) ?? []),
  check: async (name: ApplicationName, total: Tally) => applicationOf(name).check?.(need('client'), total),

  fillAndEmptyQueue: (jobs: number) => fillAndEmpty(need('client'), jobs),

  async startFeatures(port: Address): Promise<void> {
    state.features = await Features.start(need('client'), port);
  },
  measureFeature: (load: FeatureLoad) => need('features').measure(load),

  prepareSlowOperations: (keys: number) => SlowOperations.prepare(need('client'), keys),
  async startSlowOperations(api: Api, keys: number): Promise<Listener> {
    state.slowOperations = await SlowOperations.start(need('client'), api, keys);
    return state.slowOperations.listen();
  },
  runSlowOperation: (name: OperationName) => need('slowOperations').run(name),
  undoSlowOperation: (name: OperationName) => need('slowOperations').undo(name),
  /** Resolves when this process's copy of a single-shard store has applied all earlier writes. */
  async catchUp(): Promise<void> {
    await need('client').count('barrier');
    await need('client').countOf('barrier');
  },
  watchLoop(): void {
    state.loopWatch = new LoopWatch();
  },
  /** Returns the longest event-loop delay since `watchLoop`, in milliseconds. */
  stopWatchingLoop: async () => longestDelayMs(await need('loopWatch').stop()),

  startProbe(place: Place, journal: string): void {
    state.probe = new Probe(need('client'), place, journal);
  },
  /** Returns whether a write that was sent after `atMs` has been acknowledged. */
  hasWrittenSince: (atMs: number) => need('probe').newestAcknowledgedMs > atMs,
  stopProbe: () => need('probe').stop(),
  /** Returns how many times each key's write took effect. */
  async countsOf(keys: readonly string[]): Promise<number[]> {
    const counts: number[] = [];
    for (let from = 0; from < keys.length; from += READS_AT_A_TIME) {
      const some = keys.slice(from, from + READS_AT_A_TIME);
      counts.push(...(await Promise.all(some.map((key) => need('client').countOf(key)))));
    }
    return counts;
  },
};

/** The functions that the parent can call. */
export type ProcessFunctions = typeof functions;

serve(functions);
