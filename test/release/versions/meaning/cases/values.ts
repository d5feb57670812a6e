/** The values for the parameters in the syntax of a command. */

export interface Values {
  /** Sensible values. The first is the default. */
  readonly usual: readonly string[];
  /** Values that are malformed or at a limit. The first is malformed. */
  readonly odd: readonly string[];
}

const values = (usual: string, odd: readonly string[]): Values => ({ usual: usual.split(' '), odd });

const MAX = '9223372036854775807';
/** None of these is a valid offset of hundreds of megabytes, which would take long. */
const INTEGERS = ['x', '-1', '', '1.5', '+1', '01', '4294967296', MAX, '-9223372036854775808', `${MAX}0`];
const FLOATS = ['x', 'nan', '', ' 1', 'inf', '-inf', '-0', '.5', '0x1p3', '1e-320', '1e400'];
const TEXTS = ['', '\xff\0\r\n', '007', '-9223372036854775808', 'y'.repeat(65)];
const IDS = ['x', '', '1-', '-1', '1-1-1', '(-', '18446744073709551615-18446744073709551615', `${MAX}0`];
const BOUNDS = ['x', '', '(', '[', 'nan', '1e400', '(inf'];

/** The string `hello`, as `DUMP` returns it. */
const PAYLOAD = atob('AAVoZWxsbwoAY3LfdmU0IAo=');
/** A list, an intset, a set, a sorted set and a hash from Redis 7.0. */
const COLLECTION_PAYLOADS = [
  'EgECDw8AAAADAIFhAgEBgWIC/woAkEOjTOuOGxw=',
  'Cw4CAAAAAwAAAAEAAgADAAoApQJc4m1uTRs=',
  'AgIBeQF4CgAM32s9szC88A==',
  'ERQUAAAABACBYQIBAYFiAoMyLjUE/woA1ExupPZE2dc=',
  'EBISAAAABACBZgKBdgKBbgIBAf8KAPzkCPF5IuAW',
].map(atob);

/** The first row that matches `COMMAND parameter` applies. */
const VALUES: readonly (readonly [RegExp, Values])[] = [
  [/LEX\w* min$/, values('[a - + (a [c (foo', BOUNDS)],
  [/LEX\w* max$/, values('[c - + (a [a (foo', BOUNDS)],
  [/ min$/, values('1 -inf +inf (1 2 (3.25', BOUNDS)],
  [/ max$/, values('3 -inf +inf (2 2 0', BOUNDS)],
  [/^Z\w+ (from|to)$/, values('1 0 -1 (2 +inf [b - +', BOUNDS)],
  [/^X\w+ from$/, values('- + 2 2-1 (2-0 0', IDS)],
  [/^X\w+ to$/, values('+ - 2 2-0 (2-1', IDS)],
  [/^(XADD|XSETID) id$/, values('5-1 2-1 2-* 5 0-0 0-*', IDS)],
  [/^XREADGROUP id$/, values('> 0 1-1 $ +', IDS)],
  [/ id$/, values('1-1 0 2 2-1 9-9 $ + >', IDS)],
  [/ threshold$/, values('2 0 100 2-1', INTEGERS)],
  [/ group$/, values('group other new', [''])],
  [/ consumer$/, values('ann bob new', [''])],
  [/ min-idle-ms$/, values('0 500 100000', INTEGERS)],
  [/ num\w+$/, values('1 2 0', INTEGERS)],
  [/ (start|offset)$/, values('0 1 -2 7 100 -100', [...INTEGERS, '#1'])],
  [/ stop$/, values('-1 0 2 -3 100 -100', INTEGERS)],
  [/ cursor$/, values('0 1 12345', INTEGERS)],
  [/ bit$/, values('1 0 2', INTEGERS)],
  [/ (index|rank)$/, values('1 0 -2 16', INTEGERS)],
  [/ (count|limit)$/, values('2 0 1 -3 100', INTEGERS)],
  [/ (amount|lowest|highest)$|^BITFIELD value$/, values('3 0 -200 300', INTEGERS)],
  [/ unix-seconds$/, values('1700005000 1 1700001000', INTEGERS)],
  [/ unix-milliseconds$/, values('1700005000500 1 1700001000000', INTEGERS)],
  [/ seconds$/, values('5000 0 1', INTEGERS)],
  [/ milliseconds$/, values('5000500 0 1', INTEGERS)],
  [/ (increment|score|weight|timeout)$/, values('1.5 0 -2 0.1 1e17', FLOATS)],
  [/ longitude$/, values('13 -180 180.1', FLOATS)],
  [/ latitude$/, values('52 85.05112878 -86', FLOATS)],
  [/ (radius|width|height)$/, values('2000 0 -1 50000', FLOATS)],
  [/^BITFIELD\w* type$/, values('u8 i5 u63 i64', ['x8', 'u64', 'i0', 'I8'])],
  [/ type$/, values('hash string STREAM', ['x'])],
  [/^SORT\w* pattern$/, values('nosort # hash->* string:* *->a', ['', '*->'])],
  [/ pattern$/, values('* [a-c]* *1 ? [^a] \\a', ['[', '', '\\'])],
  [/ digest$/, values('d78fda63144c5c84 ab6e5f64077e7d8a D78FDA63144C5C84', ['x', 'z'.repeat(16)])],
  [/ expected$/, values('foobar 10', [''])],
  [/ payload$/, { usual: [PAYLOAD, ...COLLECTION_PAYLOADS], odd: ['x', PAYLOAD.replace('h', 'j')] }],
  [/^PFDEBUG subcommand$/, values('ENCODING DECODE TODENSE GETREG', ['x'])],
  [/ member2$/, values('b a new', [''])],
];

/** Returns the values for a parameter that is not a key. */
export function valuesOf(command: string, parameter: string): Values {
  const name = `${command.toUpperCase()} ${parameter}`;
  return VALUES.find(([pattern]) => pattern.test(name))?.[1] ?? values('a b 1 new', TEXTS);
}
