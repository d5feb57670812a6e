import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LogFile } from '../../src/log/log-file.js';
import { readWatermark } from '../../src/log/log-watermark.js';
import { syncTogether } from '../../src/log/sync-together.js';
import { createLog, emptyDirectory } from './directories.js';

it('fails only the log with the failed sync, and before any other log finishes', () => {
  const root = emptyDirectory();
  const finished: string[] = [];
  const shards = [0, 1, 2].map((shard) => {
    const [dir, options] = [join(root, `shard-${shard}`), { shard, clusterId: 'c1'.repeat(16) }];
    createLog(dir, options);
    const { log } = LogFile.open(dir, options);
    log.append([{ type: 'hardState', hardState: { term: 1, vote: 0 } }]);
    const finish = (datasync: () => void) => {
      try {
        log.sync(datasync);
        finished.push(`${shard} is durable`);
      } catch (error) {
        finished.push(String(error));
      }
    };
    return { dir, log, finish, fd: shard === 2 ? 2 ** 30 : (log.unsyncedFd ?? -1) };
  });
  syncTogether(shards);
  expect(finished).toEqual([
    expect.stringMatching(/cannot sync .*shard-2.*EBADF/),
    '0 is durable',
    '1 is durable',
  ]);
  expect(() => shards[2]?.log.sync()).toThrow(/EBADF/);
  for (const { log } of shards) log.close();
  expect(shards.map(({ dir, log }) => readWatermark(dir).position.bytes === log.bytes)).toEqual([
    true,
    true,
    false,
  ]);
});
