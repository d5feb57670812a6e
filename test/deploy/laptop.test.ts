/** The commands of `docs/operations/deployment.md` for the laptop, in their order. */
import { open } from 'holdfast';
import { test } from 'vitest';
import { redisVersion } from '../support/redis.js';
import { whileCounting } from './guide.js';
import { Laptop } from './laptop.js';

test.skipIf(redisVersion() === undefined)(
  'three peers are started and upgraded',
  { timeout: 240_000 },
  async () => {
    await using laptop = new Laptop();
    for (const port of [7601, 7602, 7603, 9601, 9602, 9603]) await laptop.movePort(port);
    const ports = await Promise.all([6381, 6382, 6383].map((port) => laptop.movePort(port)));
    await laptop.follow('Three terminals on a laptop');
    await using client = await open({ connect: ports.map((port) => `127.0.0.1:${port}`) });
    await whileCounting(
      () => client.incr('visits'),
      () => laptop.follow('Rolling upgrade'),
    );
  },
);
