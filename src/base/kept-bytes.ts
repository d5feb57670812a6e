/**
 * Copies bytes that are kept for long. Short results of `Buffer.from` and `Buffer.concat`, and short pieces from our
 * sockets, are slices of a 64 KiB pool, all of which they keep alive. This copy has its own memory, but is slower to make.
 */
export function keptCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Like {@link keptCopy}, for the arguments of a request. The copies share one allocation, which is the slow part. */
export function keptArguments<Other extends string | number | bigint>(
  argv: readonly (Uint8Array | Other)[],
): (Buffer | Other)[] {
  let bytes = 0;
  for (const argument of argv) if (typeof argument === 'object') bytes += argument.length;
  let memory: Buffer | undefined;
  let end = 0;
  return argv.map((argument) => {
    if (typeof argument !== 'object') return argument;
    memory ??= Buffer.alloc(bytes);
    memory.set(argument, end);
    end += argument.length;
    return memory.subarray(end - argument.length, end);
  });
}
