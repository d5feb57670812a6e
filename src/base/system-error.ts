import util from 'node:util';

/** Returns the code and the text of a negative error number, such as `ENOENT` and "no such file or directory". */
export function describeErrno(errno: number): readonly [code: string, reason: string] {
  // Bun 1.3 has only the codes. It would refuse to load a module that imports the missing function by name.
  if (util.getSystemErrorMap === undefined) return [util.getSystemErrorName(errno), `error ${-errno}`];
  return util.getSystemErrorMap().get(errno) ?? ['EIO', 'i/o error'];
}

/** Returns the negative error number of a code. Windows has other numbers than those of `os.constants.errno`. */
export function errnoOf(code: string): number | undefined {
  return [...(util.getSystemErrorMap?.() ?? [])].find(([, [name]]) => name === code)?.[0];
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
