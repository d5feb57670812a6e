/** Describes JSON formats by their TypeScript types, so that no optional field or variant is left out. */
import { join } from 'node:path';
import { API, type Checker, SymbolFlags, type Type, TypeFlags } from 'typescript/sync';
import { ROOT } from '../../../support/markdown.ts';

/** A file in `src/`, and the name of a type in it, or of a `Shape` in capitals. */
export type Source = readonly [file: string, name: string];

/** One alternative of a JSON value. */
interface Variant {
  /** `string`, `number`, `boolean`, `unknown`, `list`, `object`, `recursive`, or a literal as JSON. */
  readonly kind: string;
  /** The name of an optional field ends with `?`. `*` stands for any key or index. */
  readonly fields: readonly (readonly [name: string, type: JsonType])[];
}
export type JsonType = readonly Variant[];

export const isShape = (name: string): boolean => name === name.toUpperCase();

/** Asks the compiler for the type of each source. */
export function readTypes(sources: Readonly<Record<string, Source>>): Map<string, JsonType> {
  const api = new API({ cwd: ROOT });
  try {
    const [project] = api.createSnapshot({ openProjects: [join(ROOT, 'tsconfig.build.json')] }).getProjects();
    const checker = project?.checker as Checker;
    return new Map(
      Object.entries(sources).map(([format, source]) => [
        format,
        describe(checker, resolve(checker, source)),
      ]),
    );
  } finally {
    api.close();
  }
}

function resolve(checker: Checker, [file, name]: Source): Type | undefined {
  const meaning = isShape(name) ? SymbolFlags.Value : SymbolFlags.Type;
  const symbol = checker.resolveName(name, meaning, { document: join(ROOT, 'src', file), position: 0 }, true);
  if (symbol === undefined) throw new Error(`src/${file} does not declare ${name}: update JSON_FORMATS`);
  if (!isShape(name)) return checker.getDeclaredTypeOfSymbol(symbol);
  const shape = checker.getTypeOfSymbol(symbol);
  return shape?.isTypeReference() ? checker.getTypeArguments(shape)[0] : undefined;
}

const leaf = (kind: string): JsonType => [{ kind, fields: [] }];

function describe(checker: Checker, type: Type | undefined, outer: readonly Type[] = []): JsonType {
  if (type === undefined || type.flags & TypeFlags.Any)
    throw new Error('a format has no type: run `npm run check`');
  if (type.flags & (TypeFlags.Undefined | TypeFlags.Never)) return [];
  if (outer.includes(type)) return leaf('recursive');
  const inner = (part: Type | undefined) => describe(checker, part, [...outer, type]);
  if (type.isUnionType()) return joinBooleans(type.getTypes().flatMap(inner));
  if (!type.isObjectType() && !type.isIntersectionType()) return leaf(checker.typeToString(type));
  // `string & {}` keeps the literals of a union visible in editors.
  if (type.isIntersectionType() && type.getTypes().some(({ flags }) => flags & TypeFlags.String))
    return leaf('string');
  const items = checker.getIndexInfosOfType(type).map(({ valueType }) => ['*', inner(valueType)] as const);
  if (checker.isArrayLikeType(type)) return [{ kind: 'list', fields: items }];
  const fields = checker.getPropertiesOfType(type).map((symbol) => {
    const field = checker.getTypeOfSymbol(symbol);
    const mayBeMissing =
      field?.isUnionType() && field.getTypes().some(({ flags }) => flags & TypeFlags.Undefined);
    return [symbol.name + (mayBeMissing ? '?' : ''), inner(field)] as const;
  });
  return [{ kind: 'object', fields: [...fields, ...items].filter(([, field]) => field.length > 0) }];
}

function joinBooleans(type: JsonType): JsonType {
  const others = type.filter(({ kind }) => kind !== 'true' && kind !== 'false');
  return others.length === type.length - 2 ? [...others, ...leaf('boolean')] : type;
}

const isLiteral = (kind = ''): boolean => /^("|\d|true|false|null)/.test(kind);

/** Returns a line for each field and alternative, such as `memberRequest.request(action="add").address?: string`. */
export function linesOf(path: string, type: JsonType): string[] {
  return type.flatMap(({ kind, fields }) => {
    const tag = fields.find(
      ([name, field]) => /\w$/.test(name) && field.length === 1 && isLiteral(field[0]?.kind),
    );
    const own = tag ? `${path}(${tag[0]}=${tag[1][0]?.kind})` : path;
    const inner = fields
      .filter((field) => field !== tag)
      .flatMap(([name, field]) => linesOf(`${own}.${name}`, field));
    return [`${own}: ${kind}`, ...inner];
  });
}

/** Returns values that together contain every field and alternative, and each object without its optional fields. */
export function samplesOf(type: JsonType, name = ''): unknown[] {
  return type.flatMap(({ kind, fields }): unknown[] => {
    if (isLiteral(kind)) return [JSON.parse(kind)];
    if (kind === 'object') return objectSamples(fields);
    if (kind === 'string')
      return [/address/i.test(name) ? '10.0.0.1:7000' : name === 'host?' ? '10.0.0.1' : 'a'.repeat(32)];
    if (kind !== 'list') return [{ number: 1, boolean: true }[kind] ?? {}];
    const items = samplesOf(fields[0]?.[1] ?? [], name);
    // Some lists are pairs.
    return [items.length === 1 ? [...items, ...items] : items];
  });
}

function objectSamples(fields: Variant['fields']): unknown[] {
  const columns = fields.map(([name, type]) => ({ name, values: samplesOf(type, name) }));
  const row = (at: number, used = columns) =>
    Object.fromEntries(
      used.map(({ name, values }) => [name.replace('?', ''), values.at(at) ?? values.at(-1)]),
    );
  const rows = Array.from({ length: Math.max(1, ...columns.map(({ values }) => values.length)) }, (_, at) =>
    row(at),
  );
  const required = columns.filter(({ name }) => !name.endsWith('?'));
  return required.length === columns.length ? rows : [...rows, row(-1, required)];
}

/**
 * Compares the lines of two recordings. Returns what `later` has dropped, and the fields that it requires although
 * `earlier` does not write them.
 */
export function breakingChanges(earlier: readonly string[], later: readonly string[]): string[] {
  const pathOf = (line: string) => line.split(': ')[0] ?? '';
  const [kept, known] = [new Set(later), new Set(earlier.map(pathOf))];
  const fields = later.filter((line) => line.includes(': '));
  const isNewlyRequired = (path: string) =>
    !known.has(path) && known.has(/^(.+)\.\w+$/.exec(path)?.[1] ?? path);
  return [
    ...earlier.filter((line) => !kept.has(line)).map((line) => `dropped: ${line}`),
    ...fields.filter((line) => isNewlyRequired(pathOf(line))).map((line) => `not optional: ${line}`),
  ];
}
