/** Writes the API reference of the Redis commands: a page for each file of `src/commands/families`. */
import { basename } from 'node:path';
import { writePage } from '../pages.mjs';
import { API } from '../paths.mjs';
import { readCommands } from './signatures.mjs';
import {
  aliasDocumentationOf,
  alternativesOf,
  isOptional,
  isOwnObject,
  isReplyValue,
  print,
} from './types.mjs';

const INTRODUCTION = `A \`Store\` returns a promise of each result, and a \`Keyspace\` the result itself. Their \`bytes\` variants
return Buffers instead of strings. See [Commands](/reference/commands.md) for what all commands have in common.`;

const familyOf = (symbol) => basename(symbol.declarations[0].getSourceFile().fileName, '.ts');
const code = (text) => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);

/** Writes the pages. Returns the address of each command on the site, by the name of its method. */
export function writeCommands() {
  const commands = readCommands().sort((a, b) => a.symbol.name.localeCompare(b.symbol.name));
  const placeOf = (family) => `${API}/commands/${family}.md`;
  const addresses = new Map(
    commands.map(({ symbol }) => [symbol.name, `${placeOf(familyOf(symbol))}#${symbol.name.toLowerCase()}`]),
  );
  const linkNames = (text) =>
    text.replaceAll(/\{@link ([\w.]+)\s*\}/g, (_, name) =>
      addresses.has(name) ? `[${code(name)}](/${addresses.get(name)})` : code(name),
    );

  for (const family of new Set(commands.map(({ symbol }) => familyOf(symbol)))) {
    const own = commands.filter(({ symbol }) => familyOf(symbol) === family);
    const title = family[0].toUpperCase() + family.slice(1).replaceAll('-', ' ');
    const parts = [`# ${title}`, INTRODUCTION, ...remarksOf(own), ...own.flatMap(entryOf)];
    writePage(placeOf(family), linkNames(`${parts.join('\n\n')}\n`));
  }
  return addresses;
}

const textOf = (parts = []) => parts.map(({ text }) => text).join('');

/** The docstrings of the interfaces, without their first paragraph, which only repeats the title of the page. */
function remarksOf(commands) {
  const names = new Set(commands.map(({ symbol }) => symbol.declarations[0].parent.name));
  const [{ checker }] = commands;
  return [...names].flatMap((name) =>
    textOf(checker.getSymbolAtLocation(name).getDocumentationComment(checker)).split('\n\n').slice(1),
  );
}

/** The paragraphs and tables for one command. */
function entryOf(command) {
  const { symbol, checker, forms } = command;
  const calls = forms.map((parameters) => {
    const names = parameters.map(({ name, isOptional }) => (isOptional ? `${name}?` : name));
    return `await store.${symbol.name}(${names.join(', ')})`;
  });
  const tags = symbol.getJsDocTags(checker).map(({ name, text }) => {
    if (name === 'example') return `\`\`\`ts\n${textOf(text)}\n\`\`\``;
    return `**${name[0].toUpperCase()}${name.slice(1)}** ${textOf(text)}`;
  });
  return [
    `## ${symbol.name}`,
    `\`\`\`ts\n${calls.join('\n')}\n\`\`\``,
    textOf(symbol.getDocumentationComment(checker)),
    ...argumentsOf(command),
    ...resultsOf(command),
    ...resultFieldsOf(command),
    ...tags,
  ];
}

function argumentsOf({ checker, forms }) {
  const rows = forms.flat().flatMap(({ name, type, declared }) => {
    const meaning = textOf(aliasDocumentationOf(checker, declared));
    const fields = fieldRows(checker, type, `${name}.`);
    const isOneObject = alternativesOf(type).length === 1 && isOwnObject(alternativesOf(type)[0]);
    return isOneObject ? fields : [[code(name), code(print(checker, type)), meaning], ...fields];
  });
  return table(['Argument', 'Type', 'Meaning'], rows);
}

function resultsOf({ resultChecker: checker, results }) {
  const cases = new Map();
  for (const { conditions, type } of results) {
    const text = print(checker, type);
    const label = conditions.length === 0 ? 'by default' : `with ${conditions.map(code).join(' and ')}`;
    cases.set(text, cases.has(text) ? `${cases.get(text)}, or ${label}` : label);
  }
  const rows = [...cases].map(([text, label]) => [label, code(text)]);
  return rows.length === 1 ? [`**Result** ${rows[0][1]}`] : table(['Call', 'Result'], rows);
}

function resultFieldsOf({ resultChecker: checker, results }) {
  const rows = results.flatMap(({ type }) => fieldRows(checker, type, ''));
  return table(['Field of the result', 'Type', 'Meaning'], rows);
}

/** A row for each property of the objects in a type, also if they are in a union or an array. */
function fieldRows(checker, type, prefix) {
  if (isReplyValue(type)) return [];
  return alternativesOf(type).flatMap((alternative) => {
    if (checker.isArrayType(alternative))
      return fieldRows(checker, checker.getTypeArguments(alternative)[0], prefix);
    if (!isOwnObject(alternative)) return [];
    return alternative.getProperties().flatMap((property) => {
      const text = print(checker, checker.getTypeOfSymbol(property));
      if (text === '' || text === 'never') return [];
      const name = `${prefix}${property.name}${isOptional(property) ? '?' : ''}`;
      return [[code(name), code(text), textOf(property.getDocumentationComment(checker))]];
    });
  });
}

/** Returns a list with one table, or an empty list if there are no rows. Omits repeated rows and empty columns. */
function table(titles, rows) {
  if (rows.length === 0) return [];
  const columns = [...titles.keys()].filter((column) => rows.some((row) => row[column] !== ''));
  const line = (row) =>
    `| ${columns.map((column) => row[column].replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
  return [[line(titles), line(titles.map(() => '---')), ...new Set(rows.map(line))].join('\n')];
}
