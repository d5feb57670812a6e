/** Asks the compiler for types, and prints them without the names of helper types. */
import { join } from 'node:path';
import ts from 'typescript';
import { ROOT } from '../paths.mjs';

/** This file exists only in memory. It is in `src`, so that it can import the sources. */
const PROBE = join(ROOT, 'src', 'probe.ts');
const { config } = ts.readConfigFile(join(import.meta.dirname, 'tsconfig.json'), ts.sys.readFile);
const { options } = ts.parseJsonConfigFileContent(config, ts.sys, import.meta.dirname);
const parsed = new Map();

/** Compiles `code`, and returns the checker and the type of each variable that `code` declares, by its name. */
export function compile(code) {
  const host = ts.createCompilerHost(options);
  const parse = host.getSourceFile;
  host.getCurrentDirectory = () => ROOT;
  host.getSourceFile = (path, language) => {
    if (path === PROBE) return ts.createSourceFile(path, code, language);
    if (!parsed.has(path)) parsed.set(path, parse(path, language));
    return parsed.get(path);
  };
  const program = ts.createProgram([PROBE], options, host);
  const file = program.getSourceFile(PROBE);
  const errors = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
  if (errors.length > 0) throw new Error(ts.formatDiagnosticsWithColorAndContext(errors, host));

  const checker = program.getTypeChecker();
  const variables = file.statements
    .filter(ts.isVariableStatement)
    .map(({ declarationList }) => declarationList.declarations[0].name);
  return { checker, types: new Map(variables.map((name) => [name.text, checker.getTypeAtLocation(name)])) };
}

/** The members of a union without `undefined`, or the type itself if it is no union. */
export function alternativesOf(type) {
  return (type.isUnion() ? type.types : [type]).filter(({ flags }) => !(flags & ts.TypeFlags.Undefined));
}

/** Whether a type is `ReplyValue`, the result of a script. It contains itself, so it cannot be written out. */
export const isReplyValue = (type) => type.aliasSymbol?.name === 'ReplyValue';

/** Whether a symbol is declared in one of the files that describe the command methods. */
export const isOfFamily = (symbol) =>
  symbol?.declarations?.[0].getSourceFile().fileName.includes('/src/commands/families/') === true;

/** Whether a property can be omitted. */
export const isOptional = (property) => (property.flags & ts.SymbolFlags.Optional) !== 0;

/** Whether holdfast declares all properties of a type. That is false for `Map`, `Uint8Array` and `AbortSignal`. */
export function isOwnObject(type) {
  const isOwn = ({ declarations = [] }) =>
    declarations.every((node) => node.getSourceFile().fileName.startsWith(join(ROOT, 'src')));
  const properties = type.getProperties();
  return properties.length > 0 && properties.every(isOwn);
}

/** Returns the elements of a tuple, such as a list of parameters. `declared` is the type as the source writes it. */
export function elementsOf(checker, tuple) {
  const { labeledElementDeclarations: labels, elementFlags } = tuple.target;
  return checker.getTypeArguments(tuple).map((type, index) => ({
    name: labels?.[index]?.name.text,
    declared: labels?.[index]?.type,
    type,
    isOptional: (elementFlags[index] & ts.ElementFlags.Optional) !== 0,
  }));
}

/** Returns the docstring of the alias that a parameter is declared with, such as the notation of a `ScoreBound`. */
export function aliasDocumentationOf(checker, declared) {
  if (declared === undefined || !ts.isTypeReferenceNode(declared)) return [];
  let symbol = checker.getSymbolAtLocation(declared.typeName);
  if (symbol.flags & ts.SymbolFlags.Alias) symbol = checker.getAliasedSymbol(symbol);
  // General aliases such as `Bytes` would repeat the same sentence in every entry.
  return isOfFamily(symbol) ? symbol.getDocumentationComment(checker) : [];
}

/** Prints a type with all aliases and interfaces of holdfast written out: `{ member: string; score: number }[]`. */
export function print(checker, type) {
  if (isReplyValue(type)) return 'ReplyValue';
  const texts = alternativesOf(type).map((alternative) => printOne(checker, alternative));
  const distinct = [...new Set(texts.filter((text) => text !== undefined))];
  // The compiler puts `null` first, but a reader looks for the usual result first.
  distinct.sort((a, b) => Number(a === 'null') - Number(b === 'null'));
  return distinct.join(' | ').replace('false | true', 'boolean');
}

function printOne(checker, type) {
  const printAll = (types) => types.map((inner) => print(checker, inner)).join(', ');
  if (checker.isTupleType(type)) {
    const elements = elementsOf(checker, type);
    return `[${elements.map(({ name, type }) => (name ? `${name}: ` : '') + print(checker, type)).join(', ')}]`;
  }
  if (checker.isArrayType(type)) {
    const [element] = checker.getTypeArguments(type);
    const text = print(checker, element);
    const isUnion = element.isUnion() && text.includes(' | ');
    return isUnion ? `(${text})[]` : `${text}[]`;
  }
  const name = type.symbol?.name;
  if (name === 'Uint8Array' || name === 'Buffer') return name;
  if (name === 'Map' || name === 'ReadonlyMap') return `Map<${printAll(checker.getTypeArguments(type))}>`;
  const values = type.flags & ts.TypeFlags.Object && type.getStringIndexType();
  if (values) return `Record<string, ${print(checker, values)}>`;
  if (!isOwnObject(type)) return checker.typeToString(type).replaceAll('"', "'");
  // `Pairs` has a member that lets interfaces pass as a record. To a reader, it is the same as that record.
  if (type.getProperties().some(({ name }) => name.startsWith('__@'))) return undefined;
  const fields = type.getProperties().flatMap((property) => {
    const text = print(checker, checker.getTypeOfSymbol(property));
    return text === '' || text === 'never'
      ? []
      : `${property.name}${isOptional(property) ? '?' : ''}: ${text}`;
  });
  return `{ ${fields.join('; ')} }`;
}
