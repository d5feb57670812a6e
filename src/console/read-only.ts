/** Which commands the command line runs. The decision comes from the command table, so it covers new commands. */
import { factOf } from '../commands/facts.ts';
import { excerpt, nameOf } from '../resp-server/command.ts';
import { CATALOG, type Description } from '../resp-server/reference/catalog.ts';
import { descriptionOf } from '../resp-server/reference/requests.ts';
import type { CommandHelp } from './protocol.ts';

/** What a request shows without regard to the patterns of its user. */
export type Scope = 'keys' | 'channels' | 'keys and channels';

/** Commands with the flag `admin` that only report. `CONFIG GET` and `ACL LIST` are missing, because they show passwords. */
const REPORTS =
  /^(monitor|client\|list|slowlog\|(get|len)|latency\|(doctor|graph|histogram|history|latest))$/;
/** After these commands, the connection would no longer have exactly one reply for each request. */
const BREAKS_REPLIES = /^(client\|reply|p?sync|replconf|[ps]?unsubscribe|script\|debug)$/;
/** The console cannot show invalidations, and `REDIRECT` would send them to another client. */
const TRACKING = /^client\|(tracking|caching)$/;
/** Commands that name no key or channel, so that the patterns of the ACL do not limit their replies. */
const SCOPES: readonly (readonly [RegExp, Scope])[] = [
  [/^(keys|scan|randomkey|cluster\|getkeysinslot)$/, 'keys'],
  [/^pubsub\|(shard)?channels$/, 'channels'],
  [/^(monitor|slowlog\|get|acl\|log)$/, 'keys and channels'],
];

/** Returns what a user must be able to read completely for this request, if anything. */
export function scopeOf(argv: readonly Buffer[]): Scope | undefined {
  const name = descriptionOf(argv)?.name ?? '';
  return SCOPES.find(([names]) => names.test(name))?.[1];
}

/** Whether a command leaves the data, the settings and the other clients unchanged. */
function isReadOnly({ name, flags, categories }: Description): boolean {
  // Even a script that only reads can occupy the store for a long time.
  if (flags.includes('write') || categories.includes('@scripting')) return false;
  if (flags.includes('admin')) return REPORTS.test(name);
  // `PUBLISH` is no write for Redis, but its row is one, because it goes through the log.
  return flags.includes('readonly') || factOf(name)?.write !== true;
}

/** Returns why no console runs a command, if that is so. */
function reasonAgainst({ name, flags }: Description): string | undefined {
  // `RESET` would turn a restricted user into `default`, which often has all permissions and no password.
  if (flags.includes('no_auth')) return 'the console manages the user and the protocol of its connection';
  return BREAKS_REPLIES.test(name) || TRACKING.test(name)
    ? 'the console cannot show its replies; use redis-cli'
    : undefined;
}

/** Returns the text of an error reply if the console does not send this request to the store. */
export function refusalOf(argv: readonly Buffer[], isWritable: boolean): string | undefined {
  const command = descriptionOf(argv);
  if (command === undefined) {
    // Redis can have commands that the table lacks, such as those of modules. Nothing is known about their effects.
    if (isWritable && !nameOf(argv[0]).startsWith('HOLDFAST.')) return undefined;
    const words = CATALOG.has(nameOf(argv[0])) ? argv.slice(0, 2) : argv.slice(0, 1);
    return `ERR unknown command '${words.map(excerpt).join(' ')}'`;
  }
  const name = command.name.toUpperCase().replace('|', ' ');
  const reason = reasonAgainst(command);
  if (reason !== undefined) return `ERR ${name} is not available here: ${reason}`;
  return isWritable || isReadOnly(command)
    ? undefined
    : `READONLY the console is read-only, so it does not run ${name}`;
}

/** Returns the help for all commands that a console can run. */
export function commandHelp(): CommandHelp[] {
  return [...CATALOG]
    .filter(([, command]) => command.subcommands.length === 0 && reasonAgainst(command) === undefined)
    .map(([name, command]) => {
      const { syntax, summary, group } = command;
      return { name: name.replace('|', ' '), syntax, summary, group, isReadOnly: isReadOnly(command) };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
