/** Runs the programs and commands in documents. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The folder of the package. */
export const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** A page of the documentation. */
export interface Page {
  /** From the folder of the package. */
  readonly path: string;
  readonly text: string;
}

/** Returns the README, the guides for contributors and the owner, and all pages of `docs`. */
export function readPages(): Page[] {
  const docs = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.md'),
  );
  const paths = ['README.md', 'CONTRIBUTING.md', 'release/README.md', ...docs.map((name) => `docs/${name}`)];
  return paths.map((path) => ({ path, text: readFileSync(join(ROOT, path), 'utf8') }));
}

/** A fenced block. */
export interface Block {
  readonly line: number;
  readonly language: string;
  readonly text: string;
}

/** Every fenced block, with the line that it begins at. */
export function blocksOf(markdown: string): Block[] {
  return [...markdown.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(
    ({ index, 1: language = '', 2: text = '' }) => {
      return { line: markdown.slice(0, index).split('\n').length + 1, language, text };
    },
  );
}

/**
 * Returns a folder like a project after `npm init --yes` and the installation of holdfast and `packages`. It is
 * CommonJS, so a page has to name its ES modules `.mjs`.
 */
export function makeProject(packages: readonly string[] = ['@types', 'bullmq', 'ioredis']): string {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-docs-'));
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(ROOT, join(folder, 'node_modules', 'holdfast'));
  for (const name of packages)
    symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name));
  writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }');
  return folder;
}

/** Converts a place such as `README.md:7` to the name of a file. */
export const fileName = (place: string): string => place.replaceAll(/\W/g, '-');

/** Writes programs into a folder of {@link makeProject}, and returns the exit code and the errors of the compiler. */
export function typeErrorsOf(
  project: string,
  programs: readonly { readonly place: string; readonly text: string }[],
  moreFlags: readonly string[] = [],
): { status: number | null; stdout: string } {
  const files = programs.map(({ place, text }) => {
    const file = join(project, `${fileName(place)}.mts`);
    writeFileSync(file, text);
    return file;
  });
  const flags = '--noEmit --strict --module nodenext --target es2026 --types node --skipLibCheck'.split(' ');
  const tsc = join(ROOT, 'node_modules', '.bin', 'tsc');
  const { status, stdout } = spawnSync(tsc, [...flags, ...moreFlags, ...files], {
    cwd: project,
    encoding: 'utf8',
  });
  return { status, stdout };
}
