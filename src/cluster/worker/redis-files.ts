/** Keeps a new store out of a Redis data directory, which would otherwise open without any of its keys (rule I8). */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { storeFiles } from '../../disk/identity.ts';
import { LIMIT_RANGES, LIMITS_BY_REDIS_NAME } from '../../native/collection-limits.ts';
import type { WorkerSettings } from '../../options/open.ts';
import { shellWord } from '../../platform/shell-word.ts';
import { TIMERS } from '../../raft/limits.ts';

const DUMP = 'dump.rdb';
/** The append-only files of Redis 7 and later, and of earlier versions. */
const APPEND_ONLY = ['appendonlydir', 'appendonly.aof'];
/** Where Redis is told to save its append-only files. They may be stale, so they must not replace {@link DUMP}. */
const CONVERTED = 'from-aof.rdb';

/** Throws `NOT_EMPTY` if `dir` has no store yet, but has the files from which Redis would start. */
export function refuseRedisFiles(dir: string, settings: WorkerSettings): void {
  const found = [DUMP, ...APPEND_ONLY].filter((name) => existsSync(join(dir, name)));
  if (found.length === 0 || attempt(() => storeFiles(dir))?.length !== 0) return;
  const text = `${dir} has no store yet, but has data in Redis's format (${found.join(', ')}), which a store does not start from`;
  const otherwise = `To start without that data, move it out of ${dir}`;
  // An import would take a running cluster back to the dump.
  const joining = isPeer(settings)
    ? 'If the cluster already has its data, move these files out, and this peer copies it. '
    : '';
  throw new HoldfastError(
    'NOT_EMPTY',
    `${text}. ${joining}${howToImport(dir, found, settings)}. ${otherwise}`,
  );
}

function isPeer({ self, isDiscovered, peerKind, copies }: WorkerSettings): boolean {
  return self.address !== '' || isDiscovered || peerKind === 'replica' || copies !== undefined;
}

/** The command line tools create stores with the default timers, which a store cannot change later. */
function hasOwnTimers({ givenTimers }: WorkerSettings): boolean {
  return Object.entries(givenTimers).some(([name, ms]) => ms !== TIMERS[name as keyof typeof TIMERS]);
}

function howToImport(dir: string, found: readonly string[], settings: WorkerSettings): string {
  if (!APPEND_ONLY.some((name) => found.includes(name)))
    return `To import it, stop Redis, and ${importStep(dir, DUMP, found, settings)}`;
  const convert = `redis-server --dir ${shellWord(dir)} --appendonly yes --dbfilename ${CONVERTED} --port 0 --unixsocket redis.sock`;
  const text = `To import it, stop Redis, run \`${convert}\`, and press Ctrl-C once that is ready`;
  const stale = found.includes(DUMP) ? `. If Redis no longer used appendonly, import ${DUMP} instead` : '';
  return `${text}. Then ${importStep(dir, CONVERTED, found, settings)}${stale}`;
}

function importStep(dir: string, name: string, found: readonly string[], settings: WorkerSettings): string {
  const { self, peers, isDiscovered, peerKind } = settings;
  const [folder, file] = [dir, join(dir, name)].map(shellWord);
  if (!isPeer(settings) && hasOwnTimers(settings)) return importAfterStart(dir, name, found);
  if (isDiscovered || peerKind === 'replica' || hasOwnTimers(settings))
    return `start the cluster with another dir, and run \`holdfast rdb restore ${file} --to HOST:PORT\` with the RESP port of a peer`;
  if (!isPeer(settings)) return `run \`holdfast rdb restore ${file} --dir ${folder}${fixedFlags(settings)}\``;
  const members = shellWord(peers.map((peer) => `${peer.name}=${peer.address}`).join(','));
  const flags = `--name ${shellWord(self.name)} --peers ${members}${fixedFlags(settings)}`;
  return `run \`holdfast recover ${folder} --rdb ${file} ${flags}\` on one peer, while the others are stopped`;
}

/** Lets the application create the store, and imports into that. */
function importAfterStart(dir: string, name: string, found: readonly string[]): string {
  const aside = join(dir, 'redis');
  const files = [...new Set([...found, name])].map((one) => shellWord(join(dir, one))).join(' ');
  const move = `mkdir ${shellWord(aside)} && mv ${files} ${shellWord(aside)}`;
  const restore = `holdfast rdb restore ${shellWord(join(aside, name))} --dir ${shellWord(dir)}`;
  return `run \`${move}\`, start the application once without traffic, and run \`${restore}\``;
}

/** Returns the flags for the options that a store cannot change later, each with a leading space. */
function fixedFlags({ shards, copies, limits }: WorkerSettings): string {
  const changed = [...LIMITS_BY_REDIS_NAME].flatMap(([redisName, name]) =>
    limits[name] === LIMIT_RANGES[name].byDefault ? [] : `${redisName}=${limits[name]}`,
  );
  return [
    shards === 1 ? '' : ` --shards ${shards}`,
    copies === undefined ? '' : ` --copies ${copies}`,
    changed.length === 0 ? '' : ` --limits ${changed.join(',')}`,
  ].join('');
}
