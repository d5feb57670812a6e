/** An API that returns a cursor gets it back in any process. Peers within one test process would share their seeds. */
import { expect, test, vi } from 'vitest';
import type { PeerProcess } from '../../support/processes.ts';
import { Workers, writeUntilSnapshot } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

const NAMES = Array.from({ length: 1_000 }, (_, n) => `name:${n}`);
const pairs = (pair: (name: string) => string[]) => NAMES.flatMap(pair);

/** Each way to build a large collection. A key starts with the letter of its scan command. */
const WRITES = [
  ['SADD', 'S', ...NAMES],
  ['HSET', 'H', ...pairs((name) => [name, 'value'])],
  ['ZADD', 'Z', ...pairs((name) => ['1', name])],
  ['COPY', 'H', 'H:expiring'],
  ['HEXPIRE', 'H:expiring', '1000', 'FIELDS', '500', ...NAMES.slice(500)],
  ['SUNIONSTORE', 'S:union', 'S'],
  ['ZUNIONSTORE', 'Z:union', '1', 'S'],
  ['EVAL', "redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))", '2', 'Z', 'Z:restored'],
];
const KEYS = ['S', 'H', 'Z', 'H:expiring', 'S:union', 'Z:union', 'Z:restored'];

/** A scan that is in progress. */
class Scan {
  readonly found: string[] = [];
  readonly #key: string;
  #cursor: string | undefined;

  constructor(key: string) {
    this.#key = key;
  }

  get isComplete(): boolean {
    return this.#cursor === '0';
  }

  async page(worker: PeerProcess): Promise<void> {
    const request = [`${this.#key[0]}SCAN`, this.#key, this.#cursor ?? '0', 'COUNT', 50];
    const [cursor, page] = await worker.ask<[string, string[]]>('call', ...request);
    this.#cursor = cursor;
    this.found.push(...page.filter((element) => element.startsWith('name:')));
  }
}

test('the processes of a store continue each other’s scans, also after a deploy', async () => {
  await using workers = new Workers({ snapshotLogBytes: '64kb' });
  const old = await workers.startTogether(2);
  const [writer] = old as [PeerProcess];
  for (const request of WRITES) await writer.ask('call', ...request);
  const scans = KEYS.map((key) => new Scan(key));
  for (const worker of [...old, ...old]) for (const scan of scans) await scan.page(worker);

  // The new processes build their collections from a snapshot.
  await writeUntilSnapshot(await workers.withLock());
  for (const worker of old) await workers.end(worker, 'kill');
  const fresh = await workers.startTogether(2);

  for (const scan of scans)
    for (let turn = 0; !scan.isComplete; turn++) await scan.page(fresh[turn % 2] as PeerProcess);
  expect(scans.map(({ found }) => [found.length, new Set(found).size])).toEqual(
    KEYS.map(() => [1_000, 1_000]),
  );
});
