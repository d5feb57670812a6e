/** Random process, network, disk and clock faults, while callers record what they see. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, test } from 'vitest';
import { DEPLOYMENT_KINDS, runDeployments } from '../../chaos/deployments.ts';
import { killVoters } from '../../chaos/discovery/kills.ts';
import { ROLLOUTS, restartInTurn } from '../../chaos/discovery/rollouts.ts';
import { runDiscoveryRound } from '../../chaos/discovery/round.ts';
import type { Fault } from '../../chaos/faults.ts';
import { nowMs } from '../../chaos/history.ts';
import { buildPorcupine } from '../../chaos/judge.ts';
import { Machines } from '../../chaos/machines.ts';
import { Round } from '../../chaos/run.ts';
import { PERIOD_MS } from '../../chaos/system.ts';
import { has } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, repetitions } from '../../support/effort.ts';
import { isAlive } from '../../support/processes.ts';
import { redisVersion } from '../../support/redis.ts';

const MAIN = fileURLToPath(new URL('../../chaos/main.ts', import.meta.url));
const seconds = Number(process.env.HOLDFAST_CHAOS_SECONDS ?? 7);
/** Seed 1 runs without directories, and seed 5 with them. */
const seeds = (process.env.HOLDFAST_CHAOS_SEEDS ?? repetitions('5', '1,5')).split(',').map(Number);

beforeAll(() => void buildPorcupine(), 600_000);

// Without namespaces, a round would leave out the network and disk faults.
test.runIf(Machines.areSupported()).each(seeds)(
  'chaos with seed %i is indistinguishable from a single copy of the data',
  { timeout: (seconds + 90) * 1_000 },
  async (seed) => {
    const round = new Round({ seed, seconds });
    const { verdict, violations, undecided } = await round.run();
    expect([...round.problems, ...violations.slice(0, 10)]).toEqual([]);
    expect(undecided).toEqual([]);
    // On a busy machine, a short round can miss a rare kind of call.
    expect(verdict).toBe(round.gaps.length === 0 ? 'passed' : 'undecided');
    expect(round.healMs).toBeLessThan(10_000);
    expect(Math.min(round.replies.write, round.replies.read)).toBeGreaterThan(20);
    expect(round.faults.size).toBeGreaterThan(1);
  },
);

test.runIf(IS_LONG && Machines.areSupported())(
  'shards move during the faults, and all replies stay linearizable',
  {
    timeout: (seconds + 200) * 1_000,
  },
  async () => {
    const round = new Round({ seed: 5, seconds, moves: true });
    const { violations, illegal } = await round.run();
    expect([...round.problems, ...violations.slice(0, 10), ...illegal]).toEqual([]);
    expect(round.moves).toBeGreaterThan(0);
    expect(Math.min(round.replies.write, round.replies.read)).toBeGreaterThan(20);
  },
);

test('workers on one directory stay linearizable', { timeout: (seconds + 90) * 1_000 }, async () => {
  const round = new Round({ seed: 3, seconds, workers: true });
  const { violations, illegal, undecided } = await round.run();
  expect([...round.problems, ...violations.slice(0, 10), ...illegal, ...undecided]).toEqual([]);
  expect(Math.min(round.replies.write, round.replies.read)).toBeGreaterThan(20);
});

test.runIf(IS_LONG)('a round without a fault does not pass', { timeout: 90_000 }, async () => {
  const round: Round = new Round({
    seed: 1,
    seconds: 0,
    async script() {
      while (round.replies.write === 0 || round.replies.read === 0) await sleep(10);
    },
  });
  expect(await round.run()).toMatchObject({ verdict: 'undecided', violations: [], undecided: [] });
  expect(round.gaps).toContain('no fault occurred');
});

/** After a split vote, the sentinels wait for seconds. A cut of a fixed length could end before their next attempt. */
const cutOffUntilFailover: Fault = async ({ system, machines }, name, leastMs) => {
  const before = await system.terms();
  await machines?.isolate(name);
  await sleep(leastMs);
  while ((await system.terms()) === before) await sleep(100);
  await machines?.heal();
};

test.runIf(IS_LONG && Machines.areSupported() && redisVersion() !== undefined)(
  'both checkers reject Redis with Sentinel after its primary is partitioned',
  { timeout: 120_000 },
  async () => {
    const round = new Round({
      seed: 1,
      seconds: 0,
      target: 'sentinel',
      async script(cause) {
        // The primary soon refuses writes, so the cut begins when the callers on its machine begin to write.
        while (round.replies.write < 10 || Math.floor(nowMs() / PERIOD_MS) % 3 !== 1) await sleep(10);
        await cause('cut off', cutOffUntilFailover, 'a', 4_000);
      },
    });
    const { verdict, violations, illegal } = await round.run();
    expect(round.problems).toEqual([]);
    const lost = violations
      .filter((text) => text.includes(': lost write: '))
      .map((text) => text.split(':')[0]);
    expect(lost.length).toBeGreaterThan(0);
    expect(illegal).toEqual(expect.arrayContaining(lost));
    expect(verdict).toBe('failed');
  },
);

test.runIf(IS_LONG)(
  'after Ctrl-C, both checkers reject stale local reads, and everything is cleaned up',
  {
    timeout: 120_000,
  },
  async () => {
    using dir = temporaryDirectory();
    const [report, temporary] = [join(dir.path, 'report'), join(dir.path, 'tmp')];
    mkdirSync(temporary);
    const flags = ['--seed', '1', '--harmless', '--local-reads', '--report', report];
    const child = spawn(process.execPath, [MAIN, ...flags], {
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, TMPDIR: temporary, TSX_DISABLE_CACHE: '1' },
    });
    const group = -(child.pid ?? Number.NaN);
    let output = '';
    let isInterrupted = false;
    child.stdout.on('data', (chunk) => {
      output += chunk;
      // Only a few of a hundred writes are followed by a stale read, so a short history might have none.
      if (isInterrupted || !/,\d{3} writes/.test(output)) return;
      // A terminal sends the signal to all processes of the group.
      isInterrupted = process.kill(group, 'SIGINT');
    });
    expect(await once(child, 'close')).toEqual([1, null]);
    expect(output).toMatch(/porcupine-rs: .* not linearizable\n.*stale read\n.*local get/);
    expect(output).toContain('Verdict: failed, for the calls until the interruption');
    expect(readFileSync(join(report, 'index.html'), 'utf8')).toMatch(/Verdict: failed.*stale read.*<svg/s);
    expect(readdirSync(temporary)).toEqual([]);
    await expect.poll(() => isAlive(group), { timeout: 30_000 }).toBe(false);
  },
);

test.each(repetitions(DEPLOYMENT_KINDS.slice(0, 1), DEPLOYMENT_KINDS))(
  'a rollout fails no call and loses nothing: %j',
  { timeout: 90_000 },
  async (kind) => {
    const { violations, calls } = await runDeployments(kind, 1);
    expect(violations.slice(0, 10)).toEqual([]);
    expect(calls).toBeGreaterThan(100);
  },
);

test.skipIf(!Machines.areSupported() || !has('dnsmasq'))(
  'peers discovered by DNS survive a rollout, and the loss of two voters',
  { timeout: 180_000 },
  async () => {
    const { violations, counts } = await runDiscoveryRound({
      seed: 1,
      async play(cluster) {
        await ROLLOUTS['all together'](cluster);
        await cluster.recover();
        await killVoters(cluster, 2);
        await cluster.recover();
      },
    });
    expect(violations.slice(0, 10)).toEqual([]);
    expect(counts['rollCall events']).toBeGreaterThan(0);
  },
);

test.skipIf(!Machines.areSupported() || !has('dnsmasq'))(
  'named peers keep serving through a rolling update, while DNS has only their old addresses',
  { timeout: 180_000 },
  async () => {
    const { violations } = await runDiscoveryRound({
      seed: 1,
      isNamed: true,
      durable: true,
      async play(cluster) {
        for (const server of cluster.site.nameServers) server.isFrozen = true;
        await restartInTurn(cluster, async () => {
          await cluster.untilWritable();
          // Nobody knows where the last new process is, so that one needs DNS to find the others.
          cluster.refreshNameServers();
        });
      },
    });
    expect(violations.slice(0, 10)).toEqual([]);
  },
);
