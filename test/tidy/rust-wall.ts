/** The wall around the option `copies` in native code. `wall.ts` has the rule for TypeScript. */
import type { SourceFile } from './tree.js';

const COMMENT = /^\s*\/\//;
/** Native code for guests, and tests. */
const RUST_BEHIND_WALL = /\/(?:guests?\.rs|forwarding|tests|testing)\b/;
/** The other native files that may ask whether a process lacks the shard. */
const RUST_CHOOSERS: Readonly<Record<string, string>> = {
  'native/src/log/requests/role.rs': 'where the outcomes of requests come from',
  'native/src/log/receiving.rs': 'whether entries can be accepted',
  'native/src/keyspace/blocking/mod.rs': 'where a blocked client learns of a new element',
  'native/src/keyspace/changes/broker.rs': 'which subscriptions a leader has to know',
  'native/src/keyspace/changes/notify.rs': 'whether events arise here or come from the leader',
  'native/src/keyspace/changes/history/reader.rs': 'where a change feed reads',
};
const RUST_TESTS = /\.is_guest\(|\.guests\b|\bRole::Guest\b|\bCondition::Dropped\b/;

export function rustWallBreaches({ path, text }: SourceFile): string[] {
  if (!/^native\/src\/.*\.rs$/.test(path)) return [];
  if (RUST_BEHIND_WALL.test(path) || path in RUST_CHOOSERS) return [];
  const found = text.split('\n').filter((line) => !COMMENT.test(line) && RUST_TESTS.test(line));
  return found.map((line) => `${path}: ${line.trim()}: move it to the file for guests`);
}
