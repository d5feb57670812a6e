/** The question about clusters of 3, 5 and 7 machines. */
import type { Question } from '../../harness/question.ts';
import type { Size } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import type { ContenderName } from '../../systems/index.ts';
import { residentMb } from '../../systems/usage.ts';
import { available, takeTurns } from './contenders.ts';
import { bars, cost, latency, table } from './figures.ts';
import { cpuPerRequestMs, slowestMs, Workload } from './workload.ts';

const CLUSTER_SIZES = [3, 5, 7];
/**
 * The total arrival rate. It is the same for every cluster size, because all processes share one computer.
 */
const TOTAL_PER_SECOND = 420;

/** The parameters for one run size. `seconds` is the duration of each sample. */
interface Extent {
  readonly contenders: readonly ContenderName[];
  readonly warmUpSeconds: number;
  readonly seconds: number;
  readonly samples: number;
}

const PAIR: readonly ContenderName[] = ['holdfast', 'redisWithWait'];
const ALL: readonly ContenderName[] = [...PAIR, 'holdfastOnDisk', 'etcd'];

const EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { contenders: ALL, warmUpSeconds: 0.1, seconds: 0.1, samples: 1 },
  quick: { contenders: PAIR, warmUpSeconds: 0.3, seconds: 0.3, samples: 1 },
  default: { contenders: PAIR, warmUpSeconds: 0.6, seconds: 0.4, samples: 2 },
  full: { contenders: ALL, warmUpSeconds: 3, seconds: 0.7, samples: 3 },
};

/** Latency and cost against the number of machines. */
export const peers: Question = {
  id: 'peers',
  title: 'What do five or seven peers cost, compared with three?',
  method:
    `Each machine runs one application process. First, the processes share ${TOTAL_PER_SECOND} requests/s; each request ` +
    'makes three reads, and one in ten also writes. Then one process on a follower makes sequential writes, which wait for ' +
    'a majority in every system. The machines are simulated by processes on one host, so larger clusters also have more CPU ' +
    'contention.',
  seconds: { default: 29, full: 165 },
  async run(context) {
    const { contenders, warmUpSeconds, seconds, samples } = EXTENTS[context.size];
    const quantity = latency('median latency');
    const addRequest = bars(context, {
      id: 'request',
      title: 'Typical request latency in the slowest process',
      quantity,
    });
    const addWrite = bars(context, {
      id: 'write',
      title: 'Sequential write latency on a follower',
      quantity,
    });
    const addCosts = table(context, {
      id: 'costs',
      title: 'Total CPU time and memory',
      columns: [
        cost('CPU time per request', 'ms'),
        cost('CPU time per write', 'ms'),
        cost('resident memory', 'MB'),
      ],
    });
    const measure = async (deployment: Deployment): Promise<void> => {
      const { system, site } = deployment;
      const group = `${site.names.length} machines`;
      const reading = await Workload.start(deployment, 'mostlyReads');
      const memoryMb = residentMb(deployment.pids);
      await reading.run({ inFlight: 1, seconds: warmUpSeconds });
      const requests = await reading.repeat(samples, {
        perSecond: TOTAL_PER_SECOND / site.names.length,
        seconds,
      });
      const { follower } = await deployment.places();
      const writing = await Workload.start(deployment, 'sets');
      await writing.run({ inFlight: 1, seconds: warmUpSeconds }, follower);
      const writes = await writing.repeat(samples, { inFlight: 1, seconds }, follower);
      await writing.check();
      addRequest(system, group, ...requests.map((phase) => slowestMs([phase], 0.5)));
      addWrite(system, group, ...writes.map((phase) => slowestMs([phase], 0.5)));
      addCosts(system, group, [cpuPerRequestMs(requests), cpuPerRequestMs(writes), memoryMb]);
    };
    const systems = available(context, contenders);
    const turns = CLUSTER_SIZES.flatMap((machines) =>
      systems.map((contender) => ({
        contender,
        needs: { machines },
        label: `${machines} machines`,
        measure,
      })),
    );
    await takeTurns(context, turns);
  },
};
