/** Defines the commands of `holdfast backups`. */
import { Command, InvalidArgumentError, Option } from 'commander';
import { type Flag, variableOf } from '../../options/flags.ts';
import { entryList, time, wholeNumber } from '../common/arguments.ts';
import { flagsOf, withFlags } from '../common/flags.ts';
import { examples } from '../common/help.ts';

const TIMELINE_MAX = 99_999_999;
const LISTED_MAX = 10_000;

const ARCHIVE = `s3://bucket/prefix, or a directory (default: ${variableOf('--backup-archive')})`;
/** The flags of `serve` that select the server of an archive. */
const SERVER_FLAGS = flagsOf('backup.endpoint', 'backup.region');

/** The flags with which `holdfast recover` compares a survivor with its archive. */
export const SURVIVOR_ARCHIVE_FLAGS: readonly Flag[] = [
  ...flagsOf('backup.archive').map((flag) => ({
    ...flag,
    help: () => "the cluster's archive; refuse a <dir> that is several intervals behind it",
  })),
  ...SERVER_FLAGS,
];

const CONSISTENCY = `
Each shard ends between two of its entries, so a command, a transaction or a
script is there completely or not at all. Shards have no common order. Each is
cut by the times in its own entries, which come from the clock of its leader
and can be up to a second away from it. So the result can have a write to one
shard but miss an earlier one to another shard, if they are closer than the
difference of those clocks. The newest states of two shards can be two upload
intervals apart.

FLUSHALL is one entry in each shard, and each has its own time, so name all of
them. "holdfast backups list --command FLUSHALL" prints that value of --before.
`;

function onArchive(name: string, description: string): Command {
  const flags = SERVER_FLAGS.map((flag) => ({ ...flag, name: flag.name.replace('backup-', '') }));
  return withFlags(new Command(name), flags).description(description).argument('[archive]', ARCHIVE);
}

function onTimeline(name: string, description: string): Command {
  return onArchive(name, description).option(
    '--timeline <n>',
    'use the backups of this timeline; each rewind or restore begins a new one (default: the newest)',
    wholeNumber(1, TIMELINE_MAX),
  );
}

function withMoment(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--at <time>',
        'in each shard, the state before its clock passed this time; include the time zone, as in 2026-03-01T14:30:00Z',
      )
        .argParser(time)
        .conflicts('before'),
    )
    .option(
      '--before <entries>',
      'the state before these log entries, written as index or shard:index,...; other shards end before the time of the earliest one',
      entryList,
    )
    .addHelpText('after', CONSISTENCY.trimEnd());
}

// Commands are imported when they run, so that `--help` does not load the addon.
function list(): Command {
  return onTimeline('list', 'show the timelines and the times that can be restored, or find log entries')
    .option(
      '--command <name>',
      'show the last entries with this command; calls inside scripts are not searched',
    )
    .option('--around <time>', 'show the entries before and after this time', time)
    .option(
      '--count <n>',
      'number of entries to show for each shard, and for each side of --around (default: 1 with --command, otherwise 5)',
      wholeNumber(1, LISTED_MAX),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast backups list s3://orders-backups/production',
        'holdfast backups list --command FLUSHALL',
      ),
    )
    .action(async (archive, options) => (await import('./list.ts')).listCommand(archive, options));
}

function exportFile(): Command {
  const description = 'write the newest state or an earlier one as an RDB file, for Redis or store.load';
  return withMoment(onTimeline('export', description))
    .argument('[file]', 'path of the new RDB file')
    .usage('[options] [archive] <file>')
    .addHelpText(
      'after',
      examples('holdfast backups export s3://orders-backups/production dump.rdb --at 2026-03-01T14:30:00Z'),
    )
    .action(async (first: string | undefined, second: string | undefined, options, command: Command) => {
      const [archive, file] = second === undefined ? [undefined, first] : [first, second];
      if (file === undefined) return command.error("error: missing required argument 'file'");
      await (await import('./commands.ts')).exportCommand(archive, file, options);
    });
}

function verify(): Command {
  const description =
    'try a restore, check all checksums, and compare each snapshot with the replay of the log before it; exit with 1 if anything is damaged or missing';
  return onTimeline('verify', description)
    .addHelpText('after', examples('holdfast backups verify s3://orders-backups/production'))
    .action(async (archive, options) => {
      process.exitCode = await (await import('./commands.ts')).verifyCommand(archive, options);
    });
}

function rewind(): Command {
  const description = 'choose an earlier state for the next empty cluster to restore; deletes nothing';
  return withMoment(onTimeline('rewind', description))
    .addOption(
      new Option(
        '--latest',
        'the newest state that can be restored, even if later writes are lost',
      ).conflicts(['at', 'before']),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast backups rewind --before 0:5120,1:4877',
        'holdfast backups rewind --timeline 1 --latest',
      ),
    )
    .action(async (archive, options, command: Command) => {
      if ((options.at ?? options.before ?? options.latest) === undefined)
        command.error('error: name the state with --at, --before or --latest');
      await (await import('./commands.ts')).rewindCommand(archive, options);
    });
}

function takeOver(): Command {
  return onArchive('take-over', "let a cluster that has data upload to another cluster's archive")
    .requiredOption('--cluster <id>', 'id of that cluster, as its error message shows it', clusterId)
    .option('--new-archive', 'let it begin again in a directory whose archive is lost for good')
    .addHelpText('after', examples('holdfast backups take-over --cluster 5f0c1d6e8a7b49c2b3d4e5f60718293a'))
    .action(async (archive, options) => (await import('./commands.ts')).takeOverCommand(archive, options));
}

function clusterId(text: string): string {
  if (/^[\da-f]{32}$/.test(text)) return text;
  throw new InvalidArgumentError('It must be 32 hexadecimal digits.');
}

/** Defines `holdfast backups`. */
export function backups(): Command {
  const command = new Command('backups').description(
    "list, export, verify and rewind a cluster's backup archive",
  );
  for (const sub of [list, exportFile, verify, rewind, takeOver]) command.addCommand(sub());
  return command.addHelpText('after', examples('holdfast backups list s3://orders-backups/production'));
}
