/**
 * Checks the finished site. VitePress checks that linked pages exist, but not their anchors, and it does not see the
 * sidebar. This check reads the HTML, so it also covers the pages that are generated.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Stands for the server, so that `URL` can resolve relative links. */
const ORIGIN = 'http://site.invalid';
const REFERENCE = /<(\w+)\s[^>]*?\b(?:href|src)="([^"]*)"/g;

/**
 * Throws if a page in `folder` links to a missing file or anchor, or loads anything from another server. `base` is the
 * path at which the folder is served, and ends with a slash.
 */
export function checkLinks(folder, base) {
  const names = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.html'));
  const pages = new Map(names.map((name) => [base + name, readFileSync(join(folder, name), 'utf8')]));

  const problemOf = (tag, url) => {
    if (url.protocol === 'data:') return undefined;
    if (url.origin !== ORIGIN) return tag === 'a' ? undefined : 'needs the network';
    const path = decodeURIComponent(url.pathname).replace(/\/$/, '/index.html');
    if (!path.startsWith(base)) return `is outside of ${base}`;
    if (!pages.has(path))
      return existsSync(join(folder, path.slice(base.length))) ? undefined : 'does not exist';
    const anchor = decodeURIComponent(url.hash.slice(1));
    return anchor === '' || pages.get(path).includes(` id="${anchor}"`) ? undefined : 'has no such anchor';
  };

  const problems = new Set();
  for (const [path, html] of pages) {
    for (const [, tag, link] of html.matchAll(REFERENCE)) {
      const problem = problemOf(tag, new URL(link, ORIGIN + path));
      if (problem !== undefined) problems.add(`${path}: ${link} ${problem}`);
    }
  }
  if (problems.size > 0) throw new Error(`the site has broken links:\n${[...problems].join('\n')}`);
  console.log(`The links of ${pages.size} pages are intact.`);
}
