/** The sections for the Lua environment. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../../support/markdown.ts';
import { type Argv, CASE, type Section } from '../replay.ts';
import { LOAD_PROBES, SETUP } from './keys.ts';
import { probe } from './probes.ts';

/** Splits Lua expressions that contain no spaces. */
const list = (text: string) => text.trim().split(/\s+/);

/** Returns each combination of one item from each list. */
function product(...lists: readonly (readonly string[])[]): Argv[] {
  return lists.reduce<Argv[]>(
    (heads, items) => heads.flatMap((head) => items.map((item) => [...head, item])),
    [[]],
  );
}

const NUMBERS =
  list(`0 -1*0 1 -1 3 0.5 -2.5 1/3 255 65536 -129 2^32+1 2^53 -2^63 2^64 1e14 1e15 123456789012345678
  1e-5 5e-324 1e300 1/0 -1/0 0/0`);
const OTHERS = list(
  String.raw`nil true false "" "a" "10" "Ab\0\n\255" {} {3,1,2} {a=1,b={2}} type cjson.null`,
);

/** Every function receives these. */
const ARGUMENTS: readonly Argv[] = [
  [],
  ...product([...NUMBERS, ...OTHERS]),
  ...product(list('nil 2 -7.5 "abc" {3,1,2}'), list('nil 0 2 -1 33 "b" {}')),
  ...product(list('6 "abc" {3,1,2}'), list('2 "b"'), list('-1 3 "x"')),
];

const SUBJECTS = list(String.raw`"" "ab(c1)\0Z,_b" "aaa\255"`);
const PATTERNS =
  list(`"" "." "a*" "a-b" "^a+" "b?$" "(a)(b)" "()b" "%a+" "%A" "%c" "%d" "%l" "%p" "%s" "%u" "%w+" "%x+" "%z"
  "[a-c]+" "[^%w]" "[]]" "%b()" "%f[%w]%w+" "(a)%1" "%" "[" "(" ")" "%2" "%b" "%f"`);
const FORMATS =
  list(`"%d" "%5i" "%-5d|" "%+05d" "%u" "%x" "%#X" "%o" "%c" "%e" "%.0f" "%.3f" "%g" "%.17g" "%#G"
  "%s" "%5.2s" "%q" "%%" "%a" "%100d" "%"`);
const FORMATTED = list(String.raw`0 -1 2.5 1/3 2^53 -2^63 1e20 1/0 0/0 "a\0\n\"" {}`);
const LAYOUTS = list(
  `"b" "B" ">h" "<H" "i" ">I3" "i8" "l" "L" "T" "f" ">d" "s" "c0" "c2" "!4bi" "xb" "i33" "y"`,
);
const NUMERALS =
  list(String.raw`"0x1F" "0x1p4" "1e2" "1e" ".5" "5." "\t5\n" "5x" "-0" "+1" "inf" "nan" "1e999" "z" "-ff"
  "9007199254740993" "99999999999999999999" "1\0"`);
const JSON_TEXTS =
  list(String.raw`null [] {} [1,] [1,[2,null]] {"a":1,"a":2} {"a"} {a:1} 1e400 -0 01 0x10 +1 1. nan Infinity
  9007199254740993 "\u00e9\ud83d\ude00" "\ud83d" "\u0000\/\b" "\x" "open tru 1,2`).map(
    (text) => `[==[${text}]==]`,
  );
const PACKED =
  list(String.raw`"\192" "\193" "\195" "\127\224" "\204\255" "\207\255\255\255\255\255\255\255\255" "\208\128"
  "\211\128\0\0\0\0\0\0\0" "\202\63\192\0\0" "\161a" "\162a" "\196\1a" "\217\1a" "\146\1\192" "\129\161a\1" "\129\192\1" "\212\1\1"`);

/** Further arguments for the functions that parse a language of their own. */
const SPECIAL_ARGUMENTS: Readonly<Record<string, readonly Argv[]>> = {
  '_G.tonumber': product(NUMERALS, list('nil 2 16 36')),
  'cjson.decode': product(JSON_TEXTS),
  'cmsgpack.pack': product(
    list('("a"):rep(32) ("a"):rep(256) {[2]=1} {("a"):rep(16):byte(1,-1)} 128 -33 -32769'),
  ),
  'cmsgpack.unpack': product(PACKED),
  'redis.call': product(['"ECHO"'], [...NUMBERS, ...OTHERS]),
  'string.find': product(SUBJECTS, PATTERNS),
  'string.format': product(FORMATS, FORMATTED),
  'string.gsub': product(SUBJECTS.slice(1, 2), PATTERNS, list('"<%0%1>" {a=false,b=1} string.upper')),
  'string.match': product(SUBJECTS.slice(1, 2), PATTERNS, list('2 -3')),
  'struct.pack': product(LAYOUTS, list('1 -2.5 2^40 0/0 "abc"')),
  'struct.size': product(LAYOUTS),
  'struct.unpack': product(LAYOUTS, list(String.raw`"" "\255\254a\0\1\2\3\200"`)),
};

/** Returns the lines of a file that are not comments. */
const scriptsIn = (path: string): Argv[] => product(readFileSync(path, 'latin1').match(/^[^-\n].*/gm) ?? []);

function functionSection(name: string): Section {
  return {
    name: `the Lua value ${name}`,
    setup: [LOAD_PROBES],
    template: [[['FCALL', 'invoke', '0', name, CASE]]],
    cases: [...ARGUMENTS, ...(SPECIAL_ARGUMENTS[name] ?? [])],
  };
}

/** `names` are the globals and the fields of the libraries. */
export function luaSections(names: readonly string[]): Section[] {
  const scripts = [
    ...scriptsIn(join(ROOT, 'test/native/script/cases.lua')),
    ...scriptsIn(join(import.meta.dirname, 'snippets.lua')),
  ];
  const base = { setup: SETUP, cases: scripts };
  return [
    ...names.filter((name) => !/\.[A-Z_]+$/.test(name)).map(functionSection),
    {
      ...base,
      name: 'Lua constants',
      template: [probe('evaluate')],
      cases: names.map((name) => [`return ${name}`]),
    },
    { ...base, name: 'values and errors within a script', template: [probe('evaluate')] },
    { ...base, name: 'replies of scripts', template: [[['EVAL', CASE, '1', 'key', 'argument']]] },
  ];
}
