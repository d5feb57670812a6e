/** Rules about the text of single files. */
import { posix } from 'node:path';
import { ERROR_CODES } from '../../support/error-codes.ts';
import type { SourceFile } from './tree.ts';

/** The files that may ask for the time, and why. */
const CLOCK_READERS: Readonly<Record<string, string>> = {
  'src/base/histogram.ts': 'durations for metrics, which no result depends on',
  'src/base/ticks.ts': 'aligns timers',
  'src/net/link.ts': 'times round trips of the link',
  'src/net/connection.ts': 'closes silent connections',
  'src/net/path-probe.ts': 'times connection attempts',
  'src/cluster/clock.ts': 'defines the clocks of the shards',
  'src/cluster/worker/sockets.ts': 'supplies random numbers to the link',
  'src/engine/load.ts': 'tells how long a load took',
  'src/commands/blocking/long-timer.ts': 'never ends a wait early',
  'src/base/backoff.ts': 'adds jitter',
  'src/commands/api/lock.ts': 'limits the wait',
  'src/engine/redis/servers.ts': 'limits retries',
  'src/engine/redis/waits.ts': 'passes the remaining time to the server',
  'src/rdb/tools/remote/first-contact.ts': 'limits the wait for a server that is starting',
  'src/rdb/tools/remote/index.ts': 'tells how long a save took',
  'src/rdb/tools/remote/restore-run.ts': 'times out a stalled restore',
  'src/rdb/tools/remote/tally.ts': 'reports the duration of a restore',
};
/** The command line and the page of the console do not run in the application's process, so they may use its globals. */
const isOwnProgram = (path: string): boolean => /^src\/(cli|console\/page)\//.test(path);

/** The rules themselves have to name what they forbid. */
const isRule = (path: string): boolean => path.startsWith('test/repo/tidy');

function linesOf(file: SourceFile): string[] {
  return file.text.split('\n');
}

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

/** The places that may create an error without a code, and why no application receives it like that. */
const UNCODED: Readonly<Record<string, string>> = {
  'src/base/': 'imitates errors of the system, which have a code',
  'src/testing/network/socket.ts': 'imitates errors of the system, which have a code',
  'src/disk/byte-cursor.ts': 'a broken invariant faults the store',
  'src/native/thread-link.ts': 'rebuilds the cause of an error, with its code',
  'src/net/tls.ts': 'becomes `TLS`',
  'src/base/limits.ts': 'fails at the import, so in every test',
  'src/resp-server/reference/': 'fails at the import, so in every test',
};

/** An application compares the `code` of an error, so only misuse is thrown without one. */
export function uncodedErrors(file: SourceFile): string[] {
  const isExempt = Object.keys(UNCODED).some((place) => file.path.startsWith(place));
  if (!file.path.startsWith('src/') || isOwnProgram(file.path) || isExempt) return [];
  return linesOf(file)
    .filter((line) => /\bnew Error\(/.test(line) && !/^\s*\*|the entry point of a worker thread/.test(line))
    .map((line) => `${file.path}: throw a HoldfastError, or a TypeError for misuse: ${line.trim()}`);
}

/** Finds direct uses of clocks and random numbers, which the simulator could not control. */
export function clockReads(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path) || file.path in CLOCK_READERS || isOwnProgram(file.path)) return [];
  const found = /\b(Date\.now|Math\.random|performance\.now|process\.hrtime)\b|\bnew Date\(\)/.exec(
    file.text,
  );
  return found === null ? [] : [`${file.path}: reads ${found[0]}; inject clocks and random numbers instead`];
}

/**
 * Finds uses of the timers and clocks that test runners replace. The linter finds the plain global names, such as
 * `setTimeout`. The command line is exempt, because it runs in a process of its own.
 */
export function replaceableTimers(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path) || file.path === 'src/base/timers.ts' || isOwnProgram(file.path))
    return [];
  const ways = [
    /\bDate\.now\b|\bnew Date\(\)/,
    /\bprocess\.(nextTick|hrtime|uptime)\b|\bAbortSignal\.timeout\b/,
    /\bglobalThis\.(set|clear|queue|performance)\w*|'node:timers[^']*'|\bperformance\b.*'node:perf_hooks'/,
  ];
  return ways
    .flatMap((way) => way.exec(file.text)?.[0] ?? [])
    .map((found) => `${file.path}: test runners replace ${found}; use src/base/timers.ts or native.wallMs()`);
}

/** The files that keep the functions of a promise themselves, because `deferred` would allocate more for each request. */
const HOT_PROMISES = [
  'src/cluster/app/client.ts',
  'src/cluster/app/pending-batch.ts',
  'src/commands/blocking/blocked-clients.ts',
  'src/engine/light-client/call.ts',
];

/** Several variables that are set through one array literal. The reader has to count positions to pair them with their values. */
export function packedVariables({ path, text }: SourceFile): string[] {
  if (!path.startsWith('src/')) return [];
  const assignments = text.matchAll(/(?:^ *|(?:const|let|\)) )\[(.+, .+)\] = \[(?:$|(.*)\];)/gm);
  const isSwap = (names: string, values = '') => names.split(', ').reverse().join(', ') === values;
  return [...assignments]
    .filter(([, names = '', values]) => !isSwap(names, values))
    .map(([found]) => `${path}: ${found.trim()} packs several variables; give each its own statement`);
}

/** Races, deferred promises and pauses that are written by hand. They easily leave a timer or a listener behind. */
export function handMadeWaits({ path, text }: SourceFile): string[] {
  if (!/^src\/(?!console\/page\/).*\.ts$/.test(path) || path === 'src/base/wait.ts') return [];
  const ways = [
    /\bPromise\.race\b/,
    /\bsetTimeout\((\(\) => )?(resolve|reject)\b/,
    /\.after\([^()]*, resolve\)/,
  ];
  if (!HOT_PROMISES.includes(path)) ways.push(/ = (resolve|reject);| = \{ resolve, reject\b/);
  return ways
    .flatMap((way) => way.exec(text)?.[0] ?? [])
    .map((found) => `${path}: ${found.trim()} is a hand-made wait; use src/base/wait.ts`);
}

/** Checks of a kind that fail for objects of another realm. The command line runs in a realm of its own. */
export function realmChecks(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path) || file.path === 'src/base/kinds.ts' || isOwnProgram(file.path))
    return [];
  const kinds = 'AbortSignal|ArrayBuffer|Date|Error|Map|RangeError|Set|TypeError|Uint8Array|URL';
  const found = file.text.match(new RegExp(`\\binstanceof (${kinds})\\b`, 'g')) ?? [];
  return found.map((check) => `${file.path}: ${check}; use node:util/types or src/base/kinds.ts`);
}

/** Calls that create a file or a directory with the mode of the umask. `mkdtemp` creates private directories. */
export function publicFiles(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path) || file.path === 'src/platform/private-files.ts') return [];
  const creators = /(?<![.\w])(?:(?:mkdir|writeFile|appendFile|copyFile)(?:Sync)?|createWriteStream)\(/g;
  const opens = /(?<![.\w])open(?:Sync)?\(.*, (?:'[wa][x+]*'|flags\))/g;
  const found = [...(file.text.match(creators) ?? []), ...(file.text.match(opens) ?? [])];
  return found.map((call) => `${file.path}: ${call}; use src/platform/private-files.ts`);
}

/**
 * Code that asks for the platform, or uses what Windows lacks or does differently. The loader of the addon needs the name
 * of the platform.
 */
export function platformUses(file: SourceFile): string[] {
  if (!/^src\/.*\.(ts|cjs)$/.test(file.path) || /^src\/(platform\/|native\/addon\.ts)/.test(file.path))
    return [];
  const ways = [
    /\bprocess\.(platform|gete?[ug]id)\b|\bplatform\b[^;\n]*(\} = process\b|'node:(os|process)')/,
    /['"`]\/(proc|dev|etc|bin|tmp)\/|\bconstants\.(errno|O_\w+)\b/,
    /\brename(Sync)?\b(?=[\w\s,]*\} from 'node:fs)/,
  ];
  const code = file.text.replaceAll(/^\s*(\/\/|\/?\*).*/gm, '');
  return ways
    .flatMap((way) => way.exec(code)?.[0] ?? [])
    .map((found) => `${file.path}: ${found} differs by platform; use src/platform`);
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

/** Threads, pools and processes of Node.js that would run the preloaded modules of the application again. */
export function preloadedThreads(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path)) return [];
  const starts = file.text.match(/^(?! *\*).*\b(?:new (?:Worker|Piscina|Pool)|fork)[(<][^;]*/gm) ?? [];
  return starts
    .filter((call) => !call.includes('...withoutPreloads()'))
    .map(() => `${file.path}: starts a thread or process; use src/native/threads.ts`);
}

/** Writes to an error that was caught or received. It may be frozen, shared, or a `DOMException` with only getters. */
export function changedErrors(file: SourceFile): string[] {
  if (!/^src\/.*\.ts$/.test(file.path)) return [];
  const writes =
    /\b(?:error|cause|failure|thrown|reason)\.\w+ \+?= |Object\.assign\((?:error|cause|failure|thrown|reason)\b/g;
  return (file.text.match(writes) ?? []).map(
    (text) => `${file.path}: changes an error (${text}); use reworded`,
  );
}

/** The files that may search a message, and why its text is not ours to change. */
const MESSAGE_READERS: Readonly<Record<string, string>> = {
  'src/base/system-error.ts': 'an error of the C library, for which Node.js has no code',
  'src/net/key-strength.ts': 'errors of OpenSSL',
  'src/cli/rdb/remote.ts': 'a RESP error code',
  'src/cluster/archive/storage/s3-errors.ts': 'errors of the SDK and of OpenSSL',
  'src/commands/api/discarded.ts': 'a reply of Redis',
  'src/commands/call-error.ts': 'a RESP error code',
  'src/console/connection.ts': 'a reply of Redis',
  'src/console/keys/edits.ts': 'a reply of Redis',
  'src/engine/light-client/connection.ts': 'a reply of Redis',
  'src/net/acceptor.ts': 'errors of OpenSSL',
  'src/net/address.ts': 'an error code of the system',
  'src/rdb/corrupt.ts': 'a RESP error code',
  'src/rdb/tools/remote/restore-key.ts': 'a reply of Redis',
  'src/rdb/tools/remote/restore-run.ts': 'a reply of Redis',
  'src/resp/client/redis-client.ts': 'a RESP error code',
  'src/resp/client/redis-connection.ts': 'a reply of Redis',
  'src/resp/codec/encode.ts': 'a RESP error code',
};
const MESSAGE = String.raw`\b(?:message|reason|problem|error|messageOf\([\w.#]+\))`;
const MESSAGE_SEARCH = RegExp(
  String.raw`${MESSAGE}\??\.(?:startsWith|endsWith|includes|indexOf|match|search|split)\(|\.(?:test|exec)\([\w.?]*${MESSAGE}\)`,
);

/** Rewording a message must not change what the code does. */
export function messageSearches({ path, text }: SourceFile): string[] {
  const found = path.startsWith('src/') && !(path in MESSAGE_READERS) && MESSAGE_SEARCH.exec(text);
  return found ? [`${path}: use a code, a field or an ErrorTag instead of ${found[0]}`] : [];
}
