/** The sidebar. Its groups and their order are those of the table of contents, so a new page is listed in one place. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { CONTENTS, placeOf } from '../pages.mjs';
import { API, PAGES, ROOT } from '../paths.mjs';

/** Matches a row of a table that begins with a link. */
const ROW = /^\| \[([^\]]+)\]\(([^)]+)\)/gm;

/** VitePress does not render Markdown in the sidebar, or in the links to the previous and the next page. */
const labelOf = (markdown) => markdown.replaceAll(/[`\\]/g, '').replaceAll('<', '&lt;');

/** An item for a generated page, with the title of that page. */
function itemOf(place) {
  const [, text] = /^# (.+)$/m.exec(readFileSync(join(PAGES, place), 'utf8'));
  return { text: labelOf(text), link: `/${place}` };
}

const itemsIn = (folder) => readdirSync(join(PAGES, folder)).map((name) => itemOf(`${folder}/${name}`));

/** The sidebar of the API reference. Inside the other sidebar, its pages would be two screens down. */
function apiGroups() {
  const groupOf = (entry, items) => ({ ...itemOf(`${API}/${entry}/index.md`), items });
  return [
    { items: [{ text: 'All pages', link: `/${placeOf(CONTENTS)}` }, itemOf(`${API}.md`)] },
    { text: 'Redis commands', items: itemsIn(`${API}/commands`) },
    groupOf('holdfast', itemsIn(`${API}/holdfast/classes`)),
    groupOf('holdfast/rdb', itemsIn(`${API}/holdfast/rdb/classes`)),
    groupOf('holdfast/ioredis', []),
    groupOf('holdfast/node-redis', []),
    groupOf('holdfast/testing', itemsIn(`${API}/holdfast/testing/classes`)),
    groupOf('holdfast/testing/ioredis-mock', []),
    groupOf('holdfast/console', []),
  ];
}

/** A group for each section of the table of contents. */
function contentsGroups() {
  const sections = readFileSync(join(ROOT, CONTENTS), 'utf8').split(/^## /m).slice(1);
  return sections.map((section) => ({
    text: labelOf(section.split('\n')[0]),
    collapsed: false,
    items: [...section.matchAll(ROW)].map(([, text, link]) => ({
      text: labelOf(text),
      link: `/${placeOf(posix.join(posix.dirname(CONTENTS), link))}`,
    })),
  }));
}

/** Returns the sidebars by the prefix of the addresses that show them. */
export function sidebar() {
  return { [`/${API}`]: apiGroups(), '/': contentsGroups() };
}
