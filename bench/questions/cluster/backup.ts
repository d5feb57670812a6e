/** Benchmarks the `backup` option: what uploads cost. */
import { readdirSync } from 'node:fs';
import { until } from '../../../test/support/until.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { Size } from '../../harness/result.ts';
import { median } from '../../harness/statistics.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { CONTENDERS } from '../../systems/index.ts';
import { takeTurns } from './contenders.ts';
import { bars, cost, rate, table } from './figures.ts';
import { DURATIONS, MANY_CALLERS, writeCosts } from './measure-writes.ts';
import { totalRate, Workload } from './workload.ts';

/** The parameters for one run size. Each write sample is long enough to span several uploads. */
interface Extent {
  /** How often each system runs. */
  readonly rounds: number;
  readonly writeSeconds: number;
}

const EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { rounds: 1, writeSeconds: 0.1 },
  quick: { rounds: 1, writeSeconds: 5 },
  default: { rounds: 2, writeSeconds: 10 },
  full: { rounds: 3, writeSeconds: 20 },
};

/** Verifies that uploads work. If they failed, backups would appear to cost nothing. */
async function checkUploads({ servers, site }: Deployment): Promise<void> {
  const connection = servers.connection(site.names[0] ?? '');
  const to = connection.kind === 'holdfast' ? (connection.options.backup || undefined)?.archive : undefined;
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

/** The rate of writes with and without an archive. */
export const backup: Question = {
  id: 'backup',
  title: 'What do continuous backups cost?',
  method: `Three processes each keep ${MANY_CALLERS} SETs in flight, in alternating runs with and without the backup option.`,
  seconds: { full: 165 },
  async run(context) {
    const part = await measureWrites(context);
    const add = table(context, {
      id: 'aims',
      title: 'Backup overhead',
      note: 'The target is at most 5% lower write throughput.',
      columns: [cost('write throughput loss', '%')],
    });
    const fewer = part === undefined ? null : 100 * (1 - part);
    add(CONTENDERS.holdfastWithBackup.describe(3), undefined, [fewer]);
  },
};
