/** Injects one fault into a deployment under load, and collects what its processes have seen. */
import { randomInt } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { kill } from '../../../test/support/program.ts';
import { until } from '../../../test/support/until.ts';
import { readJournal } from '../../applications/journal.ts';
import { clockMs } from '../../applications/load.ts';
import type { Mark, Point } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { judge, longestPause, type Verdict, writeRates, writtenKeys } from './verdict.ts';

/** The load runs this long before a fault, after the failover, and after the end of the fault. */
const CALM_MS = 250;
const TIMELINE_STEP_MS = 50;

/**
 * What happens to the leader's machine. `cut` is a network partition. `deployment` is a rolling deploy, which
 * affects each machine in turn.
 */
export type Fault = 'kill' | 'stop' | 'cut' | 'deployment';

/** The effects of one fault. Times in `timeline` and `marks` are relative to the start of the fault. */
export interface Outcome extends Verdict {
  readonly pauseMs: number;
  readonly timeline: readonly Point[];
  readonly marks: readonly Mark[];
}

/** The load of all processes around one fault. */
class Episode {
  readonly deployment: Deployment;
  /** There is one journal per process, so each machine has two after a rollout. */
  readonly journals: { readonly machine: string; readonly path: string }[] = [];
  readonly #directory: string;

  constructor(deployment: Deployment) {
    this.deployment = deployment;
    this.#directory = deployment.site.newDirectory();
  }

  startLoad(machine: string): Promise<void> {
    const { names } = this.deployment.site;
    const path = join(this.#directory, `${this.journals.length}.jsonl`);
    this.journals.push({ machine, path });
    const place = { index: names.indexOf(machine), count: names.length };
    return this.deployment.application(machine).call('startProbe', place, path);
  }

  /** Resolves when each of the machines has had a write acknowledged that it sent after this call. */
  async untilWriting(machines: readonly string[]): Promise<void> {
    const sinceMs = clockMs();
    for (const machine of machines) {
      const application = this.deployment.application(machine);
      await until(`machine ${machine} writes again`, () => application.call('hasWrittenSince', sinceMs));
    }
  }

  async stopLoad(): Promise<void> {
    const alive = this.deployment.applications.filter(({ process }) => process.signalCode === null);
    await Promise.all(alive.map((application) => application.call('stopProbe')));
  }

  [Symbol.dispose](): void {
    rmSync(this.#directory, { recursive: true });
  }
}

/** Injects a fault on `machine`. Returns a function that undoes it, unless that takes a restart. */
async function inject(deployment: Deployment, fault: Exclude<Fault, 'deployment'>, machine: string) {
  const processes = deployment.storeProcesses(machine);
  const signalAll = async (signal: NodeJS.Signals) => {
    for (const process of processes) process.kill(signal);
  };
  const { network } = deployment.site;
  switch (fault) {
    case 'kill':
      await Promise.all(processes.map((child) => kill(child)));
      return undefined;
    case 'stop':
      await signalAll('SIGSTOP');
      return () => signalAll('SIGCONT');
    case 'cut':
      if (network === undefined) throw new Error('a network partition requires network namespaces');
      await network.isolate(machine);
      return () => network.heal();
  }
}

/** Replaces the application processes one at a time, stopping each before starting its replacement. */
async function deploy(episode: Episode): Promise<void> {
  const { deployment } = episode;
  for (const machine of deployment.site.names) {
    await deployment.application(machine).call('stopProbe');
    await deployment.application(machine).call('close');
    await deployment.startApplication(machine);
    // A platform sends requests only to a process that reports that it is ready.
    await until(`machine ${machine} is ready`, () => deployment.application(machine).call('isSettled'));
    await episode.startLoad(machine);
    await episode.untilWriting([machine]);
  }
}

/** Runs one fault. Returns its start and end times, and the machines that should have kept working. */
async function disturb(episode: Episode, fault: Fault, leader: string) {
  const { names } = episode.deployment.site;
  const startMs = clockMs();
  if (fault === 'deployment') {
    await deploy(episode);
    return { startMs, endMs: clockMs(), survivors: names };
  }
  const survivors = names.filter((name) => name !== leader);
  const end = await inject(episode.deployment, fault, leader);
  await episode.untilWriting(survivors);
  if (end === undefined) return { startMs, survivors };
  // The old leader has been replaced. Now and after it returns, it might serve stale reads or accept writes.
  await sleep(CALM_MS);
  await end();
  return { startMs, endMs: clockMs(), survivors };
}

/** Runs one fault under load. Returns its effects, and the machine to pass to `Deployment.restore` before the next one. */
export async function runFault(deployment: Deployment, fault: Fault): Promise<Outcome & { machine: string }> {
  const { names } = deployment.site;
  using episode = new Episode(deployment);
  await Promise.all(names.map((name) => episode.startLoad(name)));
  await episode.untilWriting(names);
  // Add jitter so that faults land at every phase of the heartbeat timer. Rollouts don't need it.
  await sleep(CALM_MS + (fault === 'deployment' ? 0 : randomInt(deployment.contender.heartbeatMs)));
  const machine = await deployment.leader();
  const { startMs, endMs, survivors } = await disturb(episode, fault, machine);
  await sleep(CALM_MS);
  await episode.stopLoad();

  const all = episode.journals.map(({ path }) => readJournal(path));
  const ofSurvivors = all.filter((_, at) => survivors.includes(episode.journals[at]?.machine ?? ''));
  const keys = writtenKeys(all);
  const reader = deployment.application(survivors[0] ?? '');
  // After a leader change, etcd 3.4.16 can stall reads for longer than the client's deadline, although writes succeed.
  await deployment.site.until('a survivor serves reads', () =>
    reader.call('countsOf', keys.slice(0, 1)).then(() => true),
  );
  const counts = await reader.call('countsOf', keys);
  const countsByKey = new Map(keys.map((key, at) => [key, counts[at] ?? 0]));
  return {
    ...judge(all, countsByKey),
    // Count survivors only. Writes may fail on the targeted machine, and with holdfast a kill takes down the
    // writing process too.
    failed: judge(ofSurvivors, countsByKey).failed,
    machine,
    pauseMs: longestPause(ofSurvivors, startMs).ms,
    timeline: writeRates(ofSurvivors, startMs, TIMELINE_STEP_MS),
    marks: [
      {
        label: fault === 'cut' ? 'partition' : fault,
        atSeconds: 0,
        ...(endMs !== undefined && { untilSeconds: (endMs - startMs) / 1_000 }),
      },
    ],
  };
}
