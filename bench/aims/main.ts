/** Compares holdfast and Redis with Sentinel: single writes, idle cost, the return of a network, and failover. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Machines } from '../../test/chaos/machines.js';
import { temporaryDirectory } from '../../test/support/cluster.js';
import { NAMES } from '../drivers/cluster.js';
import { redisUnavailable } from '../drivers/redis-server.js';
import { quantile } from '../statistics.js';
import { type System, startHoldfast, startRedis } from './systems.js';

const WARM_UP = { calls: 10_000, inFlight: 1 };
const TURN = { calls: 2_000, inFlight: 1 };
const TURNS = 7;
const IDLE_SECONDS = 4;
/** The connections of holdfast survive the first two cuts, but not the last one. */
const CUTS_MS = [800, 2_000, 5_500];
const FAILOVERS = 3;

/** A system on its machines. */
interface Subject extends System {
  readonly machines: Machines;
  record(figure: string, value: number): void;
}

const STARTS = { holdfast: startHoldfast, 'Redis with Sentinel': startRedis };
/** All values, by figure and system. */
const figures = new Map<string, Record<string, number[]>>();

async function start(name: keyof typeof STARTS, scratch: string): Promise<Subject> {
  const machines = await Machines.open(NAMES);
  const system = await STARTS[name](machines, scratch);
  return {
    ...system,
    machines,
    record(figure, value) {
      const row = figures.get(figure);
      figures.set(figure, { ...row, [name]: [...(row?.[name] ?? []), value] });
    },
    async [Symbol.asyncDispose]() {
      await system[Symbol.asyncDispose]();
      await machines[Symbol.asyncDispose]();
    },
  };
}

/** Returns the sums over all threads of the processes. */
function usage(pids: Iterable<number>): { cpuUs: number; wakeUps: number } {
  const sum = { cpuUs: 0, wakeUps: 0 };
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const read = (file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'latin1');
      sum.cpuUs += Number.parseInt(read('schedstat'), 10) / 1_000;
      sum.wakeUps += Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(read('status'))?.[1]);
    }
  }
  return sum;
}

/** For Redis, a write is a pipeline of `SET` and `WAIT 1`. The CPU time includes the client and all machines. */
async function writes(subject: Subject, place: 'leader' | 'follower'): Promise<void> {
  const pids = new Set([subject[place].pid, ...NAMES.flatMap(subject.pids)]);
  const before = usage(pids);
  const { p50Us } = await subject[place].ask('write', TURN);
  subject.record(`write at the ${place}: latency, us`, p50Us);
  subject.record(`write at the ${place}: CPU, us`, (usage(pids).cpuUs - before.cpuUs) / TURN.calls);
}

async function idle(subject: Subject, place: 'leader' | 'follower'): Promise<void> {
  const pids = subject.pids(subject[place].name);
  const before = usage(pids);
  await sleep(IDLE_SECONDS * 1_000);
  const { cpuUs, wakeUps } = usage(pids);
  subject.record(`idle ${place}: % of a core`, (cpuUs - before.cpuUs) / IDLE_SECONDS / 10_000);
  subject.record(`idle ${place}: wake-ups/s`, (wakeUps - before.wakeUps) / IDLE_SECONDS);
}

/** The time until a follower has a write that it has missed. It includes the start of `nft`. */
async function networkReturns({ machines, leader, follower, record }: Subject, cutMs: number): Promise<void> {
  await machines.isolate(follower.name);
  const value = await leader.ask('increment', 'missed');
  await sleep(cutMs);
  const healedAtMs = performance.now();
  await Promise.all([machines.heal(), follower.ask('untilLocal', 'missed', String(value))]);
  record(`follower back after a cut of ${cutMs} ms, ms`, performance.now() - healedAtMs);
  await sleep(1_000);
}

/** The longest time without an acknowledged write on a surviving machine. */
async function failover(subject: Subject, fault: 'SIGKILL' | 'a network cut'): Promise<void> {
  const { machines, leader, follower } = subject;
  await follower.ask('startCounting', 'counter', 1);
  await follower.ask('moreCounted', 500);
  await follower.ask('watchGaps');
  if (fault === 'SIGKILL') process.kill(subject.pids(leader.name)[0] ?? Number.NaN, fault);
  else await machines.isolate(leader.name);
  await follower.ask('moreCounted', 100);
  subject.record(`failover after ${fault}, ms`, (await follower.ask('stopCounting')).longestGapMs);
}

/** Both systems run at the same time and take turns, so the noise of the machine affects both. */
async function withoutFailover(scratch: string): Promise<void> {
  await using holdfast = await start('holdfast', scratch);
  await using redis = await start('Redis with Sentinel', scratch);
  const both = [holdfast, redis];
  const places = ['leader', 'follower'] as const;
  for (const place of places) {
    for (const subject of both) await subject[place].ask('write', WARM_UP);
    for (let turn = 0; turn < TURNS; turn++) for (const subject of both) await writes(subject, place);
  }
  for (let turn = 0; turn < TURNS; turn++)
    await Promise.all(places.flatMap((place) => both.map((subject) => idle(subject, place))));
  for (const cutMs of CUTS_MS) await Promise.all(both.map((subject) => networkReturns(subject, cutMs)));
}

function summary(values: readonly number[]): string {
  const [median, least, most] = [0.5, 0, 1].map((p) => Number(quantile(values, p).toPrecision(3)));
  return values.length === 1 ? `${median}` : `${median} (${least} to ${most})`;
}

const reason = Machines.areSupported() ? redisUnavailable() : 'user namespaces, ip and nft are needed';
if (reason !== undefined) throw new Error(reason);
using scratch = temporaryDirectory();
console.log('Measuring for about three minutes. Figures are medians, with their range.');
await withoutFailover(scratch.path);
for (const fault of ['SIGKILL', 'a network cut'] as const) {
  for (let run = 0; run < 2 * FAILOVERS; run++) {
    await using subject = await start(run % 2 === 0 ? 'holdfast' : 'Redis with Sentinel', scratch.path);
    await failover(subject, fault);
  }
}
const names = Object.keys(STARTS);
console.log(`\n| Figure | ${names.join(' | ')} |\n|---|---|---|`);
for (const [figure, row] of figures)
  console.log(`| ${figure} | ${names.map((name) => summary(row[name] ?? [])).join(' | ')} |`);
