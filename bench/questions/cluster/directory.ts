/** Benchmarks `dir` in both `fsync` modes, against rivals that sync as often. */
import type { Question } from '../../harness/question.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { anonymousMb } from '../../systems/usage.ts';
import { measureEach } from './contenders.ts';
import { bars, cost, rate } from './figures.ts';
import { DURATIONS, warmSamples, warmUpEntries, writeCosts } from './measure-writes.ts';
import { totalRate, Workload } from './workload.ts';

const CALLERS = 16;
const THROUGHPUT = { id: 'total', title: 'Total throughput', quantity: rate('writes'), summarize: true };

const oneProcess: Question = {
  id: 'dir-single',
  title: 'How fast does one caller write in a single process with dir?',
  method:
    'One caller writes 100-byte values to 1,000 keys, awaiting each reply. None of the systems is replicated.',
  seconds: { full: 36 },
  run(context) {
    const { seconds, samples } = DURATIONS[context.size];
    const [addRate, addCosts] = [bars(context, THROUGHPUT), writeCosts(context)];
    const measure = async (deployment: Deployment): Promise<void> => {
      const workload = await Workload.start(deployment, 'sets');
      await warmUpEntries(context, workload);
      const phases = await workload.repeat(samples, { inFlight: 1, seconds });
      await workload.check();
      addRate(deployment.system, undefined, ...phases.map(totalRate));
      addCosts(deployment.system, undefined, phases);
    };
    const everysec = ['singleHoldfastEverysec', 'singleRedisEverysec', 'sqliteNormal'] as const;
    const always = ['singleHoldfastOnDisk', 'singleRedisOnDisk', 'sqliteFull'] as const;
    return measureEach(context, [...everysec, ...always], { needs: { machines: 1 }, measure });
  },
};

const threeProcesses: Question = {
  id: 'dir-sets',
  title: 'How fast do three peers with dir write?',
  method:
    `Three processes each keep ${CALLERS} SETs in flight, writing 100-byte values to 1,000 keys. Redis does not wait for a ` +
    'replica. Memory is the mean per machine, including its application process and servers.',
  seconds: { full: 38 },
  run(context) {
    const [addRate, addCosts] = [bars(context, THROUGHPUT), writeCosts(context)];
    const addMemory = bars(context, {
      id: 'memory',
      title: 'Memory per machine after the workload',
      quantity: cost('anonymous memory', 'MB'),
      summarize: true,
    });
    const measure = async (deployment: Deployment): Promise<void> => {
      const { system, site, pids } = deployment;
      const workload = await Workload.start(deployment, 'sets');
      const phases = await warmSamples(context, (seconds) => workload.run({ inFlight: CALLERS, seconds }));
      await workload.check();
      addRate(system, undefined, ...phases.map(totalRate));
      addMemory(system, undefined, (anonymousMb(pids) ?? Number.NaN) / site.names.length);
      addCosts(system, undefined, phases);
    };
    const names = ['holdfastEverysec', 'redisEverysec', 'holdfastOnDisk', 'redisOnDiskWithoutWait'] as const;
    return measureEach(context, names, { measure });
  },
};

/** The name `dir` selects both questions. */
export const directoryQuestions: readonly Question[] = [oneProcess, threeProcesses];
