/**
 * `ACL LOG`: the recent denials and failed logins of this process. A client without a password can cause any number of
 * them, so they must be cheap. Each thread therefore changes its own entries in place, and `ACL LOG` collects them.
 */

import { type Denial, native } from '../../native/addon.ts';
import { array, bulk, double, error, integer, OK, record } from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { describeClient } from '../client-list.ts';
import { integerOf, NOT_INTEGER, nameOf, type Run, wrongSubcommand } from '../command.ts';
import { onEveryThread } from '../threads.ts';
import type { LogEntry } from '../users/users.ts';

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

/** Counts and logs a denial or a failed login. */
export function logDenial(
  [kind, name]: Denial | ['auth', string],
  client: Client,
  { users, counters, nowMs }: ServerContext,
  { user = client.user?.name ?? '', context = client.transaction.queued < 0 ? 'toplevel' : 'multi' } = {},
): void {
  const reason = kind === 'lookup' ? 'key' : kind;
  const object = kind === 'lookup' ? '*' : name.slice(0, NAME_CHARACTERS_MAX);
  const username = user.slice(0, NAME_CHARACTERS_MAX);
  const wallMs = native.wallMs();
  const { entries } = users.log;
  const at = entries.findIndex(
    (entry) =>
      entry.object === object &&
      entry.username === username &&
      entry.reason === reason &&
      entry.context === context &&
      wallMs - entry.updatedAtMs <= GROUP_MS,
  );
  let [entry] = at < 0 ? [] : entries.splice(at, 1);
  if (entry === undefined) {
    users.log.createdCount++;
    const id = counters.add('aclLogEntries', 1) - 1;
    entry = {
      id,
      reason,
      context,
      object,
      username,
      count: 0,
      client: '',
      createdAtMs: wallMs,
      updatedAtMs: 0,
    };
  }
  entry.count++;
  entry.updatedAtMs = wallMs;
  entry.client = describeClient(client, nowMs()).trimEnd().slice(0, CLIENT_CHARACTERS_MAX);
  entries.unshift(entry);
  entries.splice(users.state.get().logEntriesMax);
  counters.add(COUNTERS[reason], 1);
}

/** Logs the denial that has ended a script, if `reply` contains one. */
export function logScriptDenial(reply: string, client: Client, server: ServerContext): void {
  const [, object = '', reason] = SCRIPT_DENIAL.exec(reply) ?? [];
  if (reason !== undefined) logDenial([reason as Denial[0], object], client, server, { context: 'lua' });
}

/** Usually only the RESP server thread has entries. `ACL LOG` then does not wait for a busy application. */
const otherHasLogged = ({ counters, users }: ServerContext): boolean =>
  counters.get('aclLogEntries') > users.log.createdCount;
const readEntries = onEveryThread('readAclLog', ({ users }) => users.log.entries, otherHasLogged);
const clearEntries = onEveryThread(
  'clearAclLog',
  ({ users }) => void users.log.entries.splice(0),
  otherHasLogged,
);

/** Runs `ACL LOG`. */
export const showLog: Run = async (argv, { protocol }, server) => {
  if (argv.length > 3) return wrongSubcommand(argv);
  if (nameOf(argv[2]) === 'RESET') {
    await clearEntries(server);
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
    'timestamp-created': integer(Math.floor(entry.createdAtMs)),
    'timestamp-last-updated': integer(Math.floor(entry.updatedAtMs)),
  });
  const lists = await readEntries(server);
  // As in Redis, a lower `acllog-max-len` only removes entries at the next denial.
  const kept = Math.max(server.users.state.get().logEntriesMax, ...lists.map(({ length }) => length));
  const newestFirst = lists.flat().sort((a, b) => b.updatedAtMs - a.updatedAtMs);
  const entries = newestFirst.slice(0, Math.max(0, Math.min(kept, Number(count))));
  return array(entries.map((entry) => record(fieldsOf(entry), protocol)));
};
