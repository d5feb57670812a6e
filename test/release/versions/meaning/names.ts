/**
 * Finds the commands and Lua functions that exist in a cluster version. A script can test for a name, so adding one
 * changes the meaning of a log, too.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { native } from '../../../../dist/native/addon.js';
import { ROOT } from '../../../support/markdown.ts';
import { type Argv, CASE, replay } from './replay.ts';

export interface Names {
  /** Such as `get` and `xinfo|stream`. */
  readonly commands: readonly string[];
  /** Such as `_G.pcall` and `cjson.encode`. Includes constants. */
  readonly lua: readonly string[];
}

const LIBRARY_SOURCES = join(ROOT, 'native/src/script/library');
const LIBRARIES = '_G bit cjson cmsgpack coroutine math redis string struct table'.split(' ');

/** The names that Lua 5.1 itself defines. The sources of the sandbox name only those that they add, replace or remove. */
const STANDARD_NAMES = `
  _G _VERSION assert debug error getmetatable io ipairs module next os package pairs rawequal require select setmetatable type
  create resume running status wrap yield char len foreach foreachi getn maxn setn sort
  abs ceil deg floor fmod frexp huge ldexp max min mod modf pi rad sqrt`;

/** The libraries are proxies, which `pairs` cannot list. So every quoted word in their sources is a candidate. */
function luaCandidates(): string[] {
  const sources = readdirSync(LIBRARY_SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.rs'))
    .map((file) => readFileSync(join(LIBRARY_SOURCES, file), 'utf8'));
  const quoted = sources.flatMap((source) => source.match(/(?<=")\w+(?=")/g) ?? []);
  return [...new Set([...quoted, ...STANDARD_NAMES.trim().split(/\s+/)])];
}

/** Returns the cases for which a script returns true. */
function accepted(script: string, cases: readonly Argv[], version: number): Argv[] {
  const template = [[['EVAL', script, '0', CASE]]];
  const outcomes = replay({ name: 'names', setup: [], template, cases }, version);
  return cases.filter((_, at) => outcomes[at] === ':1');
}

const HAS_FIELD = 'return rawget(_G[ARGV[1]], ARGV[2]) ~= nil';
const IS_COMMAND = `
  local reply = redis.pcall(unpack(ARGV))
  local text = type(reply) == 'table' and reply.err or ''
  return not (text:find('Unknown Redis command') or text:find('unknown subcommand'))`;

/** Returns the names of this build that a logged script finds under a cluster version. */
export function namesIn(version: number): Names {
  const rows = native
    .commandTable()
    .flatMap(({ name, subcommands }) => [[name], ...subcommands.map((row) => [name, row.name])]);
  const candidates = luaCandidates();
  const fields = LIBRARIES.flatMap((library) => candidates.map((name) => [library, name]));
  return {
    commands: accepted(IS_COMMAND, rows, version)
      .map((words) => words.join('|'))
      .sort(),
    lua: accepted(HAS_FIELD, fields, version)
      .map((words) => words.join('.'))
      .sort(),
  };
}
