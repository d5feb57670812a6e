/** One Redis server without replicas or Sentinels, on the first machine. */
import { RedisServer } from '../../test/support/rivals/redis-server.ts';
import type { Persistence } from '../harness/result.ts';
import { type Contender, type Servers, STORED } from './contender.ts';
import { describeSettings, missingProgram, serverOf, settingsFor } from './redis-server.ts';
import type { Site } from './site.ts';

async function start(site: Site, persistence: Persistence): Promise<Servers> {
  const [machine = ''] = site.names;
  const address = await site.newAddress(machine);
  const debug = site.needs.slowCommands ? ['enable-debug-command local'] : [];
  const setup = { path: serverOf('Redis')?.path, settings: [...settingsFor(persistence), ...debug] };
  const server = new RedisServer(site, machine, address, setup);
  await server.untilReply(/PONG/, 'ping');
  return {
    connection: () => ({ kind: 'server', address }),
    address: () => address,
    processes: (name) => (name === machine ? [server.process] : []),
    primary: async () => machine,
    restore: async () => server.restart(),
  };
}

/** Returns a single Redis server, which its clients reach over TCP. */
export const singleRedis = (persistence: Persistence): Contender => ({
  isEmbedded: false,
  hasDataTypes: true,
  heartbeatMs: Number.POSITIVE_INFINITY,
  describe: () => ({
    name: `Redis, one server, ${STORED[persistence]}`,
    version: serverOf('Redis')?.version ?? '',
    setup: `${describeSettings(persistence)}; ioredis over TCP`,
    acknowledged: `${STORED[persistence]} on one machine`,
    persistence,
  }),
  unavailable: () => missingProgram('Redis'),
  start: (site) => start(site, persistence),
});
