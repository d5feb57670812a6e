/** `npm run test:differential -- --seconds N --seed S --families a,b`: the comparison with Redis, for as long as wanted. */
import { parseArgs } from 'node:util';
import { redisVersion, SERVERS, startRedis } from '../support/redis.ts';
import { MEANT } from './compare.ts';
import type { Family } from './families/family.ts';
import { ALL_FAMILIES } from './families/index.ts';
import { ONE_DATABASE } from './pair.ts';
import { compareWithRedis } from './run.ts';
import { NOT_SENT } from './servers.ts';

const REQUESTS_PER_SEED = 20_000;
const USAGE = `usage: npm run test:differential -- [--seconds N] [--seed S] [--families A,B] [--server NAME] [--meant]
servers: ${SERVERS.join(', ')}
families: ${ALL_FAMILIES.map(({ name }) => name).join(', ')}
--meant lists the differences that are meant`;

function refuse(text: string): never {
  console.error(text);
  process.exit(2);
}

function chosen(names: string | undefined): readonly Family[] {
  if (names === undefined) return ALL_FAMILIES;
  return names.split(',').map((name) => ALL_FAMILIES.find((one) => one.name === name) ?? refuse(USAGE));
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string' },
    seed: { type: 'string' },
    families: { type: 'string' },
    server: { type: 'string', default: 'redis-server' },
    meant: { type: 'boolean' },
  },
});
if (values.meant) {
  for (const { servers = ['all'], reason } of [...MEANT, ...NOT_SENT])
    console.log(`${servers.join(', ')}: ${reason}`);
  process.exit(0);
}
const seconds = Number(values.seconds ?? 30);
const firstSeed = Number(values.seed ?? process.pid);
if (!(seconds > 0) || !Number.isSafeInteger(firstSeed)) refuse(USAGE);
const families = chosen(values.families);
const { server } = values;
if (redisVersion(server) === undefined) refuse(`${server} is not installed: see CONTRIBUTING.md`);

await using redis = await startRedis(ONE_DATABASE, undefined, server);
const end = process.uptime() + seconds;
let requests = 0;
const meant = new Map<string, number>();
for (let seed = firstSeed; process.uptime() < end; seed++) {
  const outcome = await compareWithRedis(redis, seed, REQUESTS_PER_SEED, families);
  requests += outcome.requests;
  for (const [reason, times] of outcome.meant) meant.set(reason, (meant.get(reason) ?? 0) + times);
  if (outcome.difference === undefined) continue;
  const only = values.families === undefined ? '' : ` --families ${values.families}`;
  console.error(`seed ${seed}, ${outcome.difference}`);
  console.error(`again: npm run test:differential -- --seconds 1 --server ${server} --seed ${seed}${only}`);
  process.exitCode = 1;
  break;
}
console.log(`${requests} requests from seed ${firstSeed} on, ${server} ${redisVersion(server)}`);
for (const [reason, times] of meant) console.log(`${times} times: ${reason}`);
