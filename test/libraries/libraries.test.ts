/** Runs the tests of all libraries on a cluster, and in `npm run test:long` on all deployments. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { IS_LONG, repetitions } from '../support/effort.ts';
import { CACHES } from './cases/caches.ts';
import { CLIENTS } from './cases/clients.ts';
import { LIMITS } from './cases/limits.ts';
import { MESSAGES } from './cases/messages.ts';
import { QUEUES } from './cases/queues.ts';
import { DEPLOYMENTS, instanceOf, type Running } from './deployments.ts';
import { updatePage } from './page.ts';

const LIBRARIES = [...CLIENTS, ...QUEUES, ...LIMITS, ...CACHES, ...MESSAGES];
const PAGE = new URL('../../docs/guides/redis-clients.md', import.meta.url);

const tests = LIBRARIES.flatMap(({ name, takesIoredis, isMissing, cases }) =>
  (takesIoredis ? repetitions([6], [5, 6]) : [6]).flatMap((ioredis) => {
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

for (const deployment of DEPLOYMENTS.filter(({ isShort }) => isShort || IS_LONG)) {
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
  expect(
    readFileSync(PAGE, 'utf8'),
    'with HOLDFAST_TEST_LONG=1, this file writes the page if all tests pass',
  ).toBe(page);
});
