/** Benchmarks how follower reads slow down writes, even on different keys. */
import type { Question } from '../../harness/question.ts';
import type { Deployment } from '../../systems/deployment.ts';
import type { ContenderName } from '../../systems/index.ts';
import { available, type Turn, takeTurns } from './contenders.ts';
import { bars, latency, rate } from './figures.ts';
import { MANY_CALLERS, warmSamples, writeCosts } from './measure-writes.ts';
import { type Phase, slowestMs, totalRate, Workload } from './workload.ts';

/** Enough reads for a follower to keep its read lease, but few enough to leave the CPU to the writes. */
const READS_PER_SECOND = 500;

/** The latency and throughput of writes while the followers hold read leases. */
export const writesBesideReaders: Question = {
  id: 'write-readers',
  title: 'How fast are writes while followers serve reads?',
  method:
    `Each follower makes ${READS_PER_SECOND} reads per second, on keys that are not being written. Both followers therefore ` +
    `hold read leases, and every write waits for both. Meanwhile, either every process keeps ${MANY_CALLERS} SETs in ` +
    'flight, or the leader alone writes sequentially. Redis gets the same reads, and uses WAIT 1 for the sequential writes. ' +
    'The costs include the reads.',
  seconds: { default: 25, full: 40 },
  async run(context) {
    const addTotal = bars(context, {
      id: 'total',
      title: 'Total write throughput',
      quantity: rate('writes'),
    });
    const addLatency = bars(context, {
      id: 'latency',
      title: 'Median sequential write latency',
      quantity: latency('median latency'),
    });
    const addCosts = writeCosts(context);
    const measure = async (deployment: Deployment, callerCounts: readonly number[]): Promise<void> => {
      const { system, site } = deployment;
      const leader = await deployment.leader();
      const followers = site.names.filter((name) => name !== leader);
      const reading = await Workload.start(deployment, 'gets');
      const writing = await Workload.start(deployment, 'sets');
      for (const inFlight of callerCounts) {
        const isSingle = inFlight === 1;
        const phases = await warmSamples(context, async (seconds): Promise<Phase> => {
          const [phase] = await Promise.all([
            writing.run({ inFlight, seconds }, isSingle ? leader : undefined),
            reading.runInBackground({ perSecond: READS_PER_SECOND, seconds }, followers),
          ]);
          return phase;
        });
        await writing.check();
        if (isSingle) addLatency(system, undefined, ...phases.map((phase) => slowestMs([phase], 0.5)));
        else addTotal(system, undefined, ...phases.map(totalRate));
        addCosts(system, isSingle ? 'one caller' : `${inFlight} callers per process`, phases);
      }
    };
    const turnsOf = (name: ContenderName, ...callerCounts: number[]): Turn[] =>
      available(context, [name]).map((contender) => ({
        contender,
        measure: (deployment) => measure(deployment, callerCounts),
      }));
    await takeTurns(context, [
      ...turnsOf('holdfast', MANY_CALLERS, 1),
      ...turnsOf('redis', MANY_CALLERS),
      ...turnsOf('redisWithWait', 1),
    ]);
  },
};
