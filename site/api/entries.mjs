/** Writes the API reference of the entry points with typedoc. `commands.mjs` adds the Redis commands. */
import { join } from 'node:path';
import { Application, Converter, ReflectionKind } from 'typedoc';
import ts from 'typescript';
import { API, PAGES, ROOT } from '../paths.mjs';
import { isOfFamily } from './types.mjs';

/** The name under which a program imports each file of `src`. */
const ENTRIES = {
  index: 'holdfast',
  'entries/rdb': 'holdfast/rdb',
  'entries/ioredis': 'holdfast/ioredis',
  'entries/node-redis': 'holdfast/node-redis',
  'testing/index': 'holdfast/testing',
  'testing/ioredis-mock/index': 'holdfast/testing/ioredis-mock',
  'entries/console': 'holdfast/console',
};

const OPTIONS = {
  entryPoints: Object.keys(ENTRIES).map((name) => join(ROOT, 'src', `${name}.ts`)),
  tsconfig: join(import.meta.dirname, 'tsconfig.json'),
  // `npm run check` reports errors of types, with the compiler that builds the package.
  skipErrorChecking: true,
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  readme: 'none',
  logLevel: 'Error',
  groupOrder: ['Functions', 'Classes', 'Constructors', 'Properties', 'Accessors', 'Methods', '*'],
  plugin: ['typedoc-plugin-markdown'],
  out: join(PAGES, API),
  cleanOutputDir: false,
  entryFileName: 'index',
  membersWithOwnFile: ['Class'],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  expandObjects: true,
  parametersFormat: 'table',
  propertiesFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeAliasPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true, hideSources: true },
  pageTitleTemplates: { member: ({ rawName }) => rawName.split('<')[0] },
};

/** Writes a page for each entry point and for each class. */
export async function writeEntries() {
  const app = await Application.bootstrapWithPlugins(OPTIONS);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    // typedoc names an `index.ts` in a folder after that folder.
    for (const entry of context.project.children)
      entry.name = ENTRIES[entry.name] ?? ENTRIES[`${entry.name}/index`];
    removeCommands(context);
    removeForeignExports(context);
    restoreClasses(context);
  });
  const project = await app.convert();
  if (project === undefined) throw new Error('typedoc could not read the sources');
  for (const reflection of Object.values(project.reflections)) hideOrigin(reflection);
  await app.generateOutputs(project);
  if (app.logger.hasErrors()) throw new Error('typedoc could not write the API reference');
}

/** Replaces the command methods of each class by one link. They would bury its other methods, and fill the search. */
function removeCommands(context) {
  const owners = new Set();
  for (const method of context.project.getReflectionsByKind(ReflectionKind.Method)) {
    if (!isOfFamily(context.getSymbolFromReflection(method))) continue;
    owners.add(method.parent);
    context.project.removeReflection(method);
  }
  const text =
    '\n\nThe methods for Redis commands have their own pages: see [Commands](/reference/commands.md).';
  for (const owner of owners) owner.comment?.summary.push({ kind: 'text', text });
}

/** Removes the names that the replacement for ioredis-mock only passes on from ioredis. They have no docstring. */
function removeForeignExports({ project }) {
  for (const variable of project.getReflectionsByKind(ReflectionKind.Variable)) {
    if (variable.comment === undefined) project.removeReflection(variable);
  }
}

/**
 * typedoc takes a class for an interface if only its type is exported, as with `Lock` and `Members`. As a class, it gets
 * its own page, on which its methods are easier to find.
 */
function restoreClasses(context) {
  for (const reflection of context.project.getReflectionsByKind(ReflectionKind.Interface)) {
    if (context.getSymbolFromReflection(reflection)?.flags & ts.SymbolFlags.Class)
      reflection.kind = ReflectionKind.Class;
  }
}

/** Removes "Inherited from" and "Implementation of", which would be two more sections under most methods. */
function hideOrigin(reflection) {
  reflection.inheritedFrom = undefined;
  reflection.implementationOf = undefined;
  reflection.overwrites = undefined;
}
