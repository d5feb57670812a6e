/** The folders that the generator of the site reads and writes. */
import { join } from 'node:path';

/** The folder of the generator. */
export const SITE = import.meta.dirname;
/** The checkout. */
export const ROOT = join(SITE, '..');
/** Contains everything that is generated. Git ignores it. */
export const TARGET = join(SITE, 'target');
/** The Markdown files that VitePress reads: copies of the pages, and the API reference. */
export const PAGES = join(TARGET, 'pages');
/** The finished site. */
export const HTML = join(TARGET, 'html');
/** The recorded benchmark run, relative to `ROOT`. The site serves its report at the same path. */
export const BENCHMARK = 'bench/results';
/** The folder of the API reference, relative to `PAGES`. */
export const API = 'reference/api';
