/** Benchmarks how long slow operations on a large store stall the HTTP servers that share its processes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Api, CACHE_SHARE, OPERATION_NAMES } from '../../applications/slow-operations.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { System } from '../../harness/result.ts';
import type { ApplicationProcess, Deployment } from '../../systems/deployment.ts';
import { HttpLoad } from '../process/http-load.ts';
import { counted } from '../process/measuring.ts';
import { measureEach } from './contenders.ts';
import { bars, cost, latency, table } from './figures.ts';

/** `calmMs` is the duration of the warm-up, and of each measurement without an operation. */
const PLANS = {
  tiny: { keys: 2_000, samples: 1, calmMs: 50 },
  quick: { keys: 100_000, samples: 1, calmMs: 500 },
  default: { keys: 1_000_000, samples: 1, calmMs: 1_000 },
  full: { keys: 1_000_000, samples: 3, calmMs: 1_000 },
} as const;

/** Enough for a follower to keep its read lease, but few enough to leave the CPU to the operations. */
const REQUESTS_PER_SECOND = 200;
/** The load starts this long before an operation, so that the follower holds a read lease by then. */
const LEAD_MS = 100;
const PLACES = ['leader', 'follower'] as const;

/** An application process with the load generator for its HTTP server. */
interface Server {
  readonly application: ApplicationProcess;
  readonly load: HttpLoad;
}

const catchUp = ({ applications }: Deployment) => Promise.all(applications.map((one) => one.call('catchUp')));

/** Runs `work`, which returns its own duration, while `servers` are under load. Returns each server's longest delay too. */
async function observe(
  deployment: Deployment,
  servers: readonly Server[],
  work: () => Promise<number | null>,
) {
  const watch = async () => {
    await sleep(LEAD_MS);
    await Promise.all(servers.map(({ application }) => application.call('watchLoop')));
    const ms = await work();
    // The other peers may still be applying a write whose caller already has the reply.
    await catchUp(deployment);
    const delays = servers.map(({ application }) => application.call('stopWatchingLoop'));
    return { ms, delaysMs: await Promise.all(delays) };
  };
  await catchUp(deployment);
  const watched = watch();
  const requests = await Promise.all(servers.map(({ load }) => load.runUntil(watched)));
  return { ...(await watched), requests: requests.flat() };
}

type Observation = Awaited<ReturnType<typeof observe>>;

/** Returns a function that adds a sample to the figures. A sample has one observation for each calling place. */
function figuresOf(context: Context) {
  const addDelay = bars(context, {
    id: 'delay',
    title: `Longest event-loop delay during slow operations on ${counted(PLANS[context.size].keys)} keys`,
    note:
      'A sample is the longer delay of two runs: the leader calls the operation in one, and the follower in the other. ' +
      'With Redis, "leader" and "follower" are two clients of one server.',
    quantity: latency('longest delay'),
    worst: true,
  });
  const addDetails = table(context, {
    id: 'details',
    title: 'Duration of the operations, and their effect on HTTP requests',
    note:
      'A request can wait for the store while the event loop keeps turning. ' +
      'Redis fails requests with BUSY once a script has run for 5 s.',
    columns: [
      ...PLACES.map((place) => latency(`called on the ${place}`)),
      latency('slowest request'),
      cost('failed requests'),
    ],
  });
  return (system: System, group: string, runs: readonly Observation[]): void => {
    for (const [at, place] of PLACES.entries())
      addDelay(system, `${group}, ${place}`, Math.max(...runs.flatMap(({ delaysMs }) => delaysMs[at] ?? [])));
    const requests = runs.flatMap((run) => run.requests);
    addDetails(system, group, [
      ...runs.map(({ ms }) => ms),
      requests.reduce((longest, { latencyMs }) => Math.max(longest, latencyMs), 0),
      requests.filter(({ isOk }) => !isOk).length,
    ]);
  };
}

/** Measures all operations through one API. */
async function measureApi(
  context: Context,
  deployment: Deployment,
  api: Api,
  add: (group: string, runs: readonly Observation[]) => void,
): Promise<void> {
  const { keys, samples, calmMs } = PLANS[context.size];
  const { leader, follower } = await deployment.places();
  const start = async (machine: string): Promise<Server> => {
    const application = deployment.application(machine);
    const { port } = await application.call('startSlowOperations', api, keys);
    return { application, load: new HttpLoad(port, REQUESTS_PER_SECOND) };
  };
  const servers = await Promise.all([leader, follower].map(start));
  const observeCalm = () => observe(deployment, servers, () => sleep(calmMs, null));
  try {
    await observeCalm();
    for (let sample = 0; sample < samples; sample++) {
      add('no operation', [await observeCalm(), await observeCalm()]);
      for (const name of OPERATION_NAMES) {
        const runs: Observation[] = [];
        for (const { application } of servers) {
          runs.push(await observe(deployment, servers, () => application.call('runSlowOperation', name)));
          await application.call('undoSlowOperation', name);
        }
        if ((await deployment.leader()) !== leader) throw new Error(`the leader changed during "${name}"`);
        add(name, runs);
      }
    }
  } finally {
    for (const { load } of servers) load[Symbol.dispose]();
  }
}

/** Event-loop delays on a leader and on a follower, beside those of Redis clients. */
export const stalls: Question = {
  id: 'stalls',
  title: 'Does a slow command freeze my HTTP server?',
  method:
    `HTTP servers on the leader and on a follower each receive ${REQUESTS_PER_SECOND} requests per second, and read one ` +
    `100-byte key per request. They take turns calling a script that finds ${100 * CACHE_SHARE}% of the keys with KEYS and ` +
    'deletes them, ZUNIONSTORE on as many members as there are keys, KEYS with few matches, a full scan, and ' +
    'store.digest() or DEBUG DIGEST. A 1 ms timer in both servers measures the delays. Redis runs without Sentinel, ' +
    'whose 1 s timeout would trigger a failover, and holdfast with a longer timeoutMs.',
  seconds: { full: 700 },
  async run(context) {
    const add = figuresOf(context);
    const measure = async (deployment: Deployment): Promise<void> => {
      const { system, contender, applications } = deployment;
      const through = (api: Api, name: string) =>
        measureApi(context, deployment, api, (group, runs) => add({ ...system, name }, group, runs));
      await applications.at(-1)?.call('prepareSlowOperations', PLANS[context.size].keys);
      if (!contender.isEmbedded) return through('ioredis', system.name);
      await through('methods', system.name);
      await through('ioredis', `${system.name}, through ioredis`);
    };
    await measureEach(context, ['holdfastOnDisk', 'singleRedisOnDisk'], {
      needs: { slowCommands: true },
      measure,
    });
  },
};
