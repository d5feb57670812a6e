/** Starts on one machine after different histories of writes, and the disk traffic that keeps them short. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { System } from '../../harness/result.ts';
import { watchDiskBytes } from '../../systems/usage.ts';
import { cost, table } from '../cluster/figures.ts';
import {
  type Bench,
  close,
  holdfast,
  isSaving,
  pidOf,
  redis,
  snapshot,
  untilSaved,
  type Worker,
} from './bench.ts';

const WORKERS = 4;
/** They run back to back, so many of them arrive while the snapshot that they have triggered is still running. */
const UNIONS = 24;
/** A due snapshot begins within this time. */
const SNAPSHOT_BEGINS_MS = 50;
/** Few enough to notice a snapshot before it has finished. */
const WRITES_PER_CHECK = 1_000;
/** The threshold for a snapshot varies by a quarter, so this part of one cycle's writes does not trigger the next. */
const LONG_LOG = 0.7;
const ROWS = {
  empty: 'empty log',
  long: '70% of its own snapshot cycle',
  job: 'an hourly ZUNIONSTORE, just before its snapshot',
  unions: `right after a burst of ${UNIONS} ZUNIONSTOREs`,
};

function directoryMb(dir: string): number {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  const sizeOf = (name: string) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0;
  return names.reduce((sum, name) => sum + sizeOf(name), 0) / 1e6;
}

async function runUnions(client: Worker, isDone = async () => false): Promise<void> {
  await snapshot(client);
  for (let run = 0; run < UNIONS && !(await isDone()); run++)
    await client.call('command', 'ZUNIONSTORE', 'ranking', 1, 'scores');
  await client.call('command', 'UNLINK', 'ranking');
}

/** Returns a function that measures one snapshot cycle, and then writes most of the next. */
function cycles({ context }: Bench) {
  const add = table(context, {
    id: 'disk',
    title: 'A cycle of session writes, from one snapshot to the end of the next',
    note: 'The writes arrive in pipelines of 200. While a snapshot is written, the directory also holds the previous one.',
    columns: [
      { name: 'writes', unit: '' },
      cost('written per write', 'bytes'),
      cost('directory, empty log', 'MB'),
      cost('directory, longest log', 'MB'),
    ],
  });
  return async (system: System, client: Worker, pid: number, dir: string): Promise<void> => {
    context.progress(`${system.name}, a snapshot cycle`);
    const [writtenBytes, emptyMb] = [watchDiskBytes([pid]), directoryMb(dir)];
    let [writes, longestMb] = [0, emptyMb];
    // A directory that has shrunk reveals a snapshot that was too short to be seen.
    while (!(await isSaving(client)) && directoryMb(dir) >= longestMb) {
      longestMb = directoryMb(dir);
      await client.call('writeSessions', WRITES_PER_CHECK);
      writes += WRITES_PER_CHECK;
    }
    await untilSaved(client);
    const bytes = writtenBytes();
    add(system, undefined, [writes, bytes && bytes / writes, emptyMb, longestMb]);
    await client.call('writeSessions', Math.round(LONG_LOG * writes));
  };
}

async function measureHoldfast(bench: Bench, cycle: ReturnType<typeof cycles>): Promise<void> {
  const options = { dir: join(bench.context.scratch, 'data') };
  await close(await bench.openFilled(options));
  const together = await Promise.all(Array.from({ length: WORKERS }, () => bench.open(options)));
  await bench.addOpened(`${ROWS.empty}, ${WORKERS} workers together`, together);
  await Promise.all(together.map((worker) => worker.stop()));

  const first = await bench.timeOpen(ROWS.empty, options);
  await close(await bench.timeOpen(`${ROWS.empty}, a second worker`, options));
  await cycle(holdfast(), first, pidOf(first), options.dir);
  await close(first);

  const active = await bench.timeOpen(ROWS.long, options);
  const standby = await bench.timeOpen(`${ROWS.long}, a second worker`, options);
  await bench.probe(holdfast(), `${ROWS.long}, the active worker closes`, standby, () => close(active));
  // The worst moment to stop a job with long pauses: its last run has made a snapshot due, which `close()` cancels.
  await runUnions(standby, () => sleep(SNAPSHOT_BEGINS_MS).then(() => isSaving(standby)));
  await close(standby);
  const next = await bench.timeOpen(ROWS.job, options);
  await runUnions(next);
  await close(next);
  await bench.timeOpen(ROWS.unions, options);
}

/** Runs the question `size-starts`. */
export async function measureStarts(bench: Bench): Promise<void> {
  const cycle = cycles(bench);
  await bench.attempt('holdfast', () => measureHoldfast(bench, cycle));
  await bench.withRedis(async (client, server, hosts) => {
    const restart = async (row: string): Promise<void> => {
      await hosts.stop(server.process);
      const startMs = performance.now();
      server.restart();
      await server.untilReply(/PONG/, 'ping');
      bench.addStart(redis(), row, [(performance.now() - startMs) / 1e3, null], [pidOf(server)]);
    };
    await restart(ROWS.empty);
    const [, dir = ''] = await server.items('config', 'get', 'dir');
    await cycle(redis(), client, pidOf(server), dir);
    await restart(ROWS.long);
    await runUnions(client);
    await restart(ROWS.unions);
  });
}
