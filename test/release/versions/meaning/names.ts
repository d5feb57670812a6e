/**
 * Finds the commands and Lua functions that exist in a cluster version. A script can test for a name, so adding one
 * changes the meaning of a log, too.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { native } from '../../../../dist/native/addon.js';
import { COMMAND_LIST } from '../../../../dist/resp-server/reference/catalog.js';
import { ROOT } from '../../../support/markdown.ts';
import { CASE, replay } from './replay.ts';

export interface Names {
  /** Such as `get` and `xinfo|stream`. Includes server commands such as `config`, which have an error of their own. */
  readonly commands: readonly string[];
  /** Such as `_G.pcall` and `cjson.encode`. Includes constants. */
  readonly lua: readonly string[];
}

const LIBRARY_SOURCES = join(ROOT, 'native/src/script/library');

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

/** Returns the commands and subcommands of the native table, and those that only the RESP server has. */
function commandCandidates(): string[] {
  const rows = native
    .commandTable()
    .flatMap(({ name, subcommands }) => [name, ...subcommands.map((row) => `${name}|${row.name}`)]);
  const documented = COMMAND_LIST.flatMap((one) => (rows.includes(one.name) ? one.subcommands : one));
  return [...new Set([...rows, ...documented.map(({ name }) => name)])];
}

/** Returns the names for which a script returns true, sorted. A subcommand arrives as two arguments. */
async function accepted(script: string, names: readonly string[], version: number): Promise<string[]> {
  const template = [[['EVAL', script, '0', CASE]]];
  const cases = names.map((name) => name.split('|'));
  const outcomes = await replay({ name: 'names', setup: [], template, cases }, version);
  return names.filter((_, at) => outcomes[at] === ':1').sort();
}

const IS_TABLE = "return type(rawget(_G, ARGV[1])) == 'table'";
const HAS_FIELD = `
  local library, field = ARGV[1]:match('(.*)%.(.*)')
  return rawget(_G[library], field) ~= nil`;
const IS_COMMAND = `
  local reply = redis.pcall(unpack(ARGV))
  local text = type(reply) == 'table' and reply.err or ''
  return not (text:find('Unknown Redis command') or text:find('unknown subcommand'))`;

/** Returns the names of this build that a logged script finds under a cluster version. */
export async function namesIn(version: number): Promise<Names> {
  const candidates = luaCandidates();
  const libraries = await accepted(IS_TABLE, candidates, version);
  const fields = libraries.flatMap((library) => candidates.map((name) => `${library}.${name}`));
  return {
    commands: await accepted(IS_COMMAND, commandCandidates(), version),
    lua: await accepted(HAS_FIELD, fields, version),
  };
}
