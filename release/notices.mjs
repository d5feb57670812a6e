// Collects the licenses of the libraries that are compiled into the addon.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

const LICENSE_FILE = /^(licen[cs]e|copying|notice)/i;

/** cargo does not list the standard library. All of its parts are offered under the MIT license, whose text is above. */
const RUST = `The standard library of Rust, with addr2line, gimli, miniz_oxide, object and rustc-demangle (MIT)
The Rust Project Developers, and the authors of these crates
https://github.com/rust-lang/rust
`;

const fileOf = (crate, path) => readFileSync(join(dirname(crate.manifest_path), path), 'utf8');

function noticeOf(crate) {
  const { name, version, license, authors, repository } = crate;
  // Search recursively, because vendored C libraries keep their licenses in subdirectories.
  const folder = dirname(crate.manifest_path);
  const texts = readdirSync(folder, { recursive: true })
    .filter((path) => LICENSE_FILE.test(basename(path)) && statSync(join(folder, path)).isFile())
    .sort()
    .map((path) => fileOf(crate, path));
  return [`${name} ${version} (${license})`, ...authors, repository, '', ...new Set(texts)].join('\n');
}

/** Returns the notices for the addons of these Rust targets. */
export function notices(targets) {
  const platforms = targets.map((target) => `--filter-platform=${target}`);
  const printed = execFileSync('cargo', ['metadata', '--format-version=1', '--features=node', ...platforms], {
    cwd: resolve(import.meta.dirname, '../native'),
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  const { packages, resolve: graph } = JSON.parse(printed);
  const used = new Set([graph.root]);
  for (const id of used) {
    for (const dependency of graph.nodes.find((node) => node.id === id).deps) {
      if (dependency.dep_kinds.some(({ kind }) => kind === null)) used.add(dependency.pkg);
    }
  }
  used.delete(graph.root);
  const header = fileOf(
    packages.find(({ name }) => name === 'lua-src'),
    'lua-5.1.5/lua.h',
  );
  const lua = `Lua 5.1.5 (MIT)\n\n${header.match(/^\* Copyright.*SOFTWARE\.$/ms)[0].replace(/^\* ?/gm, '')}\n`;
  return [lua, RUST, ...packages.filter(({ id }) => used.has(id)).map(noticeOf)].join(
    `\n${'='.repeat(80)}\n`,
  );
}
