import { Command, InvalidArgumentError, Option } from 'commander';
import { RDB_TYPES } from '../../rdb/filter.ts';
import { pathText, serverAddresses, wholeNumber } from '../common/arguments.ts';
import { newStoreFlags, timeoutFlag } from '../common/flags.ts';
import { examples } from '../common/help.ts';
import type { ConvertCommandOptions } from './convert.ts';
import type { RestoreOptions, SaveCommandOptions } from './remote.ts';
import { skipUnsupportedFlag } from './unsupported.ts';

const FILE = 'path of an RDB file, or - for stdin';
const BIGGEST_MAX = 10_000;
const RETRY_MS_MAX = 600_000;
const DATABASE_MAX = 2 ** 31 - 1;
const PREFIX_MEANS =
  "string to prepend to every key name; to select keys by their prefix, use --match 'text*'";
const rdbVersion = wholeNumber(9, 12);

// Commands are imported when they run, so that `--help` does not load the addon.
function inspect(): Command {
  return new Command('inspect')
    .description('count the keys of an RDB file by type and encoding, and verify its structure and checksum')
    .argument('<file>', FILE)
    .option('--biggest <n>', 'number of the biggest keys to list', wholeNumber(0, BIGGEST_MAX), 10)
    .option('--slots', 'also count the keys in each hash slot, to show how a cluster would distribute them')
    .option('--json', 'print the counts as JSON')
    .addHelpText('after', examples('holdfast rdb inspect dump.rdb --biggest 50 --slots'))
    .action(async (file: string, options: { biggest: number; slots?: true; json?: true }) => {
      const { inspectCommand } = await import('./inspect.ts');
      await inspectCommand(file, options);
    });
}

function check(): Command {
  return new Command('check')
    .description('verify all values of an RDB file; if it is damaged, print the offset and exit with 1')
    .argument('<file>', FILE)
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      examples('holdfast rdb check dump.rdb && echo fine', 'zcat dump.rdb.gz | holdfast rdb check -'),
    )
    .action(async (file: string, options: { json?: true }) => {
      const { checkCommand } = await import('./check.ts');
      process.exitCode = await checkCommand(file, options);
    });
}

function json(): Command {
  return new Command('json')
    .description('print the keys and values of an RDB file as JSON')
    .argument('<file>', FILE)
    .option(
      '--canonical',
      'sort keys, fields and members by their bytes, so that equal data has equal output',
    )
    .addHelpText(
      'after',
      examples('holdfast rdb json dump.rdb', 'holdfast rdb json --canonical dump.rdb | sha256sum'),
    )
    .action(async (file: string, options: { canonical?: true }) => {
      const { jsonCommand } = await import('./json.ts');
      await jsonCommand(file, options);
    });
}

function diff(): Command {
  return new Command('diff')
    .description(
      'print the keys and function libraries that differ between two RDB files; exit with 1 if there are any',
    )
    .argument('<before>', FILE)
    .argument('<after>', FILE)
    .option('--json', 'print the differences as JSON')
    .addHelpText('after', examples('holdfast rdb diff monday.rdb tuesday.rdb'))
    .action(async (before: string, after: string, options: { json?: true }) => {
      const { diffCommand } = await import('./diff.ts');
      process.exitCode = await diffCommand(before, after, options);
    });
}

function convert(): Command {
  const command = new Command('convert')
    .description('copy an RDB file, and change its version, select keys or rename them')
    .argument('<in>', FILE)
    .argument(
      '<out>',
      'file to write, or - for stdout; an existing file is replaced when the new one is complete',
    )
    .option(
      '--rdb-version <n>',
      'RDB version to write: 9 for Redis 5, 10 for 7.0, 11 for 7.2, 12 for 7.4',
      rdbVersion,
      10,
    );
  return withSelection(command)
    .option('--strip-ttl', 'remove the expiry times of keys and of hash fields')
    .option('--drop-functions', 'omit the function libraries, which RDB version 9 cannot store')
    .option('--json', 'print the summary as JSON')
    .addHelpText(
      'after',
      examples(
        'holdfast rdb convert dump.rdb old.rdb --rdb-version 9',
        "holdfast rdb convert dump.rdb carts.rdb --match 'cart:*' --type hash --strip-ttl",
      ),
    )
    .action(async (from: string, to: string, options: ConvertCommandOptions) => {
      const { convertCommand } = await import('./convert.ts');
      await convertCommand(from, to, options);
    });
}

const ELSEWHERE =
  'the RESP port of a peer (or several) or of Redis, also as redis[s]://[user:password@]host[:port][/db]; ' +
  'HOLDFAST_REDIS_PASSWORD can contain the password';

function dirFlag(other: 'from' | 'to', more = ''): Option {
  const description = `data directory of a running or stopped store without peers, instead of --${other}${more}`;
  return new Option('--dir <path>', description)
    .argParser(pathText)
    .conflicts([other, 'cacert', 'cert', 'key', 'timeoutMs']);
}

/** An empty `--dir` comes from an unset shell variable, and must not mean the working directory. */
function requireStore(command: Command, other: 'from' | 'to'): void {
  if (!command.getOptionValue(other) && !command.getOptionValue('dir'))
    command.error(`error: required option '--${other} <host:port,...>' or '--dir <path>' not specified`);
}

function restore(): Command {
  const command = remote(new Command('restore'))
    .description('restore the keys of an RDB file into a store, or into Redis')
    .argument('<file>', 'RDB file')
    .option('--to <host:port,...>', ELSEWHERE, serverAddresses)
    .addOption(dirFlag('to', '; a missing store is created'));
  for (const flag of newStoreFlags('with --dir: ')) command.addOption(flag.conflicts('to'));
  return withSelection(command)
    .addOption(
      new Option('--on-conflict <mode>', 'what happens if a key exists in the target')
        .choices(['skip', 'replace', 'fail'])
        .default('fail'),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast rdb restore dump.rdb --dir /var/lib/app/data',
        'holdfast rdb restore dump.rdb --to 10.0.0.1:6379 --on-conflict replace',
        "holdfast rdb restore dump.rdb --to redis://10.0.0.9:6379 --match 'user:*' --on-conflict skip",
      ),
    )
    .action(async (file: string, options: RestoreOptions) => {
      requireStore(command, 'to');
      const { rdbRestoreCommand } = await import('./remote.ts');
      process.exitCode = await rdbRestoreCommand(file, options);
    });
}

function save(): Command {
  return remote(new Command('save'))
    .description('save the data of a store, or of Redis, as an RDB file')
    .argument('<out>', 'file to write; an existing file is replaced when the new one is complete')
    .option('--from <host:port,...>', ELSEWHERE, serverAddresses)
    .addOption(dirFlag('from').conflicts(['stale', 'retryMs']))
    .option(
      '--rdb-version <n>',
      'RDB version to write, for a store (default: 10, as in Redis 7.0, or 12 if hash fields expire)',
      rdbVersion,
    )
    .option(
      '--stale',
      "save the peer's data even without a majority, although it may be missing the latest writes",
    )
    .addHelpText(
      'after',
      examples(
        'holdfast rdb save dump.rdb --dir /var/lib/app/data',
        'holdfast rdb save dump.rdb --from 10.0.0.1:6379',
        'holdfast rdb save cluster.rdb --from redis://10.0.0.9:7000',
      ),
    )
    .action(async (out: string, options: SaveCommandOptions, command: Command) => {
      requireStore(command, 'from');
      const { rdbSaveCommand } = await import('./remote.ts');
      process.exitCode = await rdbSaveCommand(out, options);
    });
}

/** Adds the flags that select and rename keys. */
function withSelection(command: Command): Command {
  return command
    .option('--match <glob>', 'include only the keys that match this pattern, as in KEYS (default: all)')
    .option(
      '--type <type>',
      `include only the keys of this type, one of ${RDB_TYPES.join(', ')}; may be repeated`,
      addType,
    )
    .option('--db <n>', 'include only the keys of this database (default: all)', wholeNumber(0, DATABASE_MAX))
    .option('--prefix <text>', PREFIX_MEANS)
    .addOption(skipUnsupportedFlag());
}

/** Adds the common options of restores and saves. */
function remote(command: Command): Command {
  return command
    .option(
      '--cacert <file>',
      'CA certificates (PEM) for a rediss:// server (default: those that Node.js trusts)',
    )
    .option('--cert <file>', 'client certificate (PEM) for a rediss:// server (default: none)')
    .option('--key <file>', 'private key (PEM) of --cert')
    .addOption(timeoutFlag('for a connection', 2_000))
    .option(
      '--retry-ms <n>',
      'milliseconds to keep retrying while the server does not reply; 0 disables retries',
      wholeNumber(0, RETRY_MS_MAX),
      60_000,
    )
    .option('--json', 'print the result as JSON');
}

function addType(text: string, types: readonly string[] = []): readonly string[] {
  if (RDB_TYPES.some((type) => type === text)) return [...types, text];
  throw new InvalidArgumentError(`It must be one of ${RDB_TYPES.join(', ')}.`);
}

/** Defines `holdfast rdb` and its subcommands. */
export function rdb(): Command {
  const command = new Command('rdb')
    .description('inspect, compare, convert, save and restore RDB files')
    .addHelpText(
      'after',
      `${examples('holdfast rdb inspect dump.rdb')}\n\nExit code 2 can also mean that a file cannot be used.`,
    );
  for (const make of [inspect, check, json, diff, convert, save, restore]) command.addCommand(make());
  return command;
}
