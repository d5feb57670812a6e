/** Rules about the text of single files. */
import { posix } from 'node:path';
import { ERROR_CODES } from '../../support/error-codes.ts';
import type { SourceFile } from './tree.ts';

/** The rules themselves have to name what they forbid. */
const isRule = (path: string): boolean => path.startsWith('test/repo/tidy');

/** The codes of Redis that holdfast also uses for its own errors, because clients know them. */
const REDIS_CODES = ['CROSSSLOT', 'NOAUTH', 'NOPERM', 'OOM', 'READONLY', 'TRYAGAIN', 'WRONGPASS'];
/** The codes that only the page of the console receives. */
const CONSOLE_CODES = ['BAD_REQUEST', 'FORBIDDEN', 'UNAUTHORIZED'];

/**
 * A caller cannot act on `ERR`, and cannot look up a code that `ErrorCode` and the reference lack. The error of a Redis
 * command comes from `errorOfLine`.
 */
export function vagueCodes(file: SourceFile): string[] {
  if (!file.path.startsWith('src/')) return [];
  const known = [...REDIS_CODES, ...(file.path.startsWith('src/console') ? CONSOLE_CODES : [])];
  const codes = [...file.text.matchAll(/new (?:Holdfast|File)Error\(\s*(?:[\w.()]+ \?\? )?'(\w+)'/g)];
  return codes
    .filter(([, code = '']) => !known.includes(code) && !ERROR_CODES.includes(code))
    .map(([, code]) => `${file.path}: use a specific code of ErrorCode instead of ${code}`);
}

/**
 * Ways by which the page of the console could turn text into HTML or code. Keys and values are chosen by strangers. The
 * content security policy stops scripts, but not a forged form or link.
 */
export function htmlFromText(file: SourceFile): string[] {
  if (!/^(src\/console|examples\/demo)\/page\//.test(file.path)) return [];
  const ways =
    /\b(?:\w*(?:inner|outer|adjacent|set)HTML\w*|DOMParser|srcdoc|document\.write|eval)\b|\bstyle="/gi;
  return (file.text.match(ways) ?? []).map((way) => `${file.path}: uses ${way}`);
}

/** Addresses of registries in lock files: a clone elsewhere uses its own. */
export function registryAddresses(file: SourceFile): string[] {
  if (file.path.endsWith('package-lock.json')) {
    return /"resolved": "https?:/.test(file.text) ? [`${file.path}: names a registry`] : [];
  }
  if (!file.path.endsWith('Cargo.lock')) return [];
  const others = file.text
    .match(/^source = .*$/gm)
    ?.filter((line) => !line.includes('github.com/rust-lang/crates.io-index'));
  return (others ?? []).map((line) => `${file.path}: ${line}`);
}

/** Paths of the machine that something was written on. */
export function machinePaths(file: SourceFile): string[] {
  if (isRule(file.path)) return [];
  const found = /(?<![\w.])\/(work|home|root|Users)\/[\w.-]+/.exec(file.text);
  return found === null ? [] : [`${file.path}: names ${found[0]}`];
}

/** Relative paths that leave the checkout. Recipes that run in a user's project call the checkout itself `../holdfast`. */
export function outsidePaths({ path, text }: SourceFile): string[] {
  if (isRule(path)) return [];
  // Rust code starts from the folder of its crate, except in `#[path]` and `include_str!`.
  const folder = /^(.*?)\/(?:src|tests|targets)\/.*\.rs$/.exec(path)?.[1] ?? posix.dirname(path);
  // Workflows, CI scripts and the commands in pages run in the root.
  const isCommand = (before: string) => /^\.|\.md$/.test(path) && /[ =]/.test(before);
  return [...text.matchAll(/(?<!path = |include_\w+!\()([^\w./])((?:\.\.\/)+[\w-]+)/g)]
    .filter(
      ([, before = '', named = '']) =>
        named !== '../holdfast' && posix.join(isCommand(before) ? '' : folder, named).startsWith('../'),
    )
    .map(([, , named]) => `${path}: names ${named}, which is outside the checkout`);
}
