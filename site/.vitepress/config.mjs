/** The configuration of VitePress. `../main.mjs` prepares the pages, and then starts the build. */
import { join } from 'node:path';
import { defineConfig } from 'vitepress';
import { REPOSITORY } from '../../release/project.mjs';
import { API, HTML, PAGES, TARGET } from '../paths.mjs';
import { sidebar } from './sidebar.mjs';
import { annotateCells } from './tables.mjs';

/** Converts a heading to its anchor as GitHub does, so that the same link works in the repository and on the site. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
    .trim()
    .replaceAll(' ', '-');

/**
 * The weight of a result of the search. The long pages about internals contain almost every word, so a search for
 * "failover" would show them before the guides. Someone who searches for Docker more likely has a Redis container than
 * a need for standalone servers. VitePress sends this function to the browser as text, so it cannot use other names of
 * this module.
 */
const boostDocument = (address, term) => {
  if (address.includes('/drop-redis') && /^(docker|compose)/.test(term)) return 10;
  return /\/consensus[./]/.test(address) ? 0.2 : 1;
};

export default defineConfig({
  title: 'holdfast',
  description: 'An embeddable, highly available store for Node.js with the Redis data model',
  srcDir: PAGES,
  outDir: HTML,
  cacheDir: join(TARGET, 'cache'),
  transformHead: ({ siteData }) => [['link', { rel: 'icon', href: `${siteData.base}icon.svg` }]],
  // Otherwise each page would contain its own copy of the sidebar data.
  metaChunk: true,
  markdown: {
    anchor: { slugify },
    // In these pages, braces are hash tags and objects, not attributes of the element before them.
    attrs: { disable: true },
    config: (markdown) => markdown.core.ruler.push('annotate-cells', annotateCells),
  },
  vite: { build: { minify: false, reportCompressedSize: false, chunkSizeWarningLimit: Infinity } },
  themeConfig: {
    logo: '/icon.svg',
    nav: [
      { text: 'Get started', link: '/start/drop-redis' },
      { text: 'Tutorial', link: '/start/tutorial' },
      { text: 'Commands', link: '/reference/commands' },
      { text: 'API', link: `/${API}` },
      ...(REPOSITORY ? [{ text: 'GitHub', link: REPOSITORY }] : []),
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { detailedView: true, miniSearch: { searchOptions: { boostDocument } } },
    },
  },
});
