/**
 * The wall around the option `copies`: a reader of the default path meets no special case for spread data, neither in its code
 * nor in its comments. The rule matches words, so it cannot see a method with a neutral name that only spread data uses.
 */
import type { SourceFile } from './tree.js';

/** Behind the wall: a folder or a file with this word in its name. */
const BEHIND_WALL = /\bspread\b/;

/** The only files that import code for spread data. Each chooses an implementation, and passes it to code that does not ask. */
export const CHOOSERS: Readonly<Record<string, string>> = {
  'src/open/open.ts': "the engine on the application's thread",
  'src/cluster/worker/worker.ts': 'the `Layout` of the shard worker',
  'src/cluster/worker/open-shard.ts': 'the holding, the role, the members and the snapshots of a shard',
  'src/cluster/worker/sockets.ts': 'the reports between processes',
  'src/cluster/offline/recover.ts': 'the placement table of a recovered directory',
  'src/cluster/sharing/directory-access.ts': 'whether a second process joins a directory or waits for it',
  'src/cluster/sharing/directory-socket.ts': 'whether a directory has a socket for that process',
  'src/engine/members.ts':
    'how long a change may take, and how a recovery continues, which only the replies tell',
  'src/rdb-tools/remote/index.ts':
    'whether a file may replace another one, which only the received file tells',
  'src/resp/server/server.ts': 'the dispatcher and the steps of Redis commands',
  'src/resp/server/worker.ts': 'the path of reads and the watcher of the topology',
  'src/upstream/index.ts': 'the order in which the changes of a followed server reach the shards',
  'src/console/api/key-access.ts': 'the source of keys in the console',
};

/** Code that may test the fields for spread data, because it checks, stores or shows them. */
const DESCRIBERS = [
  /^src\/options\//,
  // Formats of files and frames.
  /^src\/(raft\/configuration|log\/identity|rdb\/consistency|net\/handshake|cluster\/snapshot\/snapshot-store)\.ts$/,
  // The status, and its displays.
  /^src\/(status|monitoring|cli|console\/page)\//,
  /^src\/(console\/cluster\/event-texts|cluster\/(store-status|worker\/shard-status|app\/(metrics|opening)))\.ts$/,
];
/** What a describer may import from behind the wall. */
const DESCRIPTIONS = /\/spread\.js$|\/spread\/shard-memory\.js$/;

/** Files that may declare and explain a field for spread data, and import its type, but not test it. */
const DECLARERS = [
  // The public API, whose documentation has to say what the option changes.
  /^src\/(index|errors|events|health|limits|store|engine\/saves)\.ts$/,
  // Messages between processes and threads, and the functions of the addon.
  /^src\/(raft\/(types|native-log)|net\/codec\/frame|cluster\/(protocol|reports\/reports))\.ts$/,
  /^src\/(engine\/member-requests|native\/addon(-log|-subscriber)?)\.ts$/,
  // The interfaces from which the choosers learn of the option.
  /^src\/(engine\/engine|commands\/executor|resp\/nodes)\.ts$/,
];

/** Names that only a special case needs. A connection to Redis can be borrowed, too. */
const NAMES =
  /\b(?:isSpread|holdingOf|isOnRequest|reserveGuess|hasGuessed|membersOfRow|saveForClient|abortSave|hasMoves|takesOnlyWrites)\b|\bhasCopy\(|\.isGuest\b|(?<!server)\.borrow\(|(?:[=!]==|case) 'guest'|FrameKind\.guest/;
/** Calls and messages that only spread data uses. */
const USES =
  /\.(?:setGuest|guestOutcomes|commitAll|probeEnd|replica(?:SetGuests|TakeGuestOutcomes|Read|Memory|DivideLimit))\(|\b(?:(?:type|action|event)(?::| [=!]==)|case) '(?:reads|holds|outcomes|borrow|save|cutOff|survey|recoverShards)'/;
/** Fields that other code may declare and pass on, but not test. A lock can be held, too. */
const FIELD = String.raw`(?:copies|placement|spread|moves|leaderReads|localSlots|isDropped|isEligible|lacksData|wantsLog|awaitsMove|awaitsVoter|missingShards|(?<!(?:lock\??|this)\.)isHeld)`;
const TESTS = new RegExp(
  [
    String.raw`\b${FIELD}(?: [=!]==? (?:undefined|null|true|false|'|\d)| [<>]=? | &&| \|\|| \?\?? |\?\.(?!copies\b))`,
    String.raw`(?:\bif \(|[^!]!|&& |\|\| )[\w.#?]*\b${FIELD}(?:[);,]|$)`,
  ].join('|'),
);
/** The words of spread data, and its rules H1 to H13. */
const WORDS =
  /\bH\d+\b|spread data|data is spread|`copies`|option copies|\bguests?\b|lacks? (?:the|a) shard|placement table/i;
/** A class may name the one that replaces it behind the wall. */
const SIGNPOST = /With the option `copies`, `\w+` (?:extends|takes)/;
const IMPORT = /(?:\b((?:im|ex)port type\b[^;']*)from|\bfrom|\bimport)\s*\(?\s*'(\.[^']+)'/g;
const COMMENT = /^\s*(?:\/\/|\/?\*)/;

/** Conditions on spread data, comments about it, and imports of its code, on the default path. */
export function wallBreaches({ path, text }: SourceFile): string[] {
  if (!/^src\/.*\.tsx?$/.test(path) || BEHIND_WALL.test(path) || path in CHOOSERS) return [];
  const [isDescriber, isDeclarer] = [DESCRIBERS, DECLARERS].map((list) => list.some((one) => one.test(path)));
  const imports = [...text.matchAll(IMPORT)]
    .filter(
      ([, isType, from = '']) =>
        BEHIND_WALL.test(from) && !(isDeclarer && isType && !from.includes('/spread/')),
    )
    .map(([, , from = '']) => from)
    .filter((from) => !(isDescriber && DESCRIPTIONS.test(from)));
  const lines = text.split('\n').filter((line) => {
    if (isDescriber) return false;
    // Two slashes can also be part of a string, so the whole line counts as code.
    const [code, comment] = COMMENT.test(line) ? ['', line] : [line, / \/\/ .*/.exec(line)?.[0] ?? ''];
    if (!isDeclarer && WORDS.test(comment) && !SIGNPOST.test(comment)) return true;
    return [NAMES, USES, TESTS].some((pattern) => pattern.test(code));
  });
  return [...imports, ...lines].map(
    (found) => `${path}: ${found.trim()}: add a method, and override it in a folder named spread`,
  );
}
