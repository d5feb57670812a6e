/** `SAVE`, `SHUTDOWN` and related commands, and the section `Persistence` of `INFO`. */

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { logBug, rethrowBug } from '../../base/bugs.ts';
import { printable } from '../../base/printable.ts';
import { isLoading } from '../../engine/upstream-status.ts';
import { native } from '../../native/addon.ts';
import { shellWord } from '../../platform/shell-word.ts';
import { isOwnRdbFile } from '../../rdb/own-file.ts';
import * as encode from '../../resp/codec/encode.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import { type CommandTable, nameOf, SYNTAX_ERROR } from '../command.ts';
import { type Field, shardTotals, sum } from '../statistics.ts';

const SHUTDOWN_OPTIONS = ['SAVE', 'NOSAVE', 'NOW', 'FORCE', 'ABORT'];

const seconds = (ms: number): number => Math.floor(ms / 1000);

/** The two stages of a save. If `begun` rejects, so does `done`. */
interface Save {
  readonly begun: Promise<void>;
  readonly done: Promise<void>;
}

/** Throws at once if there is no directory, or a save is running. Clients cannot change the path. */
function startSave(server: ServerContext): Save {
  const [dir, file = ''] = ['dir', 'dbfilename'].map((name) => server.settings.get(name));
  if (!dir) {
    throw errorOfLine(`ERR there is no directory for ${file}: set the dir option, or call store.save(path)`);
  }
  if (server.counters.add('runningSaves', 1) === 1) {
    const path = join(dir, file);
    const begun = refuseForeignDump(path);
    return { begun, done: writeDump(server, path, begun) };
  }
  server.counters.add('runningSaves', -1);
  throw errorOfLine('ERR Background save already in progress');
}

/** A store may run in Redis's former directory, where that file is the only copy of Redis's data. */
async function refuseForeignDump(path: string): Promise<void> {
  // The save itself reports a path that is unusable.
  const stats = await stat(path).catch(rethrowBug);
  if (!stats?.isFile() || (await isOwnRdbFile(path))) return;
  const move = `mv -n ${shellWord(path)} ${shellWord(`${path}.redis`)}`;
  const text = `ERR ${path} was not written by holdfast, so a save does not replace it. Move it away first: \`${move}\``;
  throw errorOfLine(printable(`${text}. If its keys were never imported, see holdfast rdb restore --help`));
}

async function writeDump(server: ServerContext, path: string, begun: Promise<void>): Promise<void> {
  const { counters, nowMs } = server;
  counters.set('saveStartedAtMs', Math.floor(nowMs()));
  try {
    await begun;
    const changes = shardTotals(server)('changes');
    await server.store.save(path);
    counters.set('savedChanges', changes);
    counters.set('lastSaveAtMs', Math.floor(native.wallMs()));
    counters.set('lastSaveFailed', 0);
  } catch (error) {
    counters.set('lastSaveFailed', 1);
    throw error;
  } finally {
    counters.set('lastSaveMs', Math.floor(nowMs()) - counters.get('saveStartedAtMs'));
    counters.add('saves', 1);
    counters.add('runningSaves', -1);
  }
}

async function saveInBackground(argv: readonly Buffer[], _: Client, server: ServerContext): Promise<string> {
  if (argv.length > 2 || (argv.length === 2 && nameOf(argv[1]) !== 'SCHEDULE')) return SYNTAX_ERROR;
  const { begun, done } = startSave(server);
  // INFO reports a later failure.
  done.catch(logBug);
  await begun;
  return encode.status('Background saving started');
}

async function compactLogs(_: readonly Buffer[], __: Client, { store }: ServerContext): Promise<string> {
  if (await store.compactLogs()) return encode.status('Background append only file rewriting started');
  return encode.error('ERR there is no log to rewrite: the store has neither dir nor peers');
}

/** As in Redis, the start counts as the first save. */
function lastSaveSeconds({ counters, nowMs, startedAtMs }: ServerContext): number {
  if (counters.get('lastSaveAtMs') === 0)
    counters.set('lastSaveAtMs', Math.floor(native.wallMs() - nowMs() + startedAtMs));
  return seconds(counters.get('lastSaveAtMs'));
}

/** The process belongs to the application, so the command only passes the request to it. */
async function shutdown(argv: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const options = new Set(argv.slice(1).map(nameOf));
  const conflicts =
    (options.has('SAVE') && options.has('NOSAVE')) || (options.has('ABORT') && options.size > 1);
  if (conflicts || [...options].some((option) => !SHUTDOWN_OPTIONS.includes(option))) return SYNTAX_ERROR;
  if (options.has('ABORT')) return encode.error('ERR No shutdown in progress.');
  try {
    if (options.has('SAVE')) await startSave(server).done;
  } catch (error) {
    if (!options.has('FORCE')) throw error;
    logBug(error);
  }
  if (!(await server.store.requestShutdown(client.info.address))) {
    return encode.error(
      "ERR the store is part of an application, which does not handle the event 'shutdown'",
    );
  }
  client.connection.end();
  return '';
}

/** The commands of this file. */
export const PERSISTENCE: CommandTable = {
  SAVE: (_, __, server) => startSave(server).done.then(() => encode.OK),
  BGSAVE: saveInBackground,
  BGREWRITEAOF: compactLogs,
  LASTSAVE: (_, __, server) => encode.integer(lastSaveSeconds(server)),
  SHUTDOWN: shutdown,
};

/** Returns the section `Persistence`. The logs of the shards take the place of the AOF. */
export function persistenceFields(server: ServerContext, { shards }: StoreStatus): Field[] {
  const { counters, nowMs } = server;
  const isSaving = counters.get('runningSaves') > 0;
  const totals = shardTotals(server);
  const snapshots = shards.flatMap((shard) => shard.snapshots ?? []);
  const longest = (time: 'lastMs' | 'runningMs') =>
    seconds(Math.max(-1, ...snapshots.map((one) => one[time])));
  const failures = sum(snapshots.map((one) => one.failures));
  return Object.entries({
    loading: Number(shards.some(({ isReady }) => !isReady) || isLoading(server.keyspaces.slice(0, 1))),
    current_cow_size: totals('snapshotBytes'),
    rdb_changes_since_last_save: totals('changes') - counters.get('savedChanges'),
    rdb_bgsave_in_progress: Number(isSaving),
    rdb_last_save_time: lastSaveSeconds(server),
    rdb_last_bgsave_status: counters.get('lastSaveFailed') ? 'err' : 'ok',
    rdb_last_bgsave_time_sec: counters.get('saves') > 0 ? seconds(counters.get('lastSaveMs')) : -1,
    rdb_current_bgsave_time_sec: isSaving ? seconds(nowMs() - counters.get('saveStartedAtMs')) : -1,
    rdb_saves: counters.get('saves'),
    aof_enabled: server.settings.get('dir') ? 1 : 0,
    aof_rewrite_in_progress: Number(shards.some(({ isCompacting }) => isCompacting)),
    aof_last_rewrite_time_sec: longest('lastMs'),
    aof_current_rewrite_time_sec: longest('runningMs'),
    aof_last_bgrewrite_status: failures > 0 ? 'err' : 'ok',
    aof_rewrites: sum(snapshots.map(({ count }) => count)),
    aof_rewrites_consecutive_failures: failures,
    aof_last_write_status: counters.get('isDiskFull') ? 'err' : 'ok',
    aof_current_size: sum(shards.map(({ logBytes }) => logBytes)),
  });
}
