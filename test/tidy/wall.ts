/**
 * The wall around the option `copies`: the default path does not ask whether the data is spread. The rule matches names, so
 * it cannot see a parameter or a method that only spread data uses, unless `SPREAD_ONLY` names it.
 */
import type { SourceFile } from './tree.js';

/** Behind the wall. Each layer that needs it has a folder with this name. */
const SPREAD_FOLDER = /\/spread\//;

/** The only files that import code for spread data. Each chooses an implementation, and passes it to code that does not ask. */
export const CHOOSERS: Readonly<Record<string, string>> = {
  'src/open/open.ts': "the engine on the application's thread",
  'src/cluster/worker/open-shard.ts': 'the role, the members and the snapshots of a shard',
  'src/cluster/worker/sockets.ts': 'the reports between processes',
  'src/cluster/worker/worker.ts': 'the founding record, the recovery, and what open() and close() wait for',
  'src/cluster/offline/recover.ts': 'the placement table of a recovered directory',
  'src/cluster/sharing/directory-access.ts': 'whether a second process joins a directory or waits for it',
  'src/cluster/sharing/directory-socket.ts': 'whether a directory has a socket for that process',
  'src/engine/members.ts': 'how long a change of the members may take, which only its replies tell',
  'src/resp/server/server.ts': 'the dispatcher and the steps of Redis commands',
  'src/resp/server/worker.ts': 'the path of reads and the watcher of the topology',
  'src/console/api/key-access.ts': 'the source of keys in the console',
};

/** Code that may test the fields for spread data, because it checks, stores or shows them. It imports nothing from behind the wall. */
const DESCRIBERS = [
  /^src\/options\//,
  // The Raft core knows one thing more: that a process can lack the log. These files define that, and hand it to the host.
  /^src\/raft\/(holding|types|core|raft)\.ts$/,
  // Who receives the log (H1), and which snapshot replaces dropped data (H7).
  /^src\/raft\/(follower|leadership|replication)\.ts$/,
  // The placement table is part of a configuration.
  /^src\/raft\/configuration\.ts$/,
  // Formats.
  /^src\/(native\/addon-log|log\/identity|net\/handshake|cluster\/snapshot\/snapshot-store)\.ts$/,
  // The status, and its displays.
  /^src\/(status|monitoring|cli|console\/page)\//,
  /^src\/cluster\/(store-status|worker\/shard-status|app\/metrics)\.ts$/,
];

/** Names that only a special case needs. A connection to Redis can be borrowed, too. */
const NAMES =
  /\b(?:isSpread|isGuest)\b|\.holding\b|\bholding\.(?!hasState\b)|(?<!server)\.borrow\(|[=!]== 'guest'/;
/** Fields that other code may declare and pass on, but not test. A lock can be held, too. */
const FIELD = String.raw`(?:copies|placement|spread|moves|leaderReads|isDropped|isEligible|awaitsMove|awaitsVoter|(?<!(?:lock\??|this)\.)isHeld)`;
const TESTS = new RegExp(
  [
    String.raw`\b${FIELD}(?: [=!]== (?:undefined|true|false)| &&| \|\|| \?\?? |\?\.(?!copies\b))`,
    String.raw`(?:\bif \(|[^!]!|&& |\|\| )[\w.#?]*\b${FIELD}(?:[);,]|$)`,
  ].join('|'),
);
/** Names and messages that only spread data uses, even without a condition. */
const SPREAD_ONLY =
  /\b(?:reserveGuess|hasGuessed|heldSlotsOf|largestShardOf|replica(?:SetGuests|TakeGuestOutcomes))\b|\btype(?::| ===) '(?:reads|holds|outcomes|borrow)'|\bisHeld = (?:false|message)/;
/** The special cases that remain on the default path. This list must not grow. */
const REMAINING = [
  // The keys that `store.local` may read.
  /^src\/(engine\/memory-engine|cluster\/app\/(local-shards|peer-engine))\.ts$/,
  // The part of `maxMemory` for each shard.
  /^src\/(engine\/shard-memory|resp\/commands\/memory)\.ts$/,
  // The request ids of reads at the leader, and the requests to borrow or save a shard.
  /^src\/cluster\/(callers|app\/peer)\.ts$/,
  // Declarations of the addon, and of the messages between threads.
  /^src\/(native\/addon-guests|cluster\/spread-protocol)\.ts$/,
];
const IMPORT = /(?:\bfrom|\bimport)\s*\(?\s*'(\.[^']+)'/g;
const COMMENT = /^\s*(?:\/\/|\/?\*)/;

/** Returns the lines of code that ask whether the data is spread. */
export function spreadConditions(text: string): string[] {
  return text.split('\n').filter((line) => !COMMENT.test(line) && (NAMES.test(line) || TESTS.test(line)));
}

function spreadOnlyUses({ path, text }: SourceFile): string[] {
  if (REMAINING.some((pattern) => pattern.test(path))) return [];
  return text.split('\n').filter((line) => !COMMENT.test(line) && SPREAD_ONLY.test(line));
}

/** Conditions on spread data, and imports of its code, on the default path. */
export function wallBreaches({ path, text }: SourceFile): string[] {
  if (!/^src\/.*\.tsx?$/.test(path) || SPREAD_FOLDER.test(path) || path in CHOOSERS) return [];
  const imports = [...text.matchAll(IMPORT)]
    .map(([, from = '']) => from)
    .filter((from) => SPREAD_FOLDER.test(from));
  const isDescriber = DESCRIBERS.some((pattern) => pattern.test(path));
  const conditions = isDescriber ? [] : [...spreadConditions(text), ...spreadOnlyUses({ path, text })];
  return [...imports, ...conditions].map(
    (found) => `${path}: ${found.trim()}: add a method, and override it in a folder named spread`,
  );
}
