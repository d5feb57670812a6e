/** The keys that the cases use: each type in each encoding, with and without expiries. */
import { readFileSync } from 'node:fs';
import type { Argv } from '../replay.ts';

/** Splits lines into commands. `""` is an empty word. */
export const commandsIn = (lines: string): Argv[] =>
  lines
    .trim()
    .split(/\s*\n\s*/)
    .map((line) => line.split(' ').map((word) => (word === '""' ? '' : word)));

export const many = (count: number, text: (n: number) => string | number): string =>
  Array.from({ length: count }, (_, n) => text(n)).join(' ');

/** With these limits, a collection of `LARGE` elements has its large encoding, and still is quick to build. */
const LIMITS = `HOLDFAST.CONFIG hash-max-listpack-entries 12 set-max-listpack-entries 12 set-max-intset-entries 12 \
zset-max-listpack-entries 12 list-max-listpack-size 8 stream-node-max-entries 3 hll-sparse-max-bytes 100 lua-time-limit 100`;
const LARGE = 14;

const STREAM = `XADD @ 1-1 a 1
  XADD @ 2-0 b 2
  XADD @ 2-1 a 1 b 2
  XGROUP CREATE @ group 0
  XREADGROUP GROUP group ann COUNT 2 STREAMS @ >`;

/** The commands that build each key. `@` stands for the key. */
const RECIPES: Readonly<Record<string, string>> = {
  string: 'SET @ foobar',
  'string:int': 'SET @ 10',
  'string:float': 'SET @ 2.5 PX 3000500',
  'string:long': `SET @ ${'ohmytext'.repeat(6)}`,
  'string:appended': 'SET @ 1\nAPPEND @ 2',
  'string:empty': 'SET @ ""',
  hll: 'PFADD @ a b c 1',
  'hll:dense': 'PFADD @ a x y\nPFDEBUG TODENSE @',
  hash: 'HSET @ a 1 b 2.5 c foo',
  'hash:large': `HSET @ b 2 ${many(LARGE, (n) => `f${n} ${n}`)} a 1`,
  'hash:ttl': 'HSET @ a 1 b 2 c 3\nHPEXPIRE @ 2000500 FIELDS 1 a\nPEXPIRE @ 9000500',
  'hash:large-ttl': `HSET @ b ${'x'.repeat(65)} a 1\nHPEXPIRE @ 2000500 FIELDS 1 a`,
  list: 'RPUSH @ a b c 1 a',
  'list:large': `RPUSH @ ${many(LARGE, (n) => (n * 5) % 11)} a b a`,
  'list:numbers': 'RPUSH @ 3 1 2.5 10',
  set: 'SADD @ b a foo 1',
  'set:large': `SADD @ b ${many(LARGE, (n) => n * 7)} a`,
  'set:int': 'SADD @ 3 1 -70000 2',
  zset: 'ZADD @ 1 a 2 b 2 c 3.25 foo',
  'zset:large': `ZADD @ 1 a ${many(LARGE, (n) => `${n / 4} m${n}`)} -inf b inf c`,
  'zset:lex': 'ZADD @ 0 a 0 b 0 c 0 foo 0 ""',
  geo: 'GEOADD @ 13.4 52.5 a 2.35 48.85 b -74 40.7 c',
  'geo:large': `GEOADD @ 13.4 52.5 a 13 52 b ${many(LARGE, (n) => `${n * 4} ${60 - n} p${n}`)}`,
  stream: STREAM,
  'stream:large': `${STREAM}\nXADD @ 3-0 a 1\nXADD @ 4-0 c 3\nXDEL @ 2-0\nXGROUP CREATE @ other $
    XREADGROUP GROUP group bob COUNT 2 STREAMS @ >`,
  'stream:empty': 'XGROUP CREATE @ group $ MKSTREAM',
  'expired:string': 'SET @ 5 PX 1',
  'expired:field': 'HSET @ a 1 b 2\nHPEXPIRE @ 1 FIELDS 1 a',
  'expired:fields': 'HSET @ a 1\nHPEXPIRE @ 1 FIELDS 1 a',
};

export const MISSING = 'missing';
/** These keys or their fields expire between two entries. */
export const EXPIRED = Object.keys(RECIPES).filter((key) => key.startsWith('expired:'));
export const KEYS = Object.keys(RECIPES).filter((key) => !EXPIRED.includes(key));

/** Returns the keys of a kind, such as `hash`. The first one is small, and has the name of the kind. */
export const keysOf = (kind: string): string[] => KEYS.filter((key) => key.split(':')[0] === kind);

function library(): string {
  const fields = Object.entries(RECIPES).map(
    ([key, lines]) => `['${key}'] = '${JSON.stringify(commandsIn(lines.replaceAll('@', key)))}'`,
  );
  const probes = readFileSync(new URL('probes.lua', import.meta.url), 'latin1');
  return `#!lua name=probes\nlocal function recipes() return { ${fields.join(', ')} } end\n${probes}`;
}

export const LOAD_PROBES: Argv = ['FUNCTION', 'LOAD', library()];
/** Loads the probes, and builds all keys. */
export const SETUP: readonly Argv[] = [...commandsIn(LIMITS), LOAD_PROBES, ['FCALL', 'reset', '0']];
