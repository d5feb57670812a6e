/** The configuration of VitePress. `../main.mjs` prepares the pages, and then starts the build. */
import { join } from 'node:path';
import { defineConfig } from 'vitepress';
import { API, HTML, PAGES, TARGET } from '../paths.mjs';
import { sidebar } from './sidebar.mjs';

/** Converts a heading to its anchor as GitHub does, so that the same link works in the repository and on the site. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
    .trim()
    .replaceAll(' ', '-');

/**
 * The weight of a result of the search. The long pages about internals contain almost every word, so a search for
 * "failover" would show them before the guides. VitePress sends this function to the browser as text, so it cannot use
 * other names of this module.
 */
const boostDocument = (address) => (/\/(consensus|correctness)[./]/.test(address) ? 0.2 : 1);

export default defineConfig({
  title: 'holdfast',
  description: 'An embeddable, highly available store for Node.js with the Redis data model',
  srcDir: PAGES,
  outDir: HTML,
  cacheDir: join(TARGET, 'cache'),
  // Without an icon, browsers ask for /favicon.ico and log an error.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // Otherwise each page would contain its own copy of the sidebar data.
  metaChunk: true,
  markdown: {
    anchor: { slugify },
    // In these pages, braces are hash tags and objects, not attributes of the element before them.
    attrs: { disable: true },
  },
  vite: { build: { minify: false, reportCompressedSize: false, chunkSizeWarningLimit: Infinity } },
  themeConfig: {
    nav: [
      { text: 'Tutorial', link: '/start/tutorial' },
      { text: 'Commands', link: '/reference/commands' },
      { text: 'API', link: `/${API}` },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { detailedView: true, miniSearch: { searchOptions: { boostDocument } } },
    },
  },
});
