/** Starts that get their data from other peers, or from a backup. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { OpenOptions } from 'holdfast';
import { freePeers } from '../../../test/support/cluster.ts';
import { hasS3, S3_ENV, S3_MISSING, S3Server } from '../../../test/support/s3.ts';
import { type Bench, close, eventually, holdfast, snapshot, type Worker } from './bench.ts';

const NAMES = ['a', 'b', 'c'] as const;
/** More than a leader retains for a disconnected follower, at any size of the data set. */
const MISSED_MB = 200;

async function openCluster(bench: Bench, hasDirectories: boolean) {
  const [peers, secret] = [await freePeers(NAMES), randomBytes(32).toString('hex')];
  const optionsOf = (name: string): OpenOptions => ({
    name,
    peers,
    secret,
    ...(hasDirectories && { dir: join(bench.context.scratch, name) }),
  });
  const open = (name: string): Promise<Worker> => bench.open(optionsOf(name));
  const [a, b, c] = await Promise.all([open('a'), open('b'), open('c')]);
  await a.call('load', bench.file);
  await Promise.all([a, b, c].map(snapshot));
  return { workers: { a, b, c }, optionsOf };
}

async function measureReturns(bench: Bench): Promise<void> {
  const { workers, optionsOf } = await openCluster(bench, true);
  const { a, b } = workers;
  const miss = async (what: string, write?: () => Promise<void>): Promise<void> => {
    await close(workers.c);
    await write?.().then(() => Promise.all([a, b].map(snapshot)));
    workers.c = await bench.timeOpen(`a peer with dir has missed ${what}`, optionsOf('c'));
  };
  await miss('nothing');
  await miss('some writes and a snapshot', () => a.call('writeSessions', bench.items / 10));
  await miss(`${MISSED_MB} MB and a snapshot`, () => a.call('lengthenLog', MISSED_MB));
}

async function measureRollout(bench: Bench): Promise<void> {
  const { workers, optionsOf } = await openCluster(bench, false);
  for (const name of NAMES) {
    const row = `rollout without dir, peer ${name}`;
    await bench.probe(holdfast(), row, name === 'a' ? workers.b : workers.a, async () => {
      await close(workers[name]);
      workers[name] = await bench.timeOpen(row, optionsOf(name));
    });
  }
}

/** Runs the question `size-peers`. */
export async function measurePeers(bench: Bench): Promise<void> {
  await bench.attempt('a returning peer', () => measureReturns(bench));
  await bench.attempt('a rollout without dir', () => measureRollout(bench));
}

/** Runs the question `size-backup`. */
export async function measureBackup(bench: Bench): Promise<void> {
  if (!hasS3()) return bench.context.missing('a backup to S3', S3_MISSING);
  await using s3 = await S3Server.start();
  const backup = s3.archive('bench');
  const dir = join(bench.context.scratch, 'data');
  bench.env = S3_ENV;
  await bench.attempt('holdfast', async () => {
    await close(await bench.openFilled({ dir }));
    const worker = await bench.timeOpen('from its directory', { dir, backup });
    await bench.probe(holdfast(), 'during the first backup', worker, () =>
      eventually(
        'the backup is complete',
        async () => ((await worker.call('shard'))?.archivedIndex ?? 0) > 0,
      ),
    );
    await close(worker);
    // Without `readOnly`, the time would include the minute for which the closed store keeps its lease (rule B4).
    const restoring = { dir: `${dir}-restored`, backup: { ...backup, readOnly: true } };
    await bench.timeOpen('from the backup, into an empty directory', restoring);
  });
}
