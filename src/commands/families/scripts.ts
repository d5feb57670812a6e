/** Lua scripts and function libraries. See `docs/guides/scripts.md` in the repository. */
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import { argument, bytes, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definition, Definitions } from '../definition.ts';
import { bytesOption, checkNames, flag, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';

/** The input of a script or a function. */
export interface ScriptOptions {
  /** `KEYS` in the script. They select the shard. Default: none, which selects shard 0. */
  keys?: readonly Bytes[];
  /** `ARGV` in the script. Numbers arrive as strings. Default: none. */
  args?: readonly Argument[];
}

/** Options for `functionList`. */
export interface FunctionListOptions {
  /** A glob pattern for the names of the libraries. Default: all. */
  libraryName?: Bytes;
  /** Whether the result contains the code. Default: false. */
  withCode?: boolean;
}

/** A function of a library. */
export interface FunctionInfo {
  /** The name for `fcall`. */
  name: string;
  /** The description from `redis.register_function`, if any. */
  description: string | null;
  /** Flags such as `no-writes`. */
  flags: string[];
}

/** A function library. */
export interface LibraryInfo {
  /** The library name, from the first line of its source. */
  name: string;
  /** The functions that the library registers. */
  functions: FunctionInfo[];
  /** The source code. Only present with `withCode`. */
  code?: string;
}

/** Script commands that read. */
export interface ScriptReads<F extends Variant> {
  /**
   * Read-only variant of `eval`. Runs against local memory, without a log entry.
   *
   * Redis: `EVAL_RO`.
   */
  evalRo(script: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Read-only variant of `evalsha`.
   *
   * Redis: `EVALSHA_RO`.
   */
  evalshaRo(sha: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Like `fcall`, for a function with the `no-writes` flag.
   *
   * Redis: `FCALL_RO`.
   */
  fcallRo(name: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Returns the store's current time in Unix milliseconds.
   *
   * Redis: `TIME`. O(1).
   */
  time(): Reply<F, number>;
}

/** Script commands that go through the log. */
export interface ScriptWrites<F extends Variant> {
  /**
   * Runs a Lua 5.1 script atomically, and returns its result. Numbers are truncated to integers, `true` becomes 1,
   * `false` and `nil` become null, and tables become arrays. If the script fails, its earlier writes are not rolled
   * back.
   *
   * Redis: `EVAL`. The complexity depends on the script.
   * @throws HoldfastError with the code of the script's error; `SCRIPT_LIMIT` if it needs too many steps or too much
   * memory; `CROSSSLOT` if it uses keys from multiple shards.
   */
  eval(script: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Like `eval`, with the digest from `scriptLoad` instead of the code.
   *
   * Redis: `EVALSHA`.
   * @throws HoldfastError `NOSCRIPT` if the script is not loaded.
   */
  evalsha(sha: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Like `eval`, for a function from `functionLoad`.
   *
   * Redis: `FCALL`.
   */
  fcall(name: Bytes, options?: ScriptOptions): Reply<F, ReplyValue>;
  /**
   * Loads a script on all peers and shards. Returns its SHA-1 digest.
   *
   * Redis: `SCRIPT LOAD`. O(N) for N bytes of code.
   */
  scriptLoad(script: Bytes): Reply<F, string>;
  /**
   * Returns one boolean per digest: whether that script is loaded.
   *
   * Redis: `SCRIPT EXISTS`. O(log N) per digest, with N scripts.
   */
  scriptExists(shas: OneOrMore<Bytes>): Reply<F, boolean[]>;
  /**
   * Removes all scripts.
   *
   * Redis: `SCRIPT FLUSH`. O(N) for N scripts.
   */
  scriptFlush(): Reply<F, void>;
  /**
   * Loads a library that begins with `#!lua name=NAME`. Returns its name.
   *
   * Redis: `FUNCTION LOAD`. O(N) for N bytes of code.
   * @throws HoldfastError `ERR` if the code is invalid, or if the library exists and `replace` is not set.
   */
  functionLoad(code: Bytes, options?: { replace?: boolean }): Reply<F, string>;
  /**
   * Returns the libraries.
   *
   * Redis: `FUNCTION LIST`. O(N) for N functions.
   */
  functionList(options?: FunctionListOptions): Reply<F, LibraryInfo[]>;
  /**
   * Removes a library.
   *
   * Redis: `FUNCTION DELETE`. O(N) for N functions.
   * @throws HoldfastError `ERR` if it does not exist.
   */
  functionDelete(library: Bytes): Reply<F, void>;
  /**
   * Removes all libraries.
   *
   * Redis: `FUNCTION FLUSH`. O(N) for N functions.
   */
  functionFlush(): Reply<F, void>;
}

/** Defines a method that runs a script. `subject` is the name of its first parameter. */
function running(
  command: string,
  subject: string,
): Definition<[Bytes, (ScriptOptions | undefined)?], ReplyValue> {
  return {
    encode: (script, options) => {
      if (options !== undefined) checkNames('a script', options, ['keys', 'args']);
      const { keys = [], args = [] } = options ?? {};
      if (!Array.isArray(keys) || !Array.isArray(args))
        throw new TypeError("options 'keys' and 'args' must be arrays");
      const argv: Argument[] = [command, bytes(script, subject), keys.length];
      for (const key of keys) argv.push(bytes(key, 'each key'));
      for (const arg of args) argv.push(argument(arg, 'each argument'));
      return argv;
    },
    shape: (reply) => reply,
  };
}

function fieldsOf(reply: ReplyValue): Record<string, ReplyValue> {
  return Object.fromEntries(shape.pairs(reply).map(([name, value]) => [shape.text(name), value]));
}

function functionInfo(reply: ReplyValue): FunctionInfo {
  const { name = null, description = null, flags = null } = fieldsOf(reply);
  return {
    name: shape.text(name),
    description: description === null ? null : shape.text(description),
    flags: shape.items(flags).map(shape.text),
  };
}

function libraryInfo(reply: ReplyValue): LibraryInfo {
  const { library_name: name = null, functions = null, library_code: code } = fieldsOf(reply);
  const library = { name: shape.text(name), functions: shape.items(functions).map(functionInfo) };
  return code === undefined ? library : { ...library, code: shape.text(code) };
}

const loadOptions = optionsOf<{ replace?: boolean }>('functionLoad', { replace: flag });
const listOptions = optionsOf<FunctionListOptions>('functionList', {
  libraryName: bytesOption,
  withCode: flag,
});

/** The definitions of {@link ScriptReads}. */
export const scriptReads = {
  evalRo: running('EVAL_RO', 'script'),
  evalshaRo: running('EVALSHA_RO', 'sha'),
  fcallRo: running('FCALL_RO', 'name'),
  time: {
    encode: () => ['TIME'],
    shape: (reply) => {
      const [seconds, microseconds] = shape.entry(reply);
      return shape.double(seconds) * 1000 + Math.floor(shape.double(microseconds) / 1000);
    },
  },
} satisfies Definitions<ScriptReads<Sync<Bulk>>>;

/** The definitions of {@link ScriptWrites}. */
export const scriptWrites = {
  eval: running('EVAL', 'script'),
  evalsha: running('EVALSHA', 'sha'),
  fcall: running('FCALL', 'name'),
  scriptLoad: { encode: (script) => ['SCRIPT', 'LOAD', bytes(script, 'script')], shape: shape.text },
  scriptExists: {
    encode: (shas) => pushAll(['SCRIPT', 'EXISTS'], shas, 'shas', bytes),
    shape: shape.arrayOf(shape.yes),
  },
  scriptFlush: { encode: () => ['SCRIPT', 'FLUSH'], shape: shape.nothing },
  functionLoad: {
    encode: (code, options) => [...loadOptions(['FUNCTION', 'LOAD'], options), bytes(code, 'code')],
    shape: shape.text,
  },
  functionList: {
    encode: (options) => listOptions(['FUNCTION', 'LIST'], options),
    shape: shape.arrayOf(libraryInfo),
  },
  functionDelete: {
    encode: (library) => ['FUNCTION', 'DELETE', bytes(library, 'library')],
    shape: shape.nothing,
  },
  functionFlush: { encode: () => ['FUNCTION', 'FLUSH'], shape: shape.nothing },
} satisfies Definitions<ScriptWrites<Sync<Bulk>>>;
