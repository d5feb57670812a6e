/** A peer process of the demo. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from 'holdfast';
import { HoldfastError, open } from 'holdfast';
import { messageOf } from './failure.ts';
import type { FromPeer, PeerCall, PeerCalls, PeerOptions, ShardView, ToPeer } from './messages.ts';
import { WORKLOAD_KEYS, workloadKeys } from './plan.ts';
import { END_SIGNALS } from './signals.ts';
import { prepareKeys, readTrace } from './trace.ts';
import { receiveMessages, Workload } from './workload.ts';

const STATUS_EVERY_MS = 50;
const CLOSE_WITHIN_MS = 500;

let opened: { store: Store; name: string; shards: number } | undefined;
let orphanedDir: string | undefined;
/** Two workloads overlap while the live demo switches rounds. */
const workloads: Workload[] = [];

function send(message: FromPeer): Promise<void> {
  return new Promise((resolve) => {
    // Sending fails if the demo has exited. The `disconnect` handler covers that case.
    process.send?.(message, undefined, undefined, () => resolve());
  });
}

function current(): { store: Store; name: string; shards: number } {
  if (opened === undefined) throw new HoldfastError('NOT_READY', 'the store is not open yet');
  return opened;
}

async function shardViews(store: Store): Promise<ShardView[]> {
  const { shards } = await store.status();
  return shards.map(({ shard, role, leader, term, commit, applied }) => ({
    shard,
    role,
    leader,
    term,
    commit,
    applied,
  }));
}

async function openStore(options: PeerOptions): Promise<null> {
  const { name, peers, secret, shards, dir, settings } = options;
  orphanedDir = options.orphanedDir;
  let hasStarted = false;
  const peer = (): void => {
    if (!hasStarted) void send({ type: 'started' });
    hasStarted = true;
  };
  const store = await open({ ...settings, name, peers, secret, shards, dir, on: { peer } });
  opened = { store, name, shards };
  void reportStatus(store);
  return null;
}

async function reportStatus(store: Store): Promise<void> {
  while (process.connected) {
    await send({ type: 'status', shards: await shardViews(store) });
    await sleep(STATUS_EVERY_MS);
  }
}

const calls: { [C in PeerCall]: (params: PeerCalls[C]['params']) => Promise<PeerCalls[C]['answer']> } = {
  open: openStore,
  load: async ({ path }) => {
    const onProgress = (progress: { keys: number; totalKeys: number }) => {
      void send({ type: 'restored', ...progress });
    };
    const { keys } = await current().store.load(path, { onProgress });
    return { keys };
  },
  prepare: async () => {
    await prepareKeys(current().store, WORKLOAD_KEYS);
    return null;
  },
  write: async (options) => {
    const { store, shards } = current();
    workloads.push(new Workload(store, options, shards, send));
    return null;
  },
  subscribe: async () => {
    const { store, name } = current();
    await receiveMessages(store, name, send);
    return null;
  },
  stop: async () => {
    const workload = workloads.shift();
    if (workload === undefined) throw new HoldfastError('NOT_READY', 'no workload is running');
    return workload.stop();
  },
  cpu: async () => {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
  status: async () => shardViews(current().store),
  digest: async () => current().store.digest(),
  trace: async ({ round }) => readTrace(current().store, workloadKeys(round)),
};

async function answer<C extends PeerCall>(call: C, params: PeerCalls[C]['params']): Promise<unknown> {
  return calls[call](params);
}

async function obey({ id, call, params }: ToPeer): Promise<void> {
  try {
    await send({ type: 'answer', id, answer: await answer(call, params) });
  } catch (error) {
    const code = error instanceof HoldfastError ? error.code : 'INTERNAL';
    const message = messageOf(error);
    await send({ type: 'failed', id, code, message });
  }
}

/** Closes the store and removes the data after the demo exits unexpectedly. */
async function leaveOrphaned(): Promise<void> {
  await Promise.race([opened?.store.close().catch(() => {}), sleep(CLOSE_WITHIN_MS)]);
  // Other peers may still write to the directory while it is removed.
  if (orphanedDir !== undefined) rmSync(orphanedDir, { recursive: true, force: true, maxRetries: 10 });
  process.exit(1);
}

// Ctrl-C reaches the whole process group. Ignore it, so that the demo decides when a peer exits.
for (const signal of END_SIGNALS) process.on(signal, () => {});
process.once('disconnect', () => void leaveOrphaned());
process.on('message', (message: ToPeer) => void obey(message));
