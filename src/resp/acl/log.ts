/** `ACL LOG`: the recent denials and failed logins of this process. */
import { native } from '../../native/addon.js';
import type { Denial } from '../../native/addon-activity.js';
import type { Client, ServerContext } from '../client.js';
import { describeClient } from '../client-list.js';
import { integerOf, NOT_INTEGER, nameOf, wrongSubcommand } from '../command.js';
import { array, bulk, double, error, integer, OK, record } from '../encode.js';

/** An entry counts repetitions that follow each other within this time. */
const GROUP_MS = 60_000;
const NAME_CHARACTERS_MAX = 128;
const CLIENT_CHARACTERS_MAX = 512;
const COUNTERS = {
  auth: 'deniedLogins',
  command: 'deniedCommands',
  key: 'deniedKeys',
  channel: 'deniedChannels',
} as const;
const SCRIPT_DENIAL = /^-ERR ACL failure in script: No permissions to \w+ the '(.*)' (command|key|channel)/;

export interface LogEntry {
  readonly id: number;
  readonly count: number;
  readonly reason: keyof typeof COUNTERS;
  readonly context: string;
  readonly object: string;
  readonly username: string;
  readonly client: string;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}

/** Counts and logs a denial or a failed login. */
export function logDenial(
  [kind, name]: Denial | ['auth', string],
  client: Client,
  { users, counters, nowMs }: ServerContext,
  { user = client.user?.name ?? '', context = client.queued < 0 ? 'toplevel' : 'multi' } = {},
): void {
  const reason = kind === 'lookup' ? 'key' : kind;
  const object = kind === 'lookup' ? '*' : name.slice(0, NAME_CHARACTERS_MAX);
  const subject = { reason, context, object, username: user.slice(0, NAME_CHARACTERS_MAX) };
  const updatedAtMs = Math.floor(native.wallMs());
  const line = describeClient(client, nowMs()).trimEnd().slice(0, CLIENT_CHARACTERS_MAX);
  const isRepeated = (entry: LogEntry) =>
    updatedAtMs - entry.updatedAtMs <= GROUP_MS &&
    Object.entries(subject).every(([field, value]) => entry[field as keyof LogEntry] === value);
  counters.add(COUNTERS[reason], 1);
  users.log.update((entries) => {
    const earlier = entries.find(isRepeated) ?? {
      id: counters.add('aclLogEntries', 1) - 1,
      count: 0,
      createdAtMs: updatedAtMs,
    };
    const entry = { ...earlier, ...subject, count: earlier.count + 1, client: line, updatedAtMs };
    return [entry, ...entries.filter((other) => other !== earlier)].slice(0, users.state.get().logEntriesMax);
  });
}

/** Logs the denial that has ended a script, if `reply` contains one. */
export function logScriptDenial(reply: string, client: Client, server: ServerContext): void {
  const [, object = '', reason] = SCRIPT_DENIAL.exec(reply) ?? [];
  if (reason !== undefined) logDenial([reason as Denial[0], object], client, server, { context: 'lua' });
}

/** Runs `ACL LOG`. */
export function showLog(argv: readonly Buffer[], { protocol }: Client, { users }: ServerContext): string {
  if (argv.length > 3) return wrongSubcommand(argv);
  if (nameOf(argv[2]) === 'RESET') {
    users.log.update(() => []);
    return OK;
  }
  const count = argv.length === 2 ? 10 : integerOf(argv[2]);
  if (count === undefined) return error(NOT_INTEGER);
  const fieldsOf = (entry: LogEntry) => ({
    count: integer(entry.count),
    reason: bulk(entry.reason),
    context: bulk(entry.context),
    object: bulk(entry.object),
    username: bulk(Buffer.from(entry.username, 'latin1')),
    'age-seconds': double(Math.floor(native.wallMs() - entry.updatedAtMs) / 1000, protocol),
    'client-info': bulk(entry.client),
    'entry-id': integer(entry.id),
    'timestamp-created': integer(entry.createdAtMs),
    'timestamp-last-updated': integer(entry.updatedAtMs),
  });
  const entries = users.log.get().slice(0, Math.max(0, Number(count)));
  return array(entries.map((entry) => record(fieldsOf(entry), protocol)));
}
