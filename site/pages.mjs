/**
 * Copies the pages of `docs` for VitePress. The pages are written for a reader of the repository, so they also link to
 * files outside of `docs`, such as a test or a Dockerfile. The site has to work offline, so each of these files becomes
 * a page, too.
 */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { homePage } from './home.mjs';
import { BENCHMARK, PAGES, ROOT } from './paths.mjs';

const HOME = 'README.md';
/** The table of contents. It lists all other pages in groups, and the sidebar is made from that list. */
export const CONTENTS = 'docs/README.md';
/** Matches a link that has no scheme and names a file, and captures the path without the anchor. */
const RELATIVE_LINK = /(?<=\]\()(?!\w+:)[^)#\s]+(?=[)#]| ")/g;
const NOT_LISTED = ['node_modules', 'package-lock.json', 'target'];
/** Languages of the syntax highlighter by the extension of a file. Other files are shown as plain text. */
const LANGUAGES = { '.ts': 'ts', '.mjs': 'js', '.cjs': 'js', '.yaml': 'yaml', '.yml': 'yaml' };

const read = (path) => readFileSync(join(ROOT, path), 'utf8');
const isImage = (path) => /\.(svg|png)$/.test(path);

/** Writes a file for VitePress. `place` is relative to the root of the site. */
export function writePage(place, text) {
  mkdirSync(dirname(join(PAGES, place)), { recursive: true });
  writeFileSync(join(PAGES, place), text);
}

/** Returns the place on the site for a path in the repository. */
export function placeOf(path) {
  if (path === HOME) return 'index.md';
  if (path === CONTENTS) return 'contents.md';
  const place = path.startsWith('docs/') ? path.slice('docs/'.length) : `repository/${path}`;
  if (path.endsWith('.md') || isImage(path)) return place;
  // The router of VitePress takes an address such as `alerts.yml.html` for a download.
  return `${place.replace(/\/$/, '').replaceAll('.', '-')}.md`;
}

/** Returns the Markdown for a page, a source file or a folder. Its links are relative to the parent folder of `path`. */
function markdownOf(path) {
  if (path === HOME) return homePage(read(path), CONTENTS);
  if (path.endsWith('.md')) return read(path);
  const head = `---\nsearch: false\n---\n\n# ${path}\n\n`;
  if (statSync(join(ROOT, path)).isDirectory()) {
    const names = readdirSync(join(ROOT, path)).filter((name) => !NOT_LISTED.includes(name));
    return head + names.map((name) => `- [${name}](${posix.basename(path)}/${name})\n`).join('');
  }
  const fence = '````';
  return `${head}${fence}${LANGUAGES[posix.extname(path)] ?? 'text'}\n${read(path)}${fence}\n`;
}

/** Applies `change` to the parts of a page that are not code blocks. */
function changeProse(markdown, change) {
  const parts = markdown.split(/^(````.*?^````|```.*?^```)$/ms);
  return parts.map((part, index) => (index % 2 === 0 ? change(part) : part)).join('');
}

/** Turns the names of methods in the list of commands into links to their entries in the API reference. */
function linkCommands(prose, commandPages) {
  return prose.replaceAll(/(?<!\[)`(\w+)`/g, (code, name) =>
    commandPages.has(name) ? `[${code}](/${commandPages.get(name)})` : code,
  );
}

/**
 * Points the links to the recorded benchmark run at its report. Without a `target`, the router of VitePress would look
 * for the report among its own pages.
 */
function linkReport(prose, path) {
  const report = posix.relative(posix.dirname(placeOf(path)), `${BENCHMARK}/index.html`);
  return prose.replaceAll(/\[([^\]]+)\]\(([^)]+)\)/g, (whole, text, link) =>
    posix.join(posix.dirname(path), link) === BENCHMARK
      ? `<a href="${report}" target="_self">${text}</a>`
      : whole,
  );
}

/**
 * Copies the home page and everything that can be reached from it.
 *
 * @param commandPages - The address of each command in the API reference, by the name of its method.
 */
export function copyPages(commandPages) {
  writePage('public/icon.svg', read('src/console/page/icon.svg'));
  // The loop also visits the paths that are added while it runs.
  const paths = new Set([HOME, CONTENTS]);
  for (const path of paths) {
    if (isImage(path)) {
      writePage(placeOf(path), readFileSync(join(ROOT, path)));
      continue;
    }
    const follow = (link) => {
      const target = posix.join(posix.dirname(path), link);
      paths.add(target);
      return `./${posix.relative(posix.dirname(placeOf(path)), placeOf(target))}`;
    };
    const markdown = changeProse(markdownOf(path), (prose) => {
      const linked = linkReport(prose, path).replaceAll(RELATIVE_LINK, follow);
      return path === 'docs/reference/commands.md' ? linkCommands(linked, commandPages) : linked;
    });
    // The syntax highlighter does not know these two names for JavaScript.
    writePage(placeOf(path), markdown.replaceAll(/^```[cm]js$/gm, '```js'));
  }
}
