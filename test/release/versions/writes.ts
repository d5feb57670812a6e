/** Writes of every data type, some of which depend on the time or the seed of their log entry. They can be repeated. */
export const WRITES = [
  'INCRBYFLOAT number 0.1',
  'SET expiring value EXAT 9000000000',
  'HINCRBY hash field 7',
  'HEXPIREAT hash 9000000000 FIELDS 1 field',
  'RPUSH list a 1',
  'SADD set a b c d e f g h',
  'SPOP set 3',
  'SADD integers 1 2 3',
  'ZINCRBY zset 1.5 a',
  'XADD stream * field value',
  'PFADD hll a b c',
  "EVAL redis.call('INCRBY',KEYS[1],math.random(100)) 1 scripted",
].map((line) => line.split(' ') as [name: string, ...args: string[]]);
