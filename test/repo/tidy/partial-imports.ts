/** Keeps the code for partial replication (the option `copies`) out of the default path, by checking who imports it. */
import type { SourceFile } from './tree.ts';

/** The code for partial replication is in folders and files with this word in their name. */
const PARTIAL_MODE = /\bpartial\b/;

/** The only files that import that code. Each one chooses an implementation, and the value says of what. */
export const CHOOSERS: Readonly<Record<string, string>> = {
  'src/store/open/open.ts': "the engine on the application's thread",
  'src/cluster/worker/replication-mode.ts': 'the `ReplicationMode` of the shard worker',
  'src/cluster/worker/platform.ts': 'the state machine of a shard',
  'src/cluster/worker/open-shard.ts': 'the holding, the role, the members and the snapshots of a shard',
  'src/cluster/worker/peer-network.ts': 'the reports between processes',
  'src/cluster/offline/recover.ts': 'the placement table of a recovered directory',
  'src/engine/members.ts':
    'how long a change may take, and how a recovery continues, which only the replies tell',
  'src/rdb/tools/remote/index.ts':
    'whether a file may replace another one, which only the received file tells',
  'src/resp-server/endpoint/server.ts': 'the dispatcher and the steps of Redis commands',
  'src/resp-server/endpoint/worker.ts': 'the path of reads and the watcher of the topology',
  'src/store/upstream/index.ts': 'the order in which the changes of a followed server reach the shards',
  'src/console/api/key-access.ts': 'the source of keys in the console',
};

/** The status and its displays also describe partial replication, so they may import `DESCRIPTIONS`. */
const DISPLAYS =
  /^src\/(status|store\/monitoring|cli|console)\/|^src\/engine\/memory-usage\.ts$|^src\/cluster\/(store-status|worker\/shard-status|app\/(metrics|opening))\.ts$/;
const DESCRIPTIONS = /\/partial\.ts$|\/partial\/shard-memory\.ts$/;

const IMPORT = /(?:\b((?:im|ex)port type\b[^;']*)from|\bfrom|\bimport)\s*\(?\s*'(\.[^']+)'/g;

/** Finds forbidden imports. Any file may import types from a file such as `partial-protocol.ts`, but not from a `partial/` folder. */
export function partialModeImports({ path, text }: SourceFile): string[] {
  if (!/^src\/.*\.tsx?$/.test(path) || PARTIAL_MODE.test(path) || path in CHOOSERS) return [];
  return [...text.matchAll(IMPORT)].flatMap(([, typeOnly, from = '']) => {
    const isSharedType = typeOnly !== undefined && !from.includes('/partial/');
    const isDescription = DISPLAYS.test(path) && DESCRIPTIONS.test(from);
    if (!PARTIAL_MODE.test(from) || isSharedType || isDescription) return [];
    return [
      `${path}: imports ${from}; only the files in CHOOSERS may import the code for partial replication`,
    ];
  });
}
