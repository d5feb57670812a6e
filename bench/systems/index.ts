/** The systems that the cluster questions compare. */
import { etcd } from './etcd.js';
import { holdfast, holdfastWithBackup, holdfastWithSecret } from './holdfast.js';
import { redisCluster } from './redis-cluster.js';
import { withSentinel } from './sentinel.js';

/** Each system in each configuration that a question uses. */
export const CONTENDERS = {
  holdfast: holdfast(false),
  holdfastOnDisk: holdfast(true),
  holdfastWith4Shards: holdfast(false, 4),
  holdfastWith16Shards: holdfast(false, 16),
  holdfastWithBackup: holdfastWithBackup(),
  holdfastWithSecret: holdfastWithSecret(),
  redis: withSentinel('Redis', 'primary'),
  redisWithWait: withSentinel('Redis', 'replicas'),
  redisOnDisk: withSentinel('Redis', 'disk'),
  redisOnDiskWithoutWait: withSentinel('Redis', 'ownDisk'),
  redisCluster: redisCluster(1),
  redisClusterWith3Copies: redisCluster(2),
  valkey: withSentinel('Valkey', 'primary'),
  etcd,
};

/** A key of {@link CONTENDERS}. */
export type ContenderName = keyof typeof CONTENDERS;

/** The systems as an application would usually run them. */
export const USUAL: readonly ContenderName[] = [
  'holdfast',
  'holdfastOnDisk',
  'redis',
  'valkey',
  'redisCluster',
  'etcd',
];

/** The two systems of a short run. */
export const MAIN_PAIR: readonly ContenderName[] = ['holdfast', 'redis'];
