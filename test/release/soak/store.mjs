/** Opens the soak test's store. As a program, `store.mjs fill` creates the data, and `store.mjs digest` prints its digest. */
import cluster from 'node:cluster';
import { randomBytes, randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { open, optionsFromEnv } from 'holdfast';

const BATCH = 1_000;

/** The number of keys that make up most of the data, with 1 kB on average. */
export const PROFILES = Number(process.env.PROFILES);

/** Returns about `length` characters that LZ4 cannot compress. */
export const randomValue = (length) => randomBytes(Math.ceil(length * 0.75)).toString('base64');

/** The fill and the requests use the same sizes. If they drifted, the allocator's fragmentation would look like a leak. */
export const randomProfile = () => randomValue(randomInt(500, 1_500));

// The lock moves to a process that sets more store-wide options (rule W7). A longer rollback window has no other effect here.
const priority = cluster.isWorker && existsSync('prefer-workers') ? { rollbackWindowMs: 7 * 86_400_000 } : {};

export const store = await open(
  optionsFromEnv({ ...priority, logger: new console.Console(process.stderr) }),
).catch((error) => {
  console.error('open() failed', error);
  process.exit(1);
});

const action = process.argv[2];
if (action === 'fill')
  for (let first = 0; first < PROFILES; first += BATCH)
    await Promise.all(
      Array.from({ length: BATCH }, (_, i) => store.set(`profile:${first + i}`, randomProfile())),
    );
if (action === 'digest') console.log(await store.digest());
if (action !== undefined) await store.close();
