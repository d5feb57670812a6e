// Deno has no `getSystemErrorMap`, so a named import would fail before `checkRuntime` can name the runtime.
import util from 'node:util';
import { codeOf } from './kinds.ts';

/** The texts of the C library for the shortages that `rmSync` reports without a code. */
const CODES_OF_TEXTS: readonly (readonly [text: RegExp, code: string])[] = [
  [/^Too many open files in system/, 'ENFILE'],
  [/^(Too many open files|No file descriptors available)/, 'EMFILE'],
  [/^(Cannot allocate memory|Out of memory)/, 'ENOMEM'],
  [/^No space left on device/, 'ENOSPC'],
  [/^(Dis[ck] quota|Quota) exceeded/, 'EDQUOT'],
];

/** Like `codeOf`, but also knows the errors of `rmSync`, for most of which Node.js sets an empty `code`. */
export function systemCodeOf(error: Error): string | undefined {
  const code = codeOf(error);
  if (code !== '') return code;
  const [, reason = ''] = error.message.split('Unknown error: ');
  return CODES_OF_TEXTS.find(([text]) => text.test(reason))?.[1];
}

/** Returns the code and the text of a negative error number, such as `ENOENT` and "no such file or directory". */
export function describeErrno(errno: number): readonly [code: string, reason: string] {
  return util.getSystemErrorMap().get(errno) ?? ['EIO', 'i/o error'];
}

/** Returns the negative error number of a code. Windows has other numbers than those of `os.constants.errno`. */
export function errnoOf(code: string): number | undefined {
  return [...util.getSystemErrorMap()].find(([, [name]]) => name === code)?.[0];
}

/**
 * Returns an error like those of Node's file functions.
 *
 * @param errno - The negative error number that native code returns.
 * @param path - For calls with a file name.
 */
export function systemError(errno: number, syscall: string, path?: string): Error {
  const [code, reason] = describeErrno(errno);
  const call = path === undefined ? syscall : `${syscall} '${path}'`;
  const facts = { errno, code, syscall, ...(path !== undefined && { path }) };
  return Object.assign(new Error(`${code}: ${reason}, ${call}`), facts);
}
