/** Runs the tests of all libraries on all deployments, or with `--mode short` on a cluster only. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.js';
import { CACHES } from './cases/caches.js';
import { CLIENTS } from './cases/clients.js';
import { LIMITS } from './cases/limits.js';
import { MESSAGES } from './cases/messages.js';
import { QUEUES } from './cases/queues.js';
import { DEPLOYMENTS, instanceOf, type Running } from './deployments.js';
import { updatePage } from './page.js';

const IS_SHORT = process.env.MODE === 'short';
const LIBRARIES = [...CLIENTS, ...QUEUES, ...LIMITS, ...CACHES, ...MESSAGES];
const PAGE = new URL('../../docs/guides/redis-clients.md', import.meta.url);

const tests = LIBRARIES.flatMap(({ name, takesIoredis, isMissing, cases }) =>
  (takesIoredis ? [5, 6] : [6]).flatMap((ioredis) => {
    const subject = takesIoredis ? `${name} (ioredis ${ioredis})` : name;
    return Object.entries(cases).map(([what, run]) => ({
      title: `${subject}: ${what}`,
      ioredis,
      isMissing,
      run,
    }));
  }),
);
let passed = 0;

for (const deployment of DEPLOYMENTS.filter(({ isShort }) => isShort || !IS_SHORT)) {
  describe.skipIf(deployment.isMissing)(deployment.name, () => {
    let running: Running;
    beforeAll(async () => {
      const dir = temporaryDirectory();
      running = await deployment.start(dir.path);
      return dir.remove;
    });
    afterAll(() => running.close());

    for (const [index, { title, ioredis, isMissing, run }] of tests.entries()) {
      test.skipIf(isMissing)(title, async () => {
        let number = index;
        while (running.acceptsTag?.(`{t${number}}`) === false) number += tests.length;
        await run(instanceOf(running.a, ioredis), instanceOf(running.b, ioredis), `{t${number}}`);
        passed++;
      });
    }
  });
}

test('docs/guides/redis-clients.md lists the tested versions', () => {
  const page = updatePage(
    readFileSync(PAGE, 'utf8'),
    LIBRARIES,
    DEPLOYMENTS.map(({ name }) => name),
  );
  if (passed === tests.length * DEPLOYMENTS.length) writeFileSync(PAGE, page);
  expect(readFileSync(PAGE, 'utf8'), 'npm run test:libraries writes the page if all tests pass').toBe(page);
});
