/**
 * Runs the command suites on one shard of a store with several. The suites use plain keys such as `a` and `b` in one
 * command. So this executor puts a hash tag in front of each key, and removes it from the replies.
 */
import { HoldfastError } from 'holdfast';
import type { Executor, Request } from '../../../dist/commands/executor.js';
import { valueRunner } from '../../../dist/commands/executor.js';
import { type Argument, native, type ReplyValue } from '../../../dist/native/addon.js';

const bytesOf = (argument: Argument): Buffer =>
  typeof argument === 'object' ? Buffer.from(argument) : Buffer.from(String(argument));
const isWord = (argument: Argument | undefined, ...words: string[]): boolean =>
  typeof argument === 'string' && words.includes(argument.toUpperCase());

/** Returns whether the argument at `at` is a key or a pattern of keys. */
function isKey({ argv, command: { name, keys } }: Request, at: number): boolean {
  if (name === 'keys') return at === 1;
  if (name === 'scan') return isWord(argv[at - 1], 'MATCH');
  if (name === 'sort' || name === 'sort_ro')
    return at === 1 || (isWord(argv[at - 1], 'BY', 'GET', 'STORE') && !isWord(argv[at], '#'));
  if (at === 0 || keys === 'all' || keys === 'none') return false;
  if (keys === 'found') return isFoundKey(argv, at);
  if ('counted' in keys) return at > keys.counted && at <= keys.counted + Number(argv[keys.counted]);
  const last = keys.last < 0 ? argv.length + keys.last : keys.last;
  return at >= keys.first && at <= last && (at - keys.first) % keys.step === 0;
}

/** Native code returns the keys without their positions, so it is asked whether a marker in this place is one. */
function isFoundKey(argv: readonly Argument[], at: number): boolean {
  const marker = 'marker of a key';
  try {
    return native.keysOf(argv.with(at, marker))?.some((key) => String(key) === marker) ?? false;
  } catch {
    // The request has the wrong number of arguments, and the store will refuse it.
    return false;
  }
}

function withoutTag(value: unknown, tag: string): unknown {
  if (typeof value === 'string') return value.replaceAll(tag, '');
  if (Buffer.isBuffer(value)) return value.indexOf(tag) === 0 ? value.subarray(tag.length) : value;
  if (Array.isArray(value)) return value.map((item) => withoutTag(item, tag));
  if (value instanceof HoldfastError) {
    value.message = value.message.replaceAll(tag, '');
    return value;
  }
  if (value instanceof Set) return new Set(withoutTag([...value], tag) as unknown[]);
  if (value instanceof Map) return new Map(withoutTag([...value], tag) as [unknown, unknown][]);
  if (typeof value !== 'object' || value === null) return value;
  const entries = withoutTag(Object.entries(value), tag) as [string, unknown][];
  return Object.setPrototypeOf(Object.fromEntries(entries), Object.getPrototypeOf(value));
}

/** Returns an executor that keeps all keys of `inner` in the slot of `tag`. */
export function taggedExecutor(inner: Executor, bytes: boolean, tag: string): Executor {
  const tagged = (request: Request): Request => ({
    ...request,
    argv: request.argv.map((argument, at) =>
      isKey(request, at) ? Buffer.concat([Buffer.from(tag), bytesOf(argument)]) : argument,
    ),
  });
  const untagged = <T extends ReplyValue>(reply: Promise<T>): Promise<T> =>
    reply.then(
      (value) => withoutTag(value, tag) as T,
      (error) => Promise.reject(error instanceof HoldfastError ? withoutTag(error, tag) : error),
    );
  const runner = valueRunner(inner.reads, bytes, (request) => inner.execute(request));
  return {
    execute: (request) => untagged(inner.execute(tagged(request))),
    transaction: (requests) => untagged(inner.transaction(requests.map(tagged))),
    blockedClients: {
      wait: (request, _, end) => untagged(inner.blockedClients.wait(tagged(request), runner, end)),
    },
  };
}
