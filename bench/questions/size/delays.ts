/** How long snapshots, slow syncs and eviction delay writes. */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { buildFaultLibrary } from '../../../test/chaos/machines.ts';
import type { System } from '../../harness/result.ts';
import { type Bench, close, eventually, holdfast, redis, snapshot, type Worker } from './bench.ts';

const SYNC_MS = 300;
/** Spans several syncs of `everysec`. */
const STEADY_MS = 4_000;
const LOWERED_TO = 0.8;
/** Both systems let the memory exceed the limit slightly. */
const LIMIT_MARGIN = 1.02;

async function lowerMemoryLimit(client: Worker): Promise<void> {
  const usedBytes = () => client.call('info', 'memory', 'used_memory');
  const limit = Math.round(LOWERED_TO * (await usedBytes()));
  await client.call('command', 'CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru', 'maxmemory', limit);
  await eventually('the memory is within the limit', async () => (await usedBytes()) <= LIMIT_MARGIN * limit);
}

async function measureSynced(bench: Bench, system: System, client: Worker): Promise<void> {
  await bench.probe(system, 'undisturbed', client, () => sleep(STEADY_MS));
  await bench.probe(system, 'during a snapshot', client, () => snapshot(client));
  await bench.probe(system, 'maxmemory is lowered by 20%', client, () => lowerMemoryLimit(client));
}

/** Runs the question `size-delays`. */
export async function measureDelays(bench: Bench): Promise<void> {
  const dir = join(bench.context.scratch, 'data');
  await bench.attempt('holdfast', async () => {
    await close(await bench.openFilled({ dir }));
    cpSync(dir, `${dir}-evicted`, { recursive: true });
    await measureSynced(bench, holdfast(), await bench.open({ dir: `${dir}-evicted` }));
  });
  await bench.withRedis((client) => measureSynced(bench, redis(), client));

  const row = `everysec with syncs of ${SYNC_MS} ms`;
  if (process.platform !== 'linux') return bench.context.missing(row, 'slowing down syncs needs Linux');
  const env = { LD_PRELOAD: `${dir}.so`, FAULTS: `${dir}.faults` };
  buildFaultLibrary(env.LD_PRELOAD);
  writeFileSync(env.FAULTS, Int32Array.of(SYNC_MS, 0));
  bench.env = env;
  await bench.attempt(`holdfast, ${row}`, async () =>
    bench.probe(holdfast(), row, await bench.open({ dir, fsync: 'everysec' }), () => sleep(STEADY_MS)),
  );
  await bench.withRedis(async (client) => {
    await client.call('command', 'CONFIG', 'SET', 'appendfsync', 'everysec');
    await bench.probe(redis(), row, client, () => sleep(STEADY_MS));
  });
}
