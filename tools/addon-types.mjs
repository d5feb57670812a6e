// `npm run addon-types` generates the TypeScript that describes the addon, from the `#[napi]` items in
// native/src/binding. With `--check`, it writes nothing, and fails if a file is out of date.
//
// The files are checked in, because napi's feature `type-def` would make each build compile the crate twice.
// napi's own renderer writes a declaration file with classes and enums. Node.js runs src/ by stripping types, so
// this one writes interfaces and constant objects.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, resolve } from 'node:path';
import { parseArgs } from 'node:util';

const ROOT = resolve(import.meta.dirname, '..');
const RAFT_FILE = 'src/raft/native-log.ts';
const ADDON_FILE = 'src/native/addon-generated.ts';
const SIMULATOR_FILE = 'test/support/addon-simulator.ts';
const COMMAND = 'npm run addon-types';
const HEADER = `// Generated from native/src by \`${COMMAND}\`. Do not edit.`;

/**
 * Returns what napi's macros record about each item: its `kind`, its `name`, its comment as `js_doc`, and its
 * signature or members as `def`.
 */
function readItems(...cargoFlags) {
  // The macros write while the crate is compiled. A new folder makes cargo compile it again.
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-types-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  const args = ['check', '--manifest-path', 'native/Cargo.toml', '--features', 'node,napi-derive/type-def'];
  const env = { ...process.env, NAPI_TYPE_DEF_TMP_FOLDER: folder };
  const { status } = spawnSync('cargo', [...args, ...cargoFlags], { cwd: ROOT, stdio: 'inherit', env });
  if (status !== 0) process.exit(status ?? 1);
  const lines = readFileSync(join(folder, 'holdfast'), 'utf8').trim().split('\n');
  return withTypeScriptNames(lines.map((line) => JSON.parse(line)));
}

const isComment = (line) => /^\s*(\/\*\*|\*)/.test(line);
const linesOf = (text) => text.split('\n').filter((line) => line.trim() !== '');
const camelCase = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

/** Renames each type: an object has its `js_name`, and the instances of the class `Logs` are `NativeLogs`. */
function withTypeScriptNames(items) {
  const names = new Map();
  for (const { kind, name, original_name } of items) {
    if (kind === 'struct') names.set(name, `Native${name}`);
    if (kind === 'interface') names.set(original_name, name);
  }
  const rename = (code) => code.replace(/\b[A-Z]\w+/g, (name) => names.get(name) ?? name);
  return items.map((item) => ({
    ...item,
    type: rename(item.name),
    lines: linesOf(item.def).map((line) => (isComment(line) ? line : rename(line.trim()))),
  }));
}

/** Turns the links of rustdoc into code spans, and spells parameters and methods as JavaScript does. */
function commentLine(line) {
  return line.replace(/\[(`[^`]+`)\]/g, '$1').replace(/`[a-z][a-z\d_]*`/g, camelCase);
}

const commentOf = (item) => linesOf(item.js_doc).map(commentLine);

/** Arguments and objects are copied between the languages, so changing one of their arrays has no effect. */
function readonlyArrays(code) {
  return code.replaceAll(/\bArray<\[/g, 'Array<readonly [').replaceAll(/\bArray</g, 'ReadonlyArray<');
}

const fieldOf = (code) => `readonly ${readonlyArrays(code)};`;

function methodOf(code) {
  const [, name, parameters, result] = /^(?:function )?([\w ]+)\((.*?)\): (.*)$/.exec(code);
  if (name.startsWith('get ')) return `readonly ${name.slice('get '.length)}: ${result};`;
  return `${name}(${readonlyArrays(parameters)}): ${result};`;
}

const render = (lines, renderCode) =>
  lines.map((line) => (isComment(line) ? commentLine(line) : renderCode(line)));
const block = (start, lines, end = '}') => [start, ...lines.map((line) => `  ${line}`), end];

/** Splits the lines of an `impl` block into its members, each with its comment. */
function membersOf({ lines }) {
  const members = [[]];
  for (const line of lines) {
    members.at(-1).push(line);
    if (!isComment(line)) members.push([]);
  }
  return members.slice(0, -1);
}

const isConstructor = (member) => member.at(-1).startsWith('constructor(');
const ofKind = (items, kind) => items.filter((item) => item.kind === kind);

function objectOf(item) {
  return [...commentOf(item), ...block(`export interface ${item.type} {`, render(item.lines, fieldOf))];
}

/** Returns the methods in all `impl` blocks of a class. */
function methodsOf(items, name) {
  const members = ofKind(items, 'impl')
    .filter((item) => item.name === name)
    .flatMap(membersOf);
  return render(members.filter((member) => !isConstructor(member)).flat(), methodOf);
}

function classOf(items, item, base = '') {
  const methods = methodsOf(items, item.name);
  // napi has no generic classes. A class becomes one if a `ts_return_type` names the parameter `T`.
  const parameter = methods.some((line) => !isComment(line) && /\bT\b/.test(line)) ? '<T>' : '';
  return [
    ...commentOf(item),
    ...block(`export interface ${item.type}${parameter}${base && ` extends ${base}`} {`, methods),
  ];
}

/** Returns the functions and constructors that are properties of the addon. */
function exportsOf(items) {
  const functions = ofKind(items, 'fn').flatMap((item) => [
    ...commentOf(item),
    ...render(item.lines, methodOf),
  ]);
  const constructors = ofKind(items, 'impl').flatMap((item) => {
    const property = (code) =>
      `${item.name}: ${readonlyArrays(code.replace('constructor', 'new '))} => ${item.type};`;
    return render(membersOf(item).filter(isConstructor).flat(), property);
  });
  return [...functions, ...constructors];
}

/**
 * Returns a constant object with the numbers of a Rust enum without fields. This reads the source, because only
 * the binding may use napi.
 */
function enumOf(path, name, literalOf = (number) => number) {
  const source = readFileSync(join(ROOT, 'native/src', path), 'utf8');
  const pattern = new RegExp(String.raw`((?:^///.*\n)+)(?:#.*\n)*(?:pub )?enum ${name} \{\n([^]*?)^\}`, 'm');
  const [, comment, body] = pattern.exec(source) ?? [];
  if (body === undefined) throw new Error(`native/src/${path} has no enum ${name} with a comment`);
  const variants = [...body.matchAll(/((?:^ *\/\/\/.*\n)*)^ *(\w.*)\n/gm)].flatMap(
    ([, text, code], number) => {
      if (!/^\w+,$/.test(code)) throw new Error(`${name} must have only plain variants, not ${code}`);
      return [...jsDocOf(text), `${code[0].toLowerCase()}${code.slice(1, -1)}: ${literalOf(number)},`];
    },
  );
  return [
    ...jsDocOf(comment),
    ...block(`export const ${name} = {`, variants, '} as const;'),
    `export type ${name} = (typeof ${name})[keyof typeof ${name}];`,
  ];
}

function jsDocOf(rustComment) {
  const lines = linesOf(rustComment).map((line) => commentLine(line.trim().slice('///'.length)));
  if (lines.length <= 1) return lines.map((line) => `/**${line} */`);
  return ['/**', ...lines.map((line) => ` *${line}`), ' */'];
}

/** Whether the Raft core uses an item. Its methods are the `impl` block in `binding/log/raft.rs`. */
function isForRaft({ kind, name, def }) {
  if (kind === 'impl') return name === 'ShardLog' && def.includes(' setConditions(');
  return name === 'NativeEntry' || name === 'ConfigurationChange';
}

/** src/raft imports nothing, so it has a file of its own. */
function raftFile(items) {
  return [
    enumOf('binding/log/fields.rs', 'Field'),
    enumOf('binding/log/fields.rs', 'FollowerField'),
    enumOf('log/conditions.rs', 'Condition', (number) => `1 << ${number}`),
    enumOf('log/raft/progress.rs', 'Supply'),
    ...ofKind(items, 'interface').map(objectOf),
    [
      "/** The Raft core's part of `NativeShardLog`, which describes the errors. */",
      ...block('export interface NativeLog {', methodsOf(items, 'ShardLog')),
    ],
  ];
}

function addonFile(items) {
  const baseOf = ({ name }) => (name === 'ShardLog' ? 'NativeLog' : '');
  return [
    [
      "import type { Shortage } from '../base/shortage.ts';",
      "import type { NativeEntry, NativeLog } from '../raft/native-log.ts';",
      "import type { MaxMemoryPolicy } from './addon.ts';",
    ],
    enumOf('keyspace/changes/broker.rs', 'Topic'),
    ...ofKind(items, 'interface').map(objectOf),
    ...ofKind(items, 'struct').map((item) => classOf(items, item, baseOf(item))),
    block('export interface GeneratedExports {', exportsOf(items)),
  ];
}

/** Adds the items that only the feature `simulator` has to the types of the product. src/ is built without this file. */
function simulatorFile(product, all) {
  const keyOf = ({ kind, name, lines }) => [kind, name, ...lines].join();
  const shipped = new Set(product.map(keyOf));
  const items = all.filter((item) => !shipped.has(keyOf(item)));
  const classes = new Map(ofKind(items, 'impl').map(({ name, type }) => [name, type]));
  const additions = [
    ...ofKind(items, 'interface').map(objectOf),
    ...[...classes].map(([name, type]) => block(`export interface ${type} {`, methodsOf(items, name))),
    block('export interface GeneratedExports {', exportsOf(items)),
  ];
  const specifierOf = (path) => posix.relative(posix.dirname(SIMULATOR_FILE), path);
  return [
    [`import type { NativeEntry } from '${specifierOf(RAFT_FILE)}';`],
    block(`declare module '${specifierOf(ADDON_FILE)}' {`, additions.flat()),
  ];
}

const { values: flags } = parseArgs({ options: { check: { type: 'boolean' } } });
const items = readItems('--no-default-features');
/** The paragraphs of each file. */
const files = {
  [RAFT_FILE]: raftFile(items.filter(isForRaft)),
  [ADDON_FILE]: addonFile(items.filter((item) => !isForRaft(item))),
  [SIMULATOR_FILE]: simulatorFile(items, readItems()),
};

for (const [name, paragraphs] of Object.entries(files)) {
  const path = join(ROOT, name);
  const text = `${[[HEADER], ...paragraphs].map((lines) => lines.join('\n')).join('\n\n')}\n`;
  if (existsSync(path) && readFileSync(path, 'utf8') === text) continue;
  if (flags.check) {
    console.error(`${name} is out of date: run \`${COMMAND}\``);
    process.exitCode = 1;
  } else {
    writeFileSync(path, text);
  }
}
