/** The files of the package that the console serves. A path of a request is only looked up here, never joined. */
import { readFile } from 'node:fs/promises';
import { HoldfastError } from '../../errors.js';
import { HELP } from '../cluster/problems.js';

const pageFile = (name: string, type: string) => ({ path: `../page/${name}`, type });

const FILES = new Map([
  ['', pageFile('index.html', 'text/html')],
  ['main.js', pageFile('main.js', 'text/javascript')],
  ['main.css', pageFile('main.css', 'text/css')],
  ['icon.svg', pageFile('icon.svg', 'image/svg+xml')],
  ...Object.values(HELP).map((section) => {
    const [page = ''] = section.split('#');
    return [page, { path: `../../../${page}`, type: 'text/plain' }] as const;
  }),
]);

/** Whether the console has a file at this path, which is relative to the page. */
export const isFile = (path: string): boolean => FILES.has(path);

export async function fileAt(path: string): Promise<{ type: string; content: Buffer }> {
  const file = FILES.get(path);
  if (file === undefined) throw new HoldfastError('NOT_FOUND', 'the console has no such file');
  const content = await readFile(new URL(file.path, import.meta.url)).catch((cause) => {
    const advice = 'if a bundler builds the application, keep the package holdfast external';
    throw new HoldfastError('IO', `a file of the console cannot be read; ${advice}`, { cause });
  });
  return { type: file.type, content };
}
