/**
 * Runs an example as a cluster, kills the leader under load, and checks the result.
 * Each scenario exports `check` and `createUser`, which returns a simulated user with an `act` method.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, eventually } from './cluster.js';

const EXAMPLES = ['shop', 'push', 'leaderboard'];
const USERS = ['ann', 'bob', 'eve'];
const ACTIONS_PER_PHASE = 10;
const PAUSE_MS = 20;

const example = process.argv[2];
if (!EXAMPLES.includes(example)) {
  console.error(`usage: npm run demo -- ${EXAMPLES.join('|')}`);
  process.exit(2);
}
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const { createUser, check } = await import(`./${example}.js`);
const cluster = new Cluster(join(import.meta.dirname, '..', `${example}.js`));
await cluster.start();
console.log(`${example}.js runs at ${cluster.urls.join(', ')}`);

const users = await Promise.all(USERS.map((name) => createUser(cluster, name)));
let isRunning = true;
let actions = 0;
let longestMs = 0;
const loops = users.map(async (user) => {
  for (let round = 0; isRunning; round++) {
    const start = performance.now();
    await user.act(round);
    longestMs = Math.max(longestMs, performance.now() - start);
    actions++;
    await sleep(PAUSE_MS);
  }
});

async function phase(description) {
  const goal = actions + ACTIONS_PER_PHASE;
  await eventually(() => assert(actions >= goal, 'the users make no progress'));
  console.log(`${description}: ${actions} actions so far, longest wait ${Math.round(longestMs)} ms`);
  longestMs = 0;
}

await phase('three processes');
const leader = await cluster.killLeader();
await phase(`killed the leader ${leader} with SIGKILL`);
await cluster.start();
await phase(`restarted ${leader}`);
isRunning = false;
await Promise.all(loops);

console.log(`ok: ${await check(cluster, users)}`);
assert.deepEqual(await cluster.stop(), [0, 0, 0]);
