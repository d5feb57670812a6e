/** `CONFIG GET`, `SET` and `REWRITE`, with the names of Redis. */

import { logBug } from '../../base/bugs.ts';
import { REDACTED } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { parseSize } from '../../base/option-checks.ts';
import { within } from '../../base/wait.ts';
import { requestOf } from '../../commands/client-api.ts';
import { storedStatus } from '../../engine/upstream-status.ts';
import { native, type SlowThresholds } from '../../native/addon.ts';
import { greatestLimit } from '../../native/collection-limits.ts';
import type { CheckedRespOptions } from '../../options/resp.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';
import { shareUsers } from '../acl/gate.ts';
import { ACL_SETTINGS } from '../acl/settings.ts';
import type { Client, ServerContext, Settings } from '../client.ts';
import { CLIENT_SETTINGS, checkedInteger, withChanges } from '../client-settings.ts';
import { integerOf } from '../command.ts';
import { IGNORED_DEFAULTS } from '../ignored-settings.ts';
import { updateInboxLimits } from '../inbox.ts';
import { activityId } from '../statistics.ts';
import { CONFIRM_MS, confirmedInTime, lacksMajority, presentTopology } from '../topology/view.ts';

interface LocalSetting {
  readonly min: number;
  readonly max: number;
  get(id: number): number;
  set(id: number, value: number): void;
}

function threshold(field: keyof SlowThresholds, min: number, max: number): LocalSetting {
  return {
    min,
    max,
    get: (id) => native.slowThresholds(id)[field],
    set: (id, value) => native.slowThresholds(id, { ...native.slowThresholds(id), [field]: value }),
  };
}

const BACKLOG_SIZE: LocalSetting = {
  min: 16_384,
  max: Number.MAX_SAFE_INTEGER,
  get: (id) => native.backlogState(id).capacity,
  set: (id, bytes) => native.backlogResize(id, bytes),
};

/** Integers that apply to this process. The settings of keyspaces are in `keyspace/settings.rs`. */
const LOCAL_SETTINGS = new Map([
  ['repl-backlog-size', BACKLOG_SIZE],
  ['slowlog-log-slower-than', threshold('slowMicros', -1, Number.MAX_SAFE_INTEGER)],
  ['slowlog-max-len', threshold('entriesMax', 0, 100_000)],
  ['latency-monitor-threshold', threshold('spikeMs', 0, 2 ** 31 - 1)],
]);

/** The checked options of a store that Redis has a setting for, and that never change. */
export interface StoreConfig {
  readonly dir: string | undefined;
  readonly resp?: CheckedRespOptions | undefined;
  readonly fsync: 'always' | 'everysec';
}

/** Settings that have a second name in Redis, mostly an older one. */
const OLD_NAMES: ReadonlyMap<string, string> = new Map([
  ['hash-max-ziplist-entries', 'hash-max-listpack-entries'],
  ['hash-max-ziplist-value', 'hash-max-listpack-value'],
  ['zset-max-ziplist-entries', 'zset-max-listpack-entries'],
  ['zset-max-ziplist-value', 'zset-max-listpack-value'],
  ['list-max-ziplist-size', 'list-max-listpack-size'],
  ['busy-reply-threshold', 'lua-time-limit'],
]);
/** Features of Redis that are always off. Their settings are 0, for these reasons. */
const ALWAYS_OFF: ReadonlyMap<string, string> = new Map([
  ['list-compress-depth', 'lists are not compressed'],
  ['min-replicas-to-write', 'each write needs a majority of the peers'],
]);
/** Longer patterns match nothing: no name is half as long. */
const PATTERN_BYTES_MAX = 128;

/** Returns the fixed settings of a store. Settings without a counterpart are missing, like unknown names in Redis. */
export function settingsOf({ dir, fsync, resp }: StoreConfig): Settings {
  return new Map([
    ...Array.from(ALWAYS_OFF.keys(), (name) => [name, '0'] as const),
    // Snapshots depend on the size of the log, not on time.
    ['save', ''],
    ['appendonly', dir === undefined ? 'no' : 'yes'],
    ['appendfsync', dir === undefined ? 'no' : fsync],
    ['dir', dir ?? ''],
    ['dbfilename', 'dump.rdb'],
    ['databases', String(limits.databases)],
    ['proto-max-bulk-len', String(limits.respBulkBytesMax)],
    ['bind', resp?.tcp?.host ?? ''],
    ['unixsocket', resp?.path ?? ''],
    ['maxmemory-clients', '0'],
    ['lfu-log-factor', '10'],
    ['lfu-decay-time', '1'],
    ['rdbchecksum', 'yes'],
    ['io-threads', '1'],
    ['daemonize', 'no'],
    ['logfile', ''],
    ['aclfile', resp?.access.aclFile ?? ''],
    ['acl-pubsub-default', 'resetchannels'],
    ['cluster-enabled', resp?.discovery.isCluster ? 'yes' : 'no'],
  ]);
}

/** Returns the settings that `CONFIG SET` cannot change, including those that are only known while the store runs. */
function immutableSettings({ settings, port, discovery, keyspaces }: ServerContext): Settings {
  const followed = storedStatus(keyspaces);
  const master = followed === undefined ? '' : `${followed.host} ${followed.port}`;
  return new Map([
    ...settings,
    ['port', String(discovery?.isTls ? 0 : port)],
    ['tls-port', String(discovery?.isTls ? port : 0)],
    ['replicaof', master],
    ['slaveof', master],
  ]);
}

/** Returns the present value of each setting. */
export function allSettings(server: ServerContext): Settings {
  const id = activityId(server);
  const settings = new Map([
    ...immutableSettings(server),
    ...server.replicaOf.visible,
    ...native.settings(id),
  ]);
  for (const [name, local] of LOCAL_SETTINGS) settings.set(name, String(local.get(id)));
  for (const [name, { get }] of ACL_SETTINGS) settings.set(name, get(server.users));
  for (const [name, { get }] of CLIENT_SETTINGS) settings.set(name, get(server.clientSettings.get()));
  for (const [old, name] of OLD_NAMES) settings.set(old, settings.get(name) ?? '');
  return settings;
}

/**
 * Waits until this process has applied every acknowledged `CONFIG SET`. Libraries read settings as they connect, so this
 * never fails, and without a majority it gives up after {@link CONFIRM_MS}.
 */
async function untilSettingsAreCurrent(client: Client, server: ServerContext): Promise<void> {
  const read = async () => server.requestPath.execute(requestOf(['DBSIZE']), RESP[2]);
  const barrier = read().then(
    () => true,
    (error) => logBug(error) ?? true,
  );
  while (!(await within(barrier, CONFIRM_MS))) {
    const topology = await confirmedInTime(presentTopology(client, server));
    if (topology === undefined || lacksMajority(topology, 0)) return;
  }
}

/** Runs `CONFIG GET`. */
export function configGet(
  argv: readonly Buffer[],
  client: Client,
  server: ServerContext,
): string | Promise<string> {
  const patterns = argv
    .slice(2)
    .filter(({ length }) => length <= PATTERN_BYTES_MAX)
    .map((pattern) => pattern.toString().toLowerCase());
  const isWanted = (name: string) => patterns.some((pattern) => native.matchesGlob(pattern, name));
  const reply = () => {
    const found = [...allSettings(server)].filter(([name]) => isWanted(name));
    return encode.map(
      found.map(([name, value]) => [encode.bulk(name), encode.bulk(value)]),
      client.protocol,
    );
  };
  const ofKeyspace = native.settings(activityId(server)).map(([name]) => name);
  const wantsReplicated = [...ofKeyspace, ...OLD_NAMES.keys(), 'replicaof', 'slaveof'].some(isWanted);
  const hasLog = server.askSiblings !== undefined;
  return wantsReplicated && hasLog ? untilSettingsAreCurrent(client, server).then(reply) : reply();
}

/** Returns why a fixed or local setting cannot have this value, or `undefined` if it can. */
function refusalOf(name: string, value: string, server: ServerContext): string | undefined {
  const settings = immutableSettings(server);
  if (ALWAYS_OFF.has(name) && value !== '0') return `only 0 is supported, because ${ALWAYS_OFF.get(name)}`;
  // Tools set values such as `save ""` without reading them first.
  if (settings.has(name)) return settings.get(name) === value ? undefined : "can't set immutable config";
  if (name === 'tls-replication' && !/^(yes|no)$/.test(value)) return "argument must be 'yes' or 'no'";
  const parsed = CLIENT_SETTINGS.get(name)?.parse(value, server.clientSettings.get());
  if (typeof parsed === 'string') return parsed;
  const local = LOCAL_SETTINGS.get(name);
  if (local === undefined) return ACL_SETTINGS.get(name)?.refusalOf(value);
  const number = checkedInteger(integerOf(Buffer.from(value)), local.min, local.max);
  return typeof number === 'string' ? number : undefined;
}

/**
 * Redis has no upper bound for the limits of compact encodings. A larger collection only gets another encoding here, so
 * a value above the range is replaced by the greatest one instead of being refused.
 */
function capped(name: string, value: string): string {
  const greatest = greatestLimit(name);
  return greatest !== undefined && (parseSize(value) ?? 0) > greatest ? String(greatest) : value;
}

/** Returns the new values by name, or an error reply. */
function changesOf(argv: readonly Buffer[], server: ServerContext): Settings | string {
  if (argv.length % 2 !== 0) return encode.error('ERR syntax error');
  const known = allSettings(server);
  const changes = new Map<string, string>();
  for (let at = 2; at < argv.length; at += 2) {
    const given = argv[at]?.toString('utf8', 0, PATTERN_BYTES_MAX) ?? '';
    const name = OLD_NAMES.get(given.toLowerCase()) ?? given.toLowerCase();
    const followsPassword = changes.has('requirepass') || changes.has('masterauth');
    if (!known.has(name))
      return encode.error(
        `ERR Unknown option or number of arguments for CONFIG SET - '${followsPassword ? REDACTED : given}'`,
      );
    const value = String(argv[at + 1]);
    const refusal = changes.has(name) ? 'duplicate parameter' : refusalOf(name, value, server);
    if (refusal !== undefined) {
      return encode.error(`ERR CONFIG SET failed (possibly related to argument '${given}') - ${refusal}`);
    }
    changes.set(name, capped(name, value));
  }
  return changes;
}

/** Runs `CONFIG SET`. The settings of keyspaces are a write to each shard. An invalid value changes nothing. */
export async function configSet(argv: readonly Buffer[], _: Client, server: ServerContext): Promise<string> {
  const changes = changesOf(argv, server);
  return typeof changes === 'string' ? changes : applySettings(changes, server);
}

/** Changes settings to values that were checked, and returns the reply for `CONFIG SET`. */
export async function applySettings(changes: Settings, server: ServerContext): Promise<string> {
  const ofKeyspace = new Map(native.settings(activityId(server)));
  const replicated = [...changes].filter(([name]) => ofKeyspace.has(name));
  if (replicated.length > 0) {
    const request = requestOf(['HOLDFAST.CONFIG', ...replicated.flat()]);
    const reply = await server.requestPath.execute(request, RESP[2]);
    if (reply !== encode.OK) return String(reply);
  }
  noteUnsaved(
    [...changes].filter(([name]) => !ofKeyspace.has(name)),
    server,
  );
  for (const [name, value] of changes) ACL_SETTINGS.get(name)?.set(server.users, value);
  server.replicaOf.change(changes);
  server.clientSettings.update((settings) => withChanges(settings, changes));
  if (changes.has('client-output-buffer-limit')) updateInboxLimits(server);
  const id = activityId(server);
  for (const [name, local] of LOCAL_SETTINGS) {
    if (changes.has(name)) local.set(id, Number(changes.get(name)));
  }
  if (changes.has('requirepass')) await shareUsers(server, 'set');
  return encode.OK;
}

/** Remembers which of these local settings are about to change, for `CONFIG REWRITE`. */
function noteUnsaved(changes: readonly (readonly [string, string])[], server: ServerContext): void {
  const present = allSettings(server);
  const names = changes.flatMap(([name, value]) =>
    IGNORED_DEFAULTS.has(name) || present.get(name) === value ? [] : name,
  );
  server.clientSettings.update((old) => ({ ...old, unsaved: [...new Set([...old.unsaved, ...names])] }));
}

/** Runs `CONFIG REWRITE`. It writes nothing, because a directory already has all the settings that it can keep. */
export function configRewrite(_: readonly Buffer[], __: Client, server: ServerContext): string {
  if (!server.settings.get('dir')) return encode.error('ERR The server is running without a config file');
  const { unsaved } = server.clientSettings.get();
  if (unsaved.length === 0) return encode.OK;
  const reason = `a restart resets ${unsaved.join(', ')}; use an option of open(), or send CONFIG SET after each start`;
  return encode.error(`ERR Rewriting config file: ${reason}`);
}
