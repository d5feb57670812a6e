/**
 * The corpus has its recorded results on this platform. `HOLDFAST_WRITE_DIGESTS=1` records them again, for new requests.
 * The result of an existing one may change only together with the version of the cluster (rule V2).
 */
import { writeFileSync } from 'node:fs';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { checkDigests, RECORD, resultsOf } from '../short/digests.mjs';

if (process.env.HOLDFAST_WRITE_DIGESTS !== undefined) {
  await using store = await open();
  const lines: string[] = [];
  for await (const { line } of resultsOf(store)) lines.push(line);
  writeFileSync(RECORD, `${JSON.stringify(lines, null, 2)}\n`);
}

test('a store in memory has the recorded results, also for a second time', { timeout: 60_000 }, async () => {
  await using store = await open();
  expect(await checkDigests(store)).toBeGreaterThan(100);
  await checkDigests(store);
});

test('a store with a log and several shards has the recorded results', { timeout: 60_000 }, async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, shards: 2 });
  expect(await checkDigests(store)).toBeGreaterThan(100);
});

test('call() returns each kind of aggregate in the same shape with and without a log', async () => {
  using dir = temporaryDirectory();
  await using direct = await open();
  await using logged = await open({ dir: dir.path });
  const requests = [
    ['ZADD', 'z', 1, 'a', 2, 'b', 3, 'c'],
    ['ZPOPMAX', 'z', 2],
    ['ZPOPMIN', 'z'],
    ['SADD', 's', 'a'],
    ['SPOP', 's', 1],
    ['XADD', 'x', '1-1', 'field', 'value'],
    ['XGROUP', 'CREATE', 'x', 'group', 0],
    ['XREADGROUP', 'GROUP', 'group', 'consumer', 'STREAMS', 'x', '>'],
    ['EVAL', 'return { map = { a = 1 } }', 0],
  ] as const;
  for (const [name, ...args] of requests)
    expect(await logged.call(name, ...args), name).toEqual(await direct.call(name, ...args));
});

test('the error names the first request that differs', async () => {
  await using store = await open({ limits: { setMaxIntsetEntries: 1 } });
  await expect(checkDigests(store)).rejects.toThrow('The request "SADD @integers 1 -32769');
});
