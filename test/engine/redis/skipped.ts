/** The tests of the command suites that a server cannot pass, by reason. The name of a suite stands for all its tests. */
type Skipped = Readonly<Record<string, readonly string[]>>;

export const ON_EVERY_SERVER: Skipped = {
  'PFCOUNT stores its result in the key': ['HyperLogLog: counting changes nothing'],
  'call returns a double as a string': ['sorted sets: options of zadd'],
  'the error does not name the position of the command': [
    'transactions: a command that cannot be right stops the transaction before it begins',
  ],
  'Redis serves the key that became ready first': [
    'blocking commands: the first key in the order given wins, if several become ready as one',
  ],
  'calls on different connections have no order': [
    'blocking commands: first come, first served',
    'blocking commands: each key has its own line, and a caller stands in several',
    'blocking commands: a later client does not overtake earlier ones',
    'blocking commands: after the timeout of a client, the next one is served',
    'blocking commands: a key of another type is refused at once, and later left alone',
    'blocking commands: an error ends the wait of the client that receives it',
    'blocking commands: readers of a stream are all served',
    'blocking commands: consumers share what comes, first come, first served',
  ],
};

const BEFORE_REDIS_8: Skipped = { 'needs Redis 8.8': ['strings of Redis 8', 'collections of Redis 8'] };

export const ON_REDIS_7_0: Skipped = {
  ...BEFORE_REDIS_8,
  'needs Redis 7.2': [
    'sorted sets: ranks with scores',
    'streams: groups and consumers come and go',
    'blocking commands: the end of a group or stream ends the wait',
  ],
  'needs Redis 7.4': [
    'hashes: fields expire, and the hash with the last of them',
    'hashes: conditions, times and Dates of field expiry',
    'hashes: field expiry in a transaction, and on bytes',
    'hashes: hscan with noValues returns only the fields',
    'hashes: a scan misses no field that is put back, with an expiry or without',
    'streams: several streams are read at once',
  ],
};

export const ON_VALKEY: Skipped = {
  ...BEFORE_REDIS_8,
  'HLEN counts expired fields until they are removed': [
    'hashes: fields expire, and the hash with the last of them',
  ],
  'an error has another text': [
    'hashes: conditions, times and Dates of field expiry',
    'geo: what is no place is refused',
  ],
};

export const IN_A_CLUSTER: Skipped = {
  'a command has keys of several slots': [
    'strings: setnx, mset and mget',
    'strings: msetnx sets all or nothing',
    'strings: the longest common subsequence',
    'bitmaps: bitop joins strings',
    'bitmaps: a key of another type is refused',
    'HyperLogLog: different elements are counted',
    'HyperLogLog: keys are merged',
    'HyperLogLog: what holds none is refused',
    'geo: results are stored',
    'geo: the old commands can be called',
    'lists: linsert and lmove',
    'lists: lmpop takes from the first list that has items',
    'lists: a key of another type is refused',
    'sets: unions, intersections, differences',
    'sets: results are stored, and members moved',
    'sets: a key of another type is refused',
    'sorted sets: ranges are counted and stored',
    'sorted sets: zmpop takes from the first sorted set that has members',
    'sorted sets: a key of another type is refused',
    'combinations of sorted sets: unions',
    'combinations of sorted sets: intersections',
    'combinations of sorted sets: differences',
    'combinations of sorted sets: infinities',
    'combinations of sorted sets: a key of another type is refused',
    'sorting: by what other keys hold',
    'sorting: the result may be stored',
    'sorting: what is no number, and what holds no elements, is refused',
    'keys: del, unlink, exists, type, dbsize',
    'keys: a key is gone when its time is over',
    'keys: an expiry that is past removes the key',
    'keys: rename, renamenx, copy',
    'keys: keys, randomkey',
    'keys: scans return every key, even during writes',
    'keys: scan by type',
    'keys: flushall leaves nothing',
    'transactions: commands run atomically, and return their results in order',
    'transactions: results have the types of the methods',
    'transactions: the arguments count as they were at the call',
    'transactions: a refused command does not hold up the others, and is told',
    'call: refuses a wrong number of arguments: ["MSET","a","1","b"]',
    'blocking commands: take at once what is there, from the first key that has any',
    'blocking commands: wait until there is something',
    'blocking commands: go by their arguments as they were at the call',
    'blocking commands: every way in which a list appears serves',
    'blocking commands: a chain of moves',
    'blocking commands: null when the time is over',
    'blocking commands: a signal ends the wait',
    'blocking commands: in a transaction they do not wait',
  ],
};
