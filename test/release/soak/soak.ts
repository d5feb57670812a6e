/** The rounds of the soak test, and its checks. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KeyspaceMetrics, StoreStatus } from 'holdfast';
import { shardDirectory } from '../../../src/disk/identity.ts';
import { listSnapshots } from '../../../src/disk/snapshot-files.ts';
import type { S3Server } from '../../support/s3.ts';
import { type Deployment, eventually } from './deployment.ts';
import { Traffic } from './traffic.ts';
import { growthBetween, measure, mediansOf, type Usage } from './usage.ts';

const SAMPLE_MS = 10_000;
const SNAPSHOTS_MIN = 3;

/**
 * Each third of the run has three rounds, which start with these. In the first third, each hits the active process. The
 * resident process then stays active, so that it ages in that role and the other two thirds are comparable.
 */
const DISRUPTIONS: Record<string, (deployment: Deployment) => Promise<void>> = {
  'kill one worker': (deployment) => {
    const [pids, active] = [deployment.workerPids(), deployment.activePid];
    return deployment.kill(pids.includes(active) ? [active] : pids.slice(0, 1));
  },
  deploy: (deployment) => deployment.deploy(),
  'kill all workers': (deployment) => {
    deployment.stopPreferringWorkers();
    return deployment.kill(deployment.workerPids());
  },
};

export function report(line: string, figures: object = {}): void {
  const details = Object.entries(figures).map(([name, value]) => ` ${name}=${value}`);
  console.log(`${(process.uptime() / 60).toFixed(1).padStart(5)} min  ${line}${details.join('')}`);
}

export class Soak {
  readonly #deployment: Deployment;
  readonly #s3: S3Server;
  /** The run continues after these, so that one problem does not waste an hour. */
  readonly #problems: string[] = [];
  /** The snapshot files seen so far. The first one may be older than the traffic. */
  readonly #snapshots = new Set<string>();

  constructor(deployment: Deployment, s3: S3Server) {
    this.#deployment = deployment;
    this.#s3 = s3;
  }

  /** Returns the problems that it has found. */
  async run(durationMs: number): Promise<string[]> {
    await this.#checkJobs(await this.#runTraffic(durationMs));
    const { crashes } = this.#deployment;
    if (crashes !== 0) this.#fail(`unexpected worker exits: ${crashes}`);
    await this.#checkDigests();
    return this.#problems;
  }

  #fail(...problems: string[]): void {
    for (const problem of problems) report(`PROBLEM: ${problem}`);
    this.#problems.push(...problems);
  }

  /** Returns the ids of the acknowledged jobs. */
  async #runTraffic(durationMs: number): Promise<number[]> {
    using traffic = new Traffic(this.#deployment.ports);
    const runThird = async () => {
      const samples: Usage[] = [];
      for (const name of Object.keys(DISRUPTIONS))
        samples.push(...(await this.#runRound(name, traffic, durationMs / 9)));
      report('medians of this third:', mediansOf(samples));
      return mediansOf(samples);
    };
    await sleep(SAMPLE_MS);
    await eventually(
      'a worker is active',
      async () => this.#deployment.activePid !== this.#deployment.residentPid,
    );
    await runThird();
    this.#fail(...growthBetween(await runThird(), await runThird()));
    const snapshots = this.#snapshots.size - 1;
    report(`${snapshots} snapshots were written`);
    if (snapshots < SNAPSHOTS_MIN) this.#fail('the run was too short for three snapshots');
    return traffic.acknowledged;
  }

  async #runRound(name: string, traffic: Traffic, durationMs: number): Promise<Usage[]> {
    const deployment = this.#deployment;
    const startMs = performance.now();
    const active = deployment.activePid === deployment.residentPid ? 'resident' : 'worker';
    await DISRUPTIONS[name]?.(deployment);
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    const pids = deployment.workerPids();
    report(`${name}:`, { active, seconds, ...(await this.#checkRequests(traffic, name !== 'deploy')) });
    const samples: Usage[] = [];
    do {
      samples.push(await measure(deployment, this.#s3));
      for (const { path } of listSnapshots(shardDirectory(deployment.dir, 0))) this.#snapshots.add(path);
      await sleep(SAMPLE_MS);
    } while (performance.now() - startMs < durationMs);
    assert.deepEqual(deployment.workerPids(), pids, 'a worker has crashed');
    report('  afterwards:', { ...(await this.#checkRequests(traffic, false)), ...mediansOf(samples) });
    return samples;
  }

  /** The connections of a killed worker are reset or hang, but a worker that replies must never report an error. */
  async #checkRequests(traffic: Traffic, wasKilled: boolean): Promise<object> {
    const { errors, slowestMs } = await traffic.takeResults();
    for (const error of new Set(errors))
      if (!(wasKilled && error.startsWith('no reply from a worker')))
        this.#fail(`a request failed: ${error}`);
    return { failed: errors.length, slowestMs };
  }

  async #checkJobs(acknowledged: readonly number[]): Promise<void> {
    await eventually('all jobs have completed', async () => (await this.#deployment.ask('unfinished')) === 0);
    for (const reason of new Set(await this.#deployment.ask<string[]>('failures')))
      this.#fail(`a job failed: ${reason}`);
    const bitmap = await this.#deployment.ask<number[]>('done');
    const lost = acknowledged.filter((id) => ((bitmap[id >> 3] ?? 0) & (0x80 >> (id % 8))) === 0);
    report('jobs:', { acknowledged: acknowledged.length, lost: lost.length });
    if (acknowledged.length === 0) this.#fail('no job was acknowledged');
    if (lost.length > 0) this.#fail(`acknowledged jobs never ran, such as ${lost[0]}`);
  }

  async #checkDigests(): Promise<void> {
    const deployment = this.#deployment;
    const pids = [deployment.residentPid, ...deployment.workerPids()];
    const askAll = (question: string) =>
      Promise.all(pids.map((pid) => deployment.ask<string>(question, pid)));
    await askAll('stopJobs');
    const keyspace = () => deployment.ask<KeyspaceMetrics>('keyspace');
    await eventually('all sessions have expired', async () => (await keyspace()).expires === 0);
    const lastWriteMs = performance.now();
    const { keys, memoryBytes } = await keyspace();
    report('data:', { keys, memoryBytes });
    await eventually('the archive has every write', async () => {
      const { backup } = await deployment.ask<StoreStatus>('status');
      return (backup?.lagMs ?? Infinity) < performance.now() - lastWriteMs;
    });
    const digests = await askAll('digest');
    await deployment.destroy();
    digests.push(/^[0-9a-f]{32}$/m.exec(await deployment.runStore('digest'))?.[0] ?? 'none');
    report(`digests of five processes and a restore: ${[...new Set(digests)].join(', ')}`);
    if (new Set(digests).size > 1) this.#fail(`the digests differ: ${digests.join(', ')}`);
  }
}
