/** Source rules that `biome.jsonc` cannot express, mostly because they resolve paths or read Rust. Each rule comes with an example that breaks it. */
import { describe, expect, test } from 'vitest';
import { catchAlls } from './tidy/handlers.ts';
import {
  addonLoaders,
  folderCycles,
  importDirections,
  mixedBuilds,
  nodeApiUses,
  privateImports,
  rustImportDirections,
  rustPlatformUses,
  unguardedExports,
  unreachable,
} from './tidy/imports.ts';
import { CHOOSERS, partialModeImports } from './tidy/partial-imports.ts';
import { uncheckedSkips } from './tidy/skips.ts';
import { htmlFromText, machinePaths, outsidePaths, registryAddresses, vagueCodes } from './tidy/text.ts';
import { readTree, type SourceFile } from './tidy/tree.ts';

interface Rule {
  readonly name: string;
  check(file: SourceFile): string[];
  /** Files that break the rule. */
  readonly broken: readonly SourceFile[];
  /** Files that look alike, and keep it. */
  readonly kept: readonly SourceFile[];
}

const file = (path: string, text: string): SourceFile => ({ path, text });

const RULES: readonly Rule[] = [
  {
    name: 'no handler hides a bug',
    check: catchAlls,
    broken: [
      'try { work(); } catch {}',
      'try { work(); } catch (error) { retry(messageOf(error)); }',
      "try { work(); } catch (error) { throw new HoldfastError('CORRUPT', messageOf(error)); }",
      'try { work(); } catch (error) { fail(other); }',
      'try { work(); } catch {\n  // It does not matter.\n}',
      'work().catch(() => {});',
      'work()?.catch(messageOf);',
      'work().then(done, done);',
      'await Promise.allSettled(all);',
    ].map((text) => file('src/store/store.ts', text)),
    kept: [
      "try { work(); } catch (error) { if (codeOf(error) !== 'ENOENT') throw error; }",
      "try { work(); } catch (error) { throw fileError('read', path, error); }",
      'try { work(); } catch (error) { rethrowBug(error); retry(); }',
      'try { work(); } catch (error) { this.#fault(failureOf(error)); }',
      'try { listener(); } catch {\n  // Catch-all: the listener belongs to the application.\n}',
      '// Catch-all: the caller awaits the same promise.\nwork.catch(() => {});',
      'work().catch(logBug);',
      'work().then(resolve, reject);',
    ].map((text) => file('src/store/store.ts', text)),
  },
  {
    name: 'imports go down',
    check: importDirections,
    broken: [
      file('src/raft/log.ts', "import { native } from '../native/addon.ts';"),
      file('src/raft/log.ts', "import { readFileSync } from 'node:fs';"),
      file('src/commands/families/table.ts', "import type { Store } from '../../store/store.ts';"),
      file('src/store/store.ts', "const { main } = await import('../cli/main.ts');"),
      file('src/novelty/new.ts', ''),
    ],
    kept: [
      file('src/raft/log.ts', "import type { Entry } from './types.ts';"),
      file('src/store/store.ts', "export { x } from '../engine/router.ts';"),
    ],
  },
  {
    name: 'examples use only the public entries',
    check: privateImports,
    broken: [
      file('examples/demo/main.ts', "export { native } from '../../dist/native/addon.js';"),
      file('examples/demo/live/peer.ts', "import type { Store } from '../../../src/store/store.ts';"),
      file('examples/apps/shop.js', "const { open } = await import('../../dist/index.js');"),
      file('examples/service/config.cjs', 'require("../../dist/index.cjs");'),
      file('examples/demo/page/main.tsx', "import { codeOf } from '../../../src/base/kinds.ts';"),
    ],
    kept: [
      file('examples/demo/live/server.ts', "import { consoleHandler } from 'holdfast/console';"),
      file('examples/demo/live/peer.ts', "import { codeOf } from '../failure.ts';"),
      file('examples/demo/page/main.tsx', "import { App } from '../../../src/console/page/shell/app.tsx';"),
    ],
  },
  {
    name: 'the default path does not import the code for partial replication',
    check: partialModeImports,
    broken: [
      file('src/cluster/app/peer.ts', "import { SaveJob } from '../partial-protocol.ts';"),
      file('src/cluster/protocol.ts', "import { OWN_ROWS } from './partial/vote-rules.ts';"),
      file('src/store/store.ts', "import type { Borrower } from './cluster/partial/app/borrow.ts';"),
      file('src/cli/status.ts', "const { Moves } = await import('../cluster/partial/moves.ts');"),
    ],
    kept: [
      file('src/store/open/open.ts', "await import('../cluster/partial/app/partial-engine.ts');"),
      file('src/cli/status.ts', "import { moveText } from '../status/partial.ts';"),
      file('src/cluster/protocol.ts', "import type { PartialModeNotice } from './partial-protocol.ts';"),
    ],
  },
  {
    name: 'Rust modules use lower layers',
    check: rustImportDirections,
    broken: [
      file('native/src/structure/listpack.rs', 'use crate::value::Element;'),
      file('native/src/heap.rs', 'use crate::{clock, keyspace::{Db, Keyspace}};'),
      file('native/src/rdb/filter.rs', 'let all = crate::command::parse(text);'),
      file('native/src/novelty.rs', ''),
    ],
    kept: [
      file('native/src/keyspace/mod.rs', 'use crate::{clock, value::{Value, hash}};'),
      file('native/src/value/mod.rs', '/// See [`crate::keyspace`].'),
      file(
        'native/src/keyspace/cron.rs',
        '#[cfg(test)]\nmod tests {\n    use crate::command::execute_now;\n}',
      ),
      file('native/src/rdb/tests/files.rs', 'use crate::command::execute_now;'),
    ],
  },
  {
    name: 'one file loads the addon',
    check: addonLoaders,
    broken: [file('src/rdb/reader.ts', "require('../../build/holdfast.linux-x64-gnu.node')")],
    kept: [file('src/native/addon.ts', "require('../../build/holdfast.linux-x64-gnu.node')")],
  },
  {
    name: 'one folder names Node-API',
    check: nodeApiUses,
    broken: [file('native/src/keyspace/mod.rs', 'use napi::Env;')],
    kept: [file('native/src/binding/mod.rs', 'use napi::Env;')],
  },
  {
    name: 'one Rust module depends on the operating system',
    check: rustPlatformUses,
    broken: [
      file('native/src/clock.rs', 'unsafe { libc::clock_gettime(clock, &mut time) };'),
      file('native/src/rdb/write/file.rs', 'use std::os::unix::fs::OpenOptionsExt;'),
      file('native/src/heap.rs', '#[cfg(all(not(fuzzing), target_os = "linux"))]'),
      file('native/src/binding/mod.rs', 'if cfg!(windows) {'),
    ],
    kept: [
      file('native/src/platform/unix/clock.rs', 'unsafe { libc::clock_gettime(clock, &mut time) };'),
      file('native/src/rdb/tests/file.rs', 'assert_eq!(code, libc::EINVAL);'),
      file('native/src/structure/bits.rs', '#[cfg(target_arch = "x86_64")]\nfn pairs() { bytes.windows(2) }'),
    ],
  },
  {
    name: 'exported functions catch panics',
    check: unguardedExports,
    broken: [
      file('native/src/binding/files/rdb.rs', '#[napi]\npub fn load() {}'),
      file('native/src/binding/files/rdb.rs', '    #[napi(getter)]\n    pub fn keys(&self) -> f64 {'),
      file('native/src/binding/files/rdb.rs', '#[napi]\npub struct Loader;'),
    ],
    kept: [
      file('native/src/binding/files/rdb.rs', '#[napi(getter, catch_unwind)]\npub fn keys(&self) -> f64 {'),
      file('native/src/binding/files/rdb.rs', '#[napi(custom_finalize)]\npub struct Loader;'),
    ],
  },
  {
    name: 'the page of the console makes no HTML from text',
    check: htmlFromText,
    broken: [
      file('src/console/page/a.tsx', '<p dangerouslySetInnerHTML={{ __html: key }} />'),
      file('src/console/page/a.ts', 'cell.innerHTML = key;'),
      file('src/console/page/a.tsx', '<p style="color: red" />'),
    ],
    kept: [file('src/console/page/a.tsx', '<p style={{ width }}>{key}</p>')],
  },
  {
    name: 'an error of ours has a specific code',
    check: vagueCodes,
    broken: [
      file('src/store/store.ts', "throw new HoldfastError(\n  'ERR',\n  'no member',\n);"),
      file('src/store/store.ts', "new HoldfastError(codeOf(cause) ?? 'ERR', text)"),
      file('src/store/store.ts', "new HoldfastError('UNHEARD_OF', text)"),
    ],
    kept: [
      file('src/store/store.ts', "new HoldfastError('NOT_FOUND', text); errorOfLine('ERR syntax error');"),
    ],
  },
  {
    name: 'a test uses either the sources or the build',
    check: mixedBuilds,
    broken: ['../dist/b.js', 'holdfast', 'holdfast/rdb'].map((build) =>
      file('test/a.test.ts', `import { a } from '../src/a.ts';\nimport { b } from '${build}';`),
    ),
    kept: [
      file('test/a.test.ts', "import type { A } from '../src/a.js';\nimport { b } from '../dist/b.js';"),
    ],
  },
  {
    name: 'lock files name no registry',
    check: registryAddresses,
    broken: [
      file('package-lock.json', '"resolved": "https://registry.example/x.tgz"'),
      file('native/Cargo.lock', 'source = "registry+https://crates.example/index"'),
    ],
    kept: [file('native/Cargo.lock', 'source = "registry+https://github.com/rust-lang/crates.io-index"')],
  },
  {
    name: 'nothing names a machine',
    check: machinePaths,
    broken: [file('src/store/store.ts', "const dir = '/home/ann/data';"), file('README.md', 'see /root/x')],
    kept: [file('src/store/store.ts', "import x from './work/home.ts'; // https://example.org/home/page")],
  },
  {
    name: 'nothing names a folder beside the checkout',
    check: outsidePaths,
    broken: [
      file('test/rdb/fixtures.ts', "new URL('../../../dumps', import.meta.url)"),
      file('native/src/rdb/tests/fixtures.rs', 'native.join("../../dumps")'),
      file('native/fuzz/src/bin/seeds.rs', 'fuzz.join("../../../dumps")'),
      file('bench/README.md', 'npm run bench -- --builds ../other'),
      file('.github/workflows/test.yml', 'run: node ../project/main.mjs'),
    ],
    kept: [
      file('native/src/rdb/tests/fixtures.rs', 'native.join("../test/rdb")'),
      file('docs/design.md', '[setup](../CONTRIBUTING.md)'),
      file('README.md', 'npm install ../holdfast/build/npm/holdfast.tgz'),
    ],
  },
  {
    name: 'CI requires whatever a test needs to run',
    check: uncheckedSkips,
    broken: [
      "test.skipIf(process.getuid?.() === 0)('a', run);",
      "const can = has('tini') && spawnSync('x').status === 0;\ndescribe.runIf(IS_LONG && can)('a', run);",
      "test('a', { skip: !existsSync(path) }, run);",
      'const row = { isMissing: !existsSync(path) };',
      "test('a', ({ skip }) => skip());",
      "test.skip('a', run);",
      'beforeEach((context) => context.skip());',
      'beforeEach((context) => context.skip(!existsSync(path)));',
    ].map((text) => file('test/new.test.ts', text)),
    kept: [file('test/new.test.ts', "const can = has('tini');\ntest.runIf(IS_LONG && can)('a', run);")],
  },
];

const tree = readTree();

describe.each(RULES)('$name', ({ check, broken, kept }) => {
  test('in every file', () => {
    expect(tree.flatMap(check)).toEqual([]);
  });

  test('is noticed when it is broken', () => {
    for (const example of broken) expect(check(example), example.text.slice(0, 60)).not.toEqual([]);
    for (const example of kept) expect(check(example), example.text.slice(0, 60)).toEqual([]);
  });
});

test('each file that may choose the code for partial replication does so', () => {
  const choosing = tree.filter(
    ({ path, text }) => path in CHOOSERS && partialModeImports({ path: 'src/other.ts', text }).length > 0,
  );
  expect(choosing.map(({ path }) => path).sort()).toEqual(Object.keys(CHOOSERS).sort());
});

describe('no folders import each other', () => {
  test('holds at every depth', () => {
    expect(folderCycles(tree)).toEqual([]);
  });

  test('is noticed when it is broken, also by a type or by way of a third folder', () => {
    const open = [
      file('src/resp-server/client.ts', "import type { User } from './acl/rules.ts';"),
      file('src/resp-server/acl/rules.ts', "import { GEO } from '../reference/groups/geo.ts';"),
      file('src/resp-server/reference/groups/geo.ts', "import { entry } from '../entry.ts';"),
    ];
    expect(folderCycles(open)).toEqual([]);
    const closedBy = (text: string) =>
      folderCycles([...open, file('src/resp-server/reference/catalog.ts', text)]);
    expect(closedBy("import type { Run } from '../command.ts';")).toHaveLength(3);
    expect(closedBy("export { GEO } from './groups/geo.ts';")).toHaveLength(2);
  });
});

describe('everything is in use', () => {
  test('every source file is reached from an entry', () => {
    expect(unreachable(tree)).toEqual([]);
  });

  test('is noticed when it is broken', () => {
    const files = [
      file('src/index.ts', "export { a } from './a.ts';"),
      file('src/a.ts', "new Worker(new URL('./worker.js', import.meta.url))"),
      file('src/worker.ts', ''),
      file('src/forgotten.ts', ''),
    ];
    expect(unreachable(files)).toEqual(['src/forgotten.ts: nothing imports it']);
  });
});

test('the tree has been read', () => {
  const paths = tree.map(({ path }) => path);
  for (const path of [
    'src/index.ts',
    'src/console/page/main.tsx',
    'src/console/page/styles/main.css',
    'native/src/lib.rs',
    'package-lock.json',
    'native/Cargo.lock',
    '.ci/run',
  ]) {
    expect(paths).toContain(path);
  }
});

test('the table of folders in docs/design.md is complete', () => {
  const page = tree.find(({ path }) => path === 'docs/design.md')?.text ?? '';
  const firstColumn = page.match(/^\| `src\/[^|]+/gm)?.join() ?? '';
  const listed: string[] = firstColumn.match(/src\/[\w/-]+\/(?=`)/g) ?? [];
  const sources = tree.map(({ path }) => path).filter((path) => path.startsWith('src/'));
  const folders = [...new Set(sources.map((path) => path.replace(/[^/]+$/, '')))];
  // A row also describes the subfolders of its folder, unless one of them has its own row.
  const leaves = listed.filter((row) => !listed.some((other) => other !== row && other.startsWith(row)));
  const isDescribed = (folder: string) =>
    listed.includes(folder) || leaves.some((row) => folder.startsWith(row));
  expect(folders.filter((folder) => folder !== 'src/' && !isDescribed(folder))).toEqual([]);
  expect(listed.filter((row) => !sources.some((path) => path.startsWith(row)))).toEqual([]);
});

// A renamed file would otherwise silently drop out of its tier.
test('vitest.config.ts names tests that exist', () => {
  const config = tree.find(({ path }) => path === 'vitest.config.ts')?.text ?? '';
  const named = [...config.matchAll(/'(test\/[\w/-]+\/)\{?([\w,-]+)\}?\.test\.ts'/g)].flatMap(
    ([, folder, names = '']) => names.split(',').map((name) => `${folder}${name}.test.ts`),
  );
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter((name) => !tree.some(({ path }) => path === name))).toEqual([]);
});

describe('the rules of the protocol', () => {
  const pages = tree.filter(({ path }) => /^docs\/consensus(\/.*)?\.md$/.test(path));
  const code = tree.filter(({ path }) => /^(src|native|test)\/.*\.(ts|rs)$/.test(path));
  /** Returns each text that a group of `pattern` captures in `files`. */
  const captured = (files: readonly SourceFile[], pattern: RegExp) =>
    files.flatMap(({ text }) =>
      [...text.matchAll(pattern)].flatMap((match) => match.slice(1).filter(Boolean)),
    );
  const rules = captured(pages, /<a id="([a-z]+\d+)"/g).map((id) => id.toUpperCase());

  test('are each on one page', () => {
    expect(pages.length).toBeGreaterThan(1);
    expect(rules.filter((id, at) => rules.indexOf(id) !== at)).toEqual([]);
  });

  test('exist if the code or a page of the protocol cites them', () => {
    const cited = [
      ...captured(code, /\b(?:rules?|and|to) ([A-Z]{1,2}\d+)\b/g),
      ...captured(pages, /\b([A-Z]\d+|T[A-Z]\d+)\b/g),
    ];
    expect(cited.length).toBeGreaterThan(50);
    expect(cited.filter((id) => !rules.includes(id))).toEqual([]);
  });

  // Only docs/consensus.md numbers its sections. Other numbers in comments refer to papers.
  test('have the sections that the code cites', () => {
    const sections = captured(pages, /^#+ ([\d.]*\d)/gm);
    const cited = captured(code, /\b[Ss]ections? (2\.[\d.]*\d)(?: and (2\.[\d.]*\d))?/g);
    expect(cited.length).toBeGreaterThan(20);
    expect(cited.filter((number) => !sections.includes(number))).toEqual([]);
  });
});
