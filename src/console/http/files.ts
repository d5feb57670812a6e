/** The files of the package that the console serves. A path of a request is only looked up here, never joined. */
import { readFile } from 'node:fs/promises';
import { HoldfastError } from '../../base/errors.ts';
import { PROBLEM_NAMES, pageOf } from '../../status/problems.ts';

const pageFile = (name: string, type: string) => ({ path: `../page/${name}`, type });

const FILES = new Map<string, { path: string; type: string; section?: string }>([
  ['', pageFile('index.html', 'text/html')],
  ['main.js', pageFile('main.js', 'text/javascript')],
  ['main.css', pageFile('main.css', 'text/css')],
  ['icon.svg', pageFile('icon.svg', 'image/svg+xml')],
  ...PROBLEM_NAMES.map((name) => {
    const section = pageOf(name);
    return [
      `help/${name}`,
      { path: `../../../${section.split('#')[0]}`, type: 'text/plain', section },
    ] as const;
  }),
]);

/** Whether the console has a file at this path, which is relative to the page. */
export const isFile = (path: string): boolean => FILES.has(path);

/** Returns one section of a page of the documentation. A browser shows Markdown as plain text, which has no anchors. */
function sectionOf(markdown: string, section: string): string {
  const anchorOf = (part: string) => /^###? (.*)/.exec(part)?.[1]?.toLowerCase().replaceAll(' ', '-');
  const text =
    markdown.split(/^(?=###? )/m).find((part) => section.endsWith(`#${anchorOf(part)}`)) ?? markdown;
  return `${text.trim()}\n\nFrom ${section} in the package holdfast. Links are relative to that file.\n`;
}

/** Rejects with `IO` if the package lacks the file. */
export async function fileAt(path: string): Promise<{ type: string; content: string }> {
  const file = FILES.get(path);
  if (file === undefined) throw new HoldfastError('NOT_FOUND', 'the console has no such file');
  const content = await readFile(new URL(file.path, import.meta.url), 'utf8').catch((cause) => {
    // Catch-all: only `readFile` runs here, with a URL that a bundler may have rewritten.
    const advice = 'if a bundler builds the application, keep the package holdfast external';
    throw new HoldfastError('IO', `a file of the console cannot be read; ${advice}`, { cause });
  });
  return {
    type: file.type,
    content: file.section === undefined ? content : sectionOf(content, file.section),
  };
}
