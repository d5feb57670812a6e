/** Starts the control plane, and runs the selected suites. `main.ts` starts this program in namespaces of its own. */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { messageOf } from '../../../src/base/kinds.ts';
import { checkAdmission } from './cases/admission.ts';
import type { Case } from './cases/case.ts';
import { firstStart } from './cases/first-start.ts';
import { parseCommandLine } from './command-line.ts';
import { startControlPlane } from './control-plane.ts';
import { LOG_DIR, prepareHost } from './host.ts';
import { Installation } from './installation.ts';
import { provisionVolumes } from './kubelet/volumes.ts';
import { Load } from './load.ts';
import type { Suite } from './suites.ts';

// Outside of the namespaces, the setup would hide /run and add a bridge to the real network.
if (process.ppid !== 1 || readFileSync('/proc/1/comm', 'utf8') !== 'tini\n' || process.pid !== 2)
  throw new Error('run this with npm run test:kubernetes');

const { hasAdmission, suites, maxPauseSeconds } = parseCommandLine();
const failed: string[] = [];

/** Runs a step and prints its result. Resolves to whether it has passed. */
async function step(name: string, work: () => Promise<string | undefined>): Promise<boolean> {
  const startMs = performance.now();
  const label = () => `${name} (${Math.round((performance.now() - startMs) / 1_000)} s)`;
  try {
    const summary = await work();
    console.log(`ok    ${label()}${summary === undefined ? '' : `: ${summary}`}`);
    return true;
  } catch (error) {
    console.log(`FAIL  ${label()}: ${messageOf(error)}`);
    failed.push(name);
    return false;
  }
}

async function runCase(installation: Installation, load: Load, testCase: Case): Promise<string> {
  const result = await load.during(async () => {
    await testCase.run(installation, load);
    await installation.settled();
  });
  const { acknowledged, failures, pauseSeconds, permittedLosses } = result;
  const summary = `${acknowledged} writes acknowledged, ${failures} failed, longest pause ${pauseSeconds.toFixed(1)} s`;
  const isOrderly = testCase.maxPauseSeconds === undefined;
  const limit = Math.max(testCase.maxPauseSeconds ?? 0, maxPauseSeconds);
  const failedHooks = installation.nodes.takeFailedHooks();
  const problems = [
    ...result.violations.slice(0, 5),
    ...installation.nodes.takeIncidents(),
    ...(pauseSeconds > limit ? [`writes may pause for at most ${limit} s`] : []),
    ...(isOrderly ? failedHooks : []),
    ...(isOrderly && failures > 0 ? ['no write may fail'] : []),
  ];
  if (problems.length > 0) throw new Error([summary, ...problems].join('\n      '));
  return permittedLosses === 0 ? summary : `${summary}, ${permittedLosses} lost with the killed majority`;
}

/** The cases of a suite share one installation, so the suite ends if a failed case leaves it broken. */
async function runSuite(suite: Suite): Promise<void> {
  const installation = await Installation.create(suite);
  const load = new Load(installation);
  let isHealthy = await step(`${suite.name}:firstStart`, () => firstStart(installation));
  for (const [name, testCase] of Object.entries(suite.cases)) {
    const hasPassed = await step(`${suite.name}:${name}`, async () => {
      if (!isHealthy) throw new Error('not run, because an earlier case has left the pods unhealthy');
      return runCase(installation, load, testCase);
    });
    if (hasPassed || !isHealthy) continue;
    console.log(await installation.kubectl('get pods -o wide'));
    isHealthy = await installation.settled().then(
      () => true,
      () => false,
    );
  }
  await installation.stop();
}

/** Most cases only wait, but too many pods at once would starve each other, and distort the pauses. */
async function runSuites(): Promise<void> {
  const queue = suites.values();
  const runQueue = async () => {
    for (const suite of queue) await runSuite(suite);
  };
  await Promise.all(Array.from({ length: availableParallelism() + 1 }, runQueue));
}

await prepareHost();
if (await step('control plane', startControlPlane)) {
  provisionVolumes();
  await Promise.all([hasAdmission && step('admission', checkAdmission), runSuites()]);
}
console.log(failed.length === 0 ? 'All passed.' : `Failed: ${failed.join(' ')}\nThe logs are in ${LOG_DIR}`);
process.exit(failed.length === 0 ? 0 : 1);
