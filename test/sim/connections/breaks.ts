/** Deliberate defects in the order of a connection (rules O1 to O3). */
import type { Operation } from '../../../src/requests/operation.ts';
import { RequestOrder } from '../../../src/requests/order.ts';
import { RequestPath } from '../../../src/requests/path.ts';
import type { Plan, Step } from '../../../src/requests/plan.ts';
import { Client } from '../../../src/resp-server/client.ts';
import { RELIABLE_PAGES } from '../commit-pages.ts';
import { type Defect, replace, replaceGetter } from '../defect.ts';
import { FAULTLESS } from '../stage.ts';
import type { Swarm } from '../swarm.ts';

const BUSY = { perProcess: 2, keysPerShard: 1, thinkMs: 40, writeShare: 0.4 } as const;

/** Three peers, whose messages overtake each other. */
export const PEERS = {
  ...FAULTLESS,
  network: { ...FAULTLESS.network, delayMs: 3, reorder: true },
  shards: 2,
  clients: 0,
  faultsMs: 1_500,
  readers: { thinkMs: 200, writeShare: 0 },
  connections: BUSY,
} satisfies Partial<Swarm>;

/** Each shard but the first is on only one of the peers. */
export const ONE_COPY = {
  ...PEERS,
  partialMode: { copies: 1, zones: 0, membersMax: 0 },
} satisfies Partial<Swarm>;

/** Undisturbed workers on one directory. Only a read that waits until an intent lapses, after 100 ms, is slow. */
export const WORKERS = {
  ...FAULTLESS,
  peers: 1,
  clients: 0,
  faultsMs: 800,
  disk: { ...FAULTLESS.disk, syncMs: 0.2 },
  readers: { thinkMs: 200, writeShare: 0 },
  sharing: { waiting: 1, isGentle: true, rarity: 1e9, pages: { ...RELIABLE_PAGES, losesIntents: false } },
  connections: { ...BUSY, replyMsMax: 80 },
} satisfies Partial<Swarm>;

const OUT_OF_ORDER = /order of a connection/;

/** Changes the plan of each read that has to use the log. */
function loggedReads(change: (operation: Operation<unknown>) => Partial<Plan>) {
  return () =>
    replace(RequestPath.prototype, 'run', (original) => {
      return function <R>(this: RequestPath, operation: Operation<R>, plan?: Plan) {
        const isLoggedRead = plan?.step === 'log' && !operation.writes;
        const changed = isLoggedRead ? { ...plan, ...change(operation) } : plan;
        return (original<R>).call(this, operation, changed);
      };
    });
}

/** Calls `change` before a connection plans a command or a pipeline. */
function beforeStart(change: (order: RequestOrder, operation: Operation<unknown>) => void) {
  return () =>
    replace(RequestOrder.prototype, 'start', (original) => {
      return function (this: RequestOrder, operation, fail) {
        change(this, operation);
        return original.call(this, operation, fail);
      } as typeof original;
    });
}

/** A write takes the pending requests of this step for logged ones. */
const writesOvertake = (step: Step) =>
  beforeStart((order, { writes }) => {
    if (writes && order.step === step) order.step = 'log';
  });

export const CONNECTION_DEFECTS = {
  'memory-read-behind-write': {
    text: 'O1: a read uses memory while a write of its connection is pending',
    symptom: OUT_OF_ORDER,
    install: loggedReads(({ skipsMemory }) => ({ triesMemory: !skipsMemory })),
    swarm: PEERS,
  },
  'barrier-behind-write': {
    text: 'O1: a read takes a barrier while a write of its connection is in the log',
    symptom: OUT_OF_ORDER,
    install: loggedReads(() => ({ step: 'barrier' })),
    swarm: PEERS,
  },
  'forwarded-read-behind-write': {
    text: 'O1: a read is forwarded while a write of its connection is in the log',
    symptom: OUT_OF_ORDER,
    install: loggedReads(() => ({ step: 'forward' })),
    swarm: ONE_COPY,
  },
  'write-overtakes-barrier': {
    text: 'O1: a write does not wait for a read of its connection at a barrier',
    symptom: OUT_OF_ORDER,
    install: writesOvertake('barrier'),
    swarm: PEERS,
  },
  'write-overtakes-forwarded-read': {
    text: 'O1: a write does not wait for a forwarded read of its connection',
    symptom: OUT_OF_ORDER,
    install: writesOvertake('forward'),
    swarm: ONE_COPY,
  },
  'pending-shard-ignored': {
    text: 'O2: a request does not wait for the pending requests of another shard',
    symptom: OUT_OF_ORDER,
    install: () => replaceGetter(Client.prototype, 'ordersShards', () => false),
    swarm: PEERS,
  },
  'barrier-before-announced-write': {
    text: 'O3: a read takes a barrier although a later write of its connection has an intent',
    symptom: /prompt reply/,
    install: beforeStart((order) => {
      order.hasAnnouncedWrites = false;
    }),
    swarm: WORKERS,
  },
} as const satisfies Readonly<Record<string, Defect>>;
