/** The systems that the cluster questions compare. */
import { etcd } from './etcd.ts';
import { holdfast, servedHoldfast, singleHoldfast } from './holdfast.ts';
import { redisCluster } from './redis-cluster.ts';
import { withSentinel } from './sentinel.ts';
import { singleRedis } from './single-redis.ts';
import { sqlite } from './sqlite.ts';

/** Each system in each configuration that a question uses. */
export const CONTENDERS = {
  holdfast: holdfast('memory'),
  holdfastOnDisk: holdfast('always'),
  holdfastEverysec: holdfast('everysec'),
  holdfastWith4Shards: holdfast('memory', { shards: 4 }),
  holdfastWith16Shards: holdfast('memory', { shards: 16 }),
  holdfastWithBackup: holdfast('memory', { hasBackup: true }),
  holdfastWithoutSecret: holdfast('memory', { isUnencrypted: true }),
  holdfastOnDiskThroughIoredis: holdfast('always', { usesIoredis: true }),
  redis: withSentinel({ brand: 'Redis', persistence: 'memory' }),
  redisWithWait: withSentinel({ brand: 'Redis', persistence: 'memory', usesWait: true }),
  redisOnDisk: withSentinel({ brand: 'Redis', persistence: 'always', usesWait: true }),
  redisOnDiskWithoutWait: withSentinel({ brand: 'Redis', persistence: 'always' }),
  redisEverysec: withSentinel({ brand: 'Redis', persistence: 'everysec' }),
  redisCluster: redisCluster(1),
  redisClusterWith3Copies: redisCluster(2),
  valkey: withSentinel({ brand: 'Valkey', persistence: 'memory' }),
  etcd,
  singleHoldfastEverysec: singleHoldfast('everysec'),
  singleHoldfastOnDisk: singleHoldfast('always'),
  servedHoldfast,
  singleRedisEverysec: singleRedis('everysec'),
  singleRedisOnDisk: singleRedis('always'),
  sqliteNormal: sqlite('everysec'),
  sqliteFull: sqlite('always'),
};

/** A key of {@link CONTENDERS}. */
export type ContenderName = keyof typeof CONTENDERS;

/** The systems as an application would usually run them. Each configuration of holdfast has its counterpart in Redis. */
export const USUAL: readonly ContenderName[] = [
  'holdfast',
  'holdfastOnDisk',
  'redis',
  'redisOnDiskWithoutWait',
  'redisCluster',
  'etcd',
];

/** The systems of a full run. */
export const USUAL_AND_VALKEY: readonly ContenderName[] = [...USUAL, 'valkey'];

/** Three machines that sync each write. */
export const SYNCED_PAIR: readonly ContenderName[] = ['holdfastOnDisk', 'redisOnDiskWithoutWait'];

/** One machine that syncs each write. */
export const SINGLE_PAIR: readonly ContenderName[] = ['singleHoldfastOnDisk', 'singleRedisOnDisk'];

/** One machine that syncs once a second. */
export const EVERYSEC_PAIR: readonly ContenderName[] = ['singleHoldfastEverysec', 'singleRedisEverysec'];

/** The two systems of a short run. */
export const MAIN_PAIR: readonly ContenderName[] = ['holdfast', 'redis'];
