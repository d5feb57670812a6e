/** The pages of the documentation against the code: their links, and their lists of options, events, errors and commands. */
import { existsSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { Keyspace, open } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { program } from '../../dist/cli/program.js';
import { native } from '../../dist/native/addon.js';
import { ERROR_CODES } from '../support/error-codes.ts';
import { type Page, ROOT, readPages } from '../support/markdown.ts';

const pages = readPages();
const textOf = (path: string): string => pages.find((page) => page.path === path)?.text ?? '';

/** The anchors of a page: its headings, as GitHub converts them, and explicit ids. */
function anchorsOf(text: string): string[] {
  const headings = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/<[^>]*>|[^\p{L}\p{N}_ -]/gu, '')
      .trim()
      .replaceAll(' ', '-'),
  );
  return [...headings, ...[...text.matchAll(/ id="([^"]+)"/g)].map(([, id = '']) => id)];
}

/** The links of a page that lead nowhere. */
function deadLinks({ path, text }: Page): string[] {
  const links = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => link);
  return links.filter((link) => {
    if (/^https?:/.test(link)) return false;
    const [file = '', anchor] = link.split('#');
    const target = `${ROOT}${posix.join(posix.dirname(path), file)}`;
    if (!existsSync(target)) return true;
    return (
      anchor !== undefined && !anchorsOf(file === '' ? text : readFileSync(target, 'utf8')).includes(anchor)
    );
  });
}

describe('links', () => {
  test.each(pages)('of $path lead to files and headings', (page) => {
    expect(deadLinks(page)).toEqual([]);
  });

  test.each(pages)('the source files that $path names exist', ({ text }) => {
    const paths = [...text.matchAll(/(?<!Save this as )`((?:src|native|test|bench|\.ci)\/[\w./-]*)`/g)].map(
      ([, path]) => path,
    );
    expect(paths.filter((path) => !existsSync(ROOT + path))).toEqual([]);
  });

  test.each(pages)('of $path have titles as their text, not names of pages', ({ text }) => {
    expect(text.match(/\[[^\]]*\.md`?\]\(/g) ?? []).toEqual([]);
  });

  test('of the table of contents lead to all pages, because the sidebar of the site is made from them', () => {
    const listed = [...textOf('docs/README.md').matchAll(/^\| \[[^\]]+\]\(([^)]+)\)/gm)].map(
      ([, link = '']) => posix.join('docs', link),
    );
    const others = pages.map(({ path }) => path).filter((path) => posix.basename(path) !== 'README.md');
    expect(others.filter((path) => !listed.includes(path))).toEqual([]);
  });

  test('that are dead are noticed', () => {
    const text =
      '# A b\n[x](#a-b) [x](docs/reference/options.md#timers) [x](#c) [x](nothing.md) [x](LICENSE#x)';
    expect(deadLinks({ path: 'README.md', text })).toEqual(['#c', 'nothing.md', 'LICENSE#x']);
  });
});

/** The names in the first column of the table below a heading. */
function firstColumn(path: string, heading: string): string[] {
  const section = textOf(path)
    .split(/^#+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  return [...(section ?? '').matchAll(/^\| `([^`]+)` \|/gm)].map(([, name = '']) => name);
}

/** The names that the code accepts. Its error for an unknown name lists them. */
async function accepted(use: () => unknown): Promise<string[]> {
  try {
    await use();
  } catch (error) {
    return String(error)
      .replace(/^.*known: /, '')
      .split(', ');
  }
  throw new Error('an unknown name was accepted');
}

describe('the documentation lists', () => {
  test.each([
    ['options of open()', 'docs/reference/options.md', 'open()', { nothing: 1 }],
    ['timers', 'docs/reference/options.md', 'Timers', { timers: { nothing: 1 } }],
    ['collection limits', 'docs/reference/options.md', 'Collection limits', { limits: { nothing: 1 } }],
    ['events', 'docs/reference/errors.md', 'Events', { on: { nothing: () => {} } }],
  ])('all %s', async (_, path, heading, options: object) => {
    expect(firstColumn(path, heading).sort()).toEqual((await accepted(() => open(options))).sort());
  });

  test('all options of a keyspace', async () => {
    const options: object = { nothing: 1 };
    const section =
      textOf('docs/reference/options.md').split('## new Keyspace()\n')[1]?.split('\n## ')[0] ?? '';
    const names = [...section.matchAll(/`(\w+)`/g)].map(([, name = '']) => name);
    expect(names.sort()).toEqual((await accepted(() => new Keyspace(options))).sort());
  });

  test('all error codes', () => {
    expect(ERROR_CODES.length).toBeGreaterThan(10);
    expect(firstColumn('docs/reference/errors.md', 'Error codes').sort()).toEqual(ERROR_CODES.toSorted());
  });

  test('all flags of holdfast serve', () => {
    const serve = program().commands.find((command) => command.name() === 'serve');
    const flags = serve?.options.map(({ long }) => long ?? '').filter((flag) => flag !== '--json') ?? [];
    expect(flags.length).toBeGreaterThan(10);
    expect(flags.filter((flag) => !textOf('docs/reference/command-line.md').includes(`\`${flag}\``))).toEqual(
      [],
    );
  });

  test('no existing command as unsupported', () => {
    const [, unsupported = ''] = textOf('docs/reference/commands.md').split('\n## Missing commands\n');
    const commands = native.commandTable().map(({ name }) => name.toUpperCase());
    const missing = unsupported.split('\n##')[0]?.match(/`[A-Z]+/g) ?? [];
    expect(missing.length).toBeGreaterThan(3);
    expect(missing.map((name) => name.slice(1)).filter((name) => commands.includes(name))).toEqual([]);
  });
});

test('each promise names a test that exists', () => {
  const rows =
    textOf('docs/operations/failures.md')
      .split('\n## ')[0]
      ?.match(/^\| .*/gm)
      ?.slice(1) ?? [];
  expect(rows).not.toEqual([]);
  for (const row of rows) {
    const tests = [...row.matchAll(/\(\.\.\/\.\.\/(test\/\S+) "([^"]+)"\)/g)];
    expect(tests, row).not.toEqual([]);
    for (const [, path = '', name = ''] of tests)
      expect(readFileSync(`${ROOT}${path}`, 'utf8').includes(name), name).toBe(true);
  }
});
