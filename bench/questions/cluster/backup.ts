/** Benchmarks the `backup` option: what uploads cost, and how long a restore takes. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { hasS3, S3_ENV, S3_MISSING, S3Server } from '../../../test/support/s3.js';
import { Script } from '../../../test/support/script.js';
import { until } from '../../../test/support/until.js';
import { holdfastVersion } from '../../harness/machine.js';
import type { Context, Question } from '../../harness/question.js';
import type { Size, System } from '../../harness/result.js';
import { median } from '../../harness/statistics.js';
import type { Deployment } from '../../systems/deployment.js';
import { CONTENDERS } from '../../systems/index.js';
import type { WorkerFunctions } from './backup-worker.js';
import { takeTurns } from './contenders.js';
import { bars, cost, rate, table } from './figures.js';
import { DURATIONS, MANY_CALLERS, writeCosts } from './measure-writes.js';
import { totalRate, Workload } from './workload.js';

/** The parameters for one run size. Each write sample is long enough to span several uploads. */
interface Extent {
  /** How often each system runs, and how often the data is restored. */
  readonly rounds: number;
  readonly writeSeconds: number;
  /** Each key has a value of 1,000 bytes. */
  readonly keys: number;
}

const EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { rounds: 1, writeSeconds: 0.1, keys: 2_000 },
  quick: { rounds: 1, writeSeconds: 5, keys: 50_000 },
  default: { rounds: 2, writeSeconds: 10, keys: 200_000 },
  full: { rounds: 3, writeSeconds: 20, keys: 1_000_000 },
};

/** Verifies that uploads work. If they failed, backups would appear to cost nothing. */
async function checkUploads({ servers, site }: Deployment): Promise<void> {
  const connection = servers.connection(site.names[0] ?? '');
  const to = connection.kind === 'holdfast' ? connection.options.backup?.archive : undefined;
  if (to === undefined) return;
  await until('the archive has a log object', async () =>
    readdirSync(to, { recursive: true, encoding: 'utf8' }).some((name) => /log.\d/.test(name)),
  );
}

/**
 * Returns the ratio of throughput with backups to throughput without, or undefined if a measurement failed.
 */
async function measureWrites(context: Context): Promise<number | undefined> {
  const { rounds, writeSeconds } = EXTENTS[context.size];
  const addRate = bars(context, {
    id: 'writes',
    title: 'Total write throughput',
    note: 'The archive is a directory, because a local S3 server would compete with the peers for CPU. The result therefore excludes the cost of signing and sending S3 requests.',
    quantity: rate('writes'),
  });
  const addCosts = writeCosts(context);
  const [plain, archiving]: [number[], number[]] = [[], []];
  const measureInto = (rates: number[]) => async (deployment: Deployment) => {
    const workload = await Workload.start(deployment, 'sets');
    await workload.run({ inFlight: MANY_CALLERS, seconds: DURATIONS[context.size].warmUpSeconds });
    const phase = await workload.run({ inFlight: MANY_CALLERS, seconds: writeSeconds });
    await workload.check();
    await checkUploads(deployment);
    rates.push(totalRate(phase));
    addRate(deployment.system, undefined, totalRate(phase));
    addCosts(deployment.system, undefined, [phase]);
  };
  const turns = [
    { contender: CONTENDERS.holdfast, measure: measureInto(plain) },
    { contender: CONTENDERS.holdfastWithBackup, measure: measureInto(archiving) },
  ];
  await takeTurns(context, turns, rounds);
  return plain.length > 0 && archiving.length > 0 ? median(archiving) / median(plain) : undefined;
}

async function inNewProcess<T>(work: (worker: Script<WorkerFunctions>) => Promise<T>): Promise<T> {
  const env = { ...S3_ENV, AWS_SESSION_TOKEN: undefined, AWS_PROFILE: undefined };
  const worker = new Script<WorkerFunctions>(new URL('./backup-worker.ts', import.meta.url), { env });
  return await work(worker).finally(() => worker.stop());
}

/** Returns the restore time relative to downloading an RDB file and calling `load`. */
async function measureRestore(context: Context): Promise<number> {
  const { rounds, keys } = EXTENTS[context.size];
  await using s3 = hasS3() ? await S3Server.start() : undefined;
  if (s3 === undefined) context.missing('a restore from S3', `${S3_MISSING}, so the archive is a directory`);
  const location = s3?.archive('bench') ?? { archive: mkdtempSync(join(context.scratch, 'archive-')) };
  const system = (name: string): System => ({
    name,
    version: holdfastVersion(),
    setup: `a single in-memory store; the archive is ${s3 ? 'in SeaweedFS' : 'a directory'} on the same host`,
    acknowledged: "in one process's memory",
  });
  const add = table(context, {
    id: 'restore',
    title: 'Time for a new process to load all data',
    note: 'A restore loads the latest snapshot and replays the log from there.',
    columns: [cost('total time', 'ms'), cost('download time', 'ms'), cost('downloaded', 'MB')],
  });
  const file = join(context.scratch, 'dump.rdb');
  context.progress('writing the archive');
  const fileBytes = await inNewProcess((worker) => worker.call('fill', location, keys, file));
  const ratios: number[] = [];
  while (ratios.length < rounds) {
    context.progress(`restore ${ratios.length + 1} of ${rounds}`);
    rmSync(file);
    const [downloadMs, loadMs] = await inNewProcess(
      async (worker) =>
        [await worker.call('download', location, file), await worker.call('load', file, keys)] as const,
    );
    const { ms, bytes } = await inNewProcess((worker) => worker.call('restore', location, keys));
    add(system('download and store.load'), undefined, [downloadMs + loadMs, downloadMs, fileBytes / 1e6]);
    add(system('open() with backup'), undefined, [ms, null, bytes / 1e6]);
    ratios.push(ms / (downloadMs + loadMs));
  }
  return median(ratios);
}

/** The rate of writes with and without an archive, and the time of a restore. */
export const backup: Question = {
  id: 'backup',
  title: 'What do continuous backups cost, and how long does a restore take?',
  method:
    `Three processes each keep ${MANY_CALLERS} SETs in flight, in alternating runs with and without the backup option. ` +
    'Next, a single store writes 1,000-byte values (1 GB in a full run) and closes, and a new process restores from its ' +
    'archive. As a baseline, another process downloads an RDB file of the same data from the same storage and loads it.',
  seconds: { full: 330 },
  async run(context) {
    const part = await measureWrites(context);
    const multiple = await context.attempt('the restore', () => measureRestore(context));
    const add = table(context, {
      id: 'aims',
      title: 'Backup overhead',
      note: 'The targets are at most 5% lower write throughput, and a restore that takes at most twice as long as a download and load.',
      columns: [cost('write throughput loss', '%'), cost('restore / download and load')],
    });
    const fewer = part === undefined ? null : 100 * (1 - part);
    add(CONTENDERS.holdfastWithBackup.describe(3), undefined, [fewer, multiple ?? null]);
  },
};
