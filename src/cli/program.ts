import { createRequire } from 'node:module';
import { Command, Option } from 'commander';
import type { MemberRequest } from '../engine/member-requests.js';
import { withoutCredentials } from '../errors.js';
import { POLICIES, SAMPLES_MAX } from '../options/keyspace.js';
import {
  address,
  addresses,
  entryList,
  limitList,
  peerList,
  seconds,
  size,
  wholeNumber,
  yesOrNo,
} from './arguments.js';
import { withCredentials, withListenerSecurity, withVariable } from './credentials.js';
import type { DemoCommandOptions } from './demo/command.js';
import { examples, type Finish } from './help.js';
import type { MembersOptions } from './members.js';
import { rdb } from './rdb/program.js';
import type { RecoverCommandOptions } from './recover.js';
import type { ServeOptions } from './serve.js';
import type { StatusOptions } from './status.js';

const SHARDS_MAX = 64;
const SECONDS_MAX = 600;
const IN_FLIGHT_MAX = 1_024;
const TIMEOUT_MS_MAX = 600_000;
const PORT_MAX = 65_535;
const BACKUP_SECONDS_MAX = 2_147_483;
const BACKUPS_MAX = 10_000;
const LISTED_MAX = 10_000;

const { version } = createRequire(import.meta.url)('../../package.json') as { version: string };

export type { Finish } from './help.js';

// Commands are imported when they run, so that `--help` does not load the addon.
function demo(finish: Finish): Command {
  return new Command('demo')
    .description(
      'three peers on this machine, a restored RDB file, a killed leader, and a check that nothing was lost',
    )
    .option(
      '--rdb <file>',
      'RDB file to restore (default: a shop of 22,245 keys that comes with the package)',
    )
    .option('--shards <n>', 'shards of the cluster', wholeNumber(1, SHARDS_MAX), 1)
    .option('--seconds <n>', 'how long the workload runs', seconds(1, SECONDS_MAX), 9)
    .option('--in-flight <n>', 'writes at a time, from each peer', wholeNumber(1, IN_FLIGHT_MAX), 32)
    .option('--keep', 'leave the data directory')
    .option('--json', 'print the result as JSON and nothing else')
    .addHelpText('after', examples('holdfast demo --shards 3', 'holdfast demo --rdb dump.rdb --json'))
    .action(async (options: DemoCommandOptions) => {
      const { demoCommand } = await import('./demo/command.js');
      finish(await demoCommand(options));
    });
}

/** Options for limits. They should be the same on all peers. */
function withLimits(command: Command): Command {
  return command
    .addOption(
      new Option('--max-memory <bytes>', 'what keys and values may take, as 512mb (default: no limit)')
        .env('HOLDFAST_MAX_MEMORY')
        .argParser(size),
    )
    .addOption(
      new Option('--max-memory-policy <policy>', 'what happens at the limit (default: noeviction)')
        .env('HOLDFAST_MAX_MEMORY_POLICY')
        .choices(POLICIES),
    )
    .addOption(
      new Option('--max-memory-samples <n>', 'keys looked at to find one that should go (default: 5)')
        .env('HOLDFAST_MAX_MEMORY_SAMPLES')
        .argParser(wholeNumber(1, SAMPLES_MAX)),
    )
    .addOption(
      new Option('--notify-keyspace-events <letters>', 'keyspace notifications, as KEA (default: none)').env(
        'HOLDFAST_NOTIFY_KEYSPACE_EVENTS',
      ),
    )
    .addOption(
      new Option(
        '--limits <list>',
        'limits of compact collections and of scripts, as hash-max-listpack-entries=512,lua-time-limit=500,...',
      )
        .env('HOLDFAST_LIMITS')
        .argParser(limitList),
    );
}

function withBackups(command: Command): Command {
  return command
    .addOption(
      new Option('--backup-dir <dir>', 'where backups go (default: none are made)').env(
        'HOLDFAST_BACKUP_DIR',
      ),
    )
    .addOption(
      new Option('--backup-every <seconds>', 'from one backup to the next (default: 3600)')
        .env('HOLDFAST_BACKUP_EVERY')
        .argParser(wholeNumber(1, BACKUP_SECONDS_MAX)),
    )
    .addOption(
      new Option('--backup-keep <n>', 'how many backups of this peer are kept (default: 24)')
        .env('HOLDFAST_BACKUP_KEEP')
        .argParser(wholeNumber(1, BACKUPS_MAX)),
    );
}

/** Adds the options for the peer's part in the log. */
function withLog(command: Command): Command {
  return command
    .addOption(
      new Option('--role <role>', 'a replica has no vote, a witness has no data (default: member)')
        .env('HOLDFAST_ROLE')
        .choices(['member', 'replica', 'witness']),
    )
    .addOption(
      new Option('--snapshot-log-bytes <n>', 'size of the log between two snapshots (default: 64 MiB)')
        .env('HOLDFAST_SNAPSHOT_LOG_BYTES')
        .argParser(wholeNumber(1024, 2 ** 40)),
    )
    .addOption(
      new Option('--rollback-window-ms <n>', 'how long a new release can be rolled back (default: 24 hours)')
        .env('HOLDFAST_ROLLBACK_WINDOW_MS')
        .argParser(wholeNumber(0, 2 ** 40)),
    )
    .addOption(
      new Option('--open-timeout-ms <n>', 'how long the start waits for peers and data (default: a minute)')
        .env('HOLDFAST_OPEN_TIMEOUT_MS')
        .argParser(wholeNumber(1, 2 ** 31 - 1)),
    )
    .addOption(
      new Option('--close-timeout-ms <n>', 'how long a shutdown may take to pass on the vote (default: 10 s)')
        .env('HOLDFAST_CLOSE_TIMEOUT_MS')
        .argParser(wholeNumber(1, 2 ** 31 - 1)),
    )
    .addOption(new Option('--fail-fast', 'reject calls at once without a majority').env('HOLDFAST_FAIL_FAST'))
    .addOption(
      new Option('--replace-after-ms <n>', 'until a spare replaces a member that is away (default: never)')
        .env('HOLDFAST_REPLACE_AFTER_MS')
        .argParser(wholeNumber(1_000, 2 ** 40)),
    )
    .addOption(
      new Option('--fsync <mode>', 'when writes are on disk')
        .env('HOLDFAST_FSYNC')
        .choices(['always', 'everysec']),
    );
}

function withDiscovery(command: Command): Command {
  return command
    .addOption(
      withVariable('--resp-announce-host <host>', 'host that Sentinel and cluster clients are sent to'),
    )
    .addOption(
      withVariable('--resp-announce-port <port>', 'port that they are sent to').argParser(
        wholeNumber(1, PORT_MAX),
      ),
    )
    .addOption(withVariable('--resp-master-name <name>', 'name for Sentinel clients (default: mymaster)'))
    .addOption(
      withVariable(
        '--resp-cluster <yes|no>',
        'reply with MOVED, like a Redis Cluster (default: no)',
      ).argParser(yesOrNo),
    );
}

function withClientLimits(command: Command): Command {
  return command
    .addOption(
      withVariable(
        '--resp-max-clients <n>',
        'Redis clients that can be connected (default: 10000)',
      ).argParser(wholeNumber(1, 2 ** 31 - 1)),
    )
    .addOption(
      withVariable(
        '--resp-max-input <size>',
        'requests that a client can send in advance (default: 1gb)',
      ).argParser(size),
    );
}

function withMonitoring(command: Command): Command {
  return command
    .addOption(
      new Option('--http-port <port>', 'port for /metrics, /healthz and /readyz (default: none)')
        .env('HOLDFAST_HTTP_PORT')
        .argParser(wholeNumber(0, PORT_MAX)),
    )
    .addOption(
      new Option('--http-host <host>', 'address for HTTP (default: 127.0.0.1)').env('HOLDFAST_HTTP_HOST'),
    )
    .addOption(
      new Option('--notify <command-or-url>', 'receives failovers, a lost majority and faults').env(
        'HOLDFAST_NOTIFY',
      ),
    );
}

function serve(finish: Finish): Command {
  const command = new Command('serve')
    .description('run a store or a peer until SIGTERM, then hand over and exit 0')
    .addOption(new Option('--name <name>', "this peer's name in --peers").env('HOLDFAST_NAME'))
    .addOption(
      new Option('--peers <list>', 'all peers, as a=host:port,b=host:port,... (default: this process alone)')
        .env('HOLDFAST_PEERS')
        .argParser(peerList),
    )
    .addOption(
      new Option('--dir <dir>', 'directory for log and snapshots (default: memory only)').env('HOLDFAST_DIR'),
    )
    .addOption(
      new Option('--listen <host:port>', 'where to listen, if not at the address in --peers')
        .env('HOLDFAST_LISTEN')
        .argParser(address),
    )
    .addOption(
      new Option('--shards <n>', 'shards of the cluster')
        .env('HOLDFAST_SHARDS')
        .argParser(wholeNumber(1, SHARDS_MAX))
        .default(1),
    )
    .addOption(
      new Option('--resp-port <port>', 'port for Redis clients (default: none)')
        .env('HOLDFAST_RESP_PORT')
        .argParser(wholeNumber(0, PORT_MAX)),
    )
    .addOption(
      new Option('--resp-host <host>', 'address for Redis clients')
        .env('HOLDFAST_RESP_HOST')
        .default('127.0.0.1'),
    )
    .addOption(
      new Option('--resp-path <path>', 'Unix domain socket for Redis clients (default: none)').env(
        'HOLDFAST_RESP_PATH',
      ),
    )
    .option('--json', 'log lines as JSON');
  return withBackups(
    withLimits(withMonitoring(withLog(withListenerSecurity(withDiscovery(withClientLimits(command)))))),
  )
    .addHelpText(
      'after',
      examples(
        'holdfast serve --resp-port 6379',
        'holdfast serve --name a --peers a=10.0.0.1:7600,b=10.0.0.2:7600,c=10.0.0.3:7600 --dir /var/lib/holdfast',
        'holdfast serve --resp-port 6379 --max-memory 2gb --max-memory-policy allkeys-lru',
      ),
    )
    .action(async (options: ServeOptions) => {
      const { serveCommand } = await import('./serve.js');
      finish(await serveCommand(options));
    });
}

function status(finish: Finish): Command {
  return withCredentials(new Command('status'))
    .description('ask running peers; exit 1 if a shard has no leader')
    .requiredOption(
      '--peer <host:port,...>',
      'a peer, or several; the others are found through it',
      addresses,
    )
    .option('--timeout-ms <n>', 'how long to wait for each peer', wholeNumber(1, TIMEOUT_MS_MAX), 2_000)
    .addOption(
      new Option(
        '--wait-safe [seconds]',
        'wait until the first peer of --peer may stop; exit 1 if it may not',
      )
        .preset('60')
        .argParser(wholeNumber(0, SECONDS_MAX)),
    )
    .addOption(
      new Option('--watch [seconds]', 'repeat until Ctrl-C').preset('1').argParser(seconds(0.1, SECONDS_MAX)),
    )
    .option('--json', 'print the answer as JSON')
    .addHelpText('after', examples('holdfast status --peer 10.0.0.1:7600 --secret-file /etc/holdfast/secret'))
    .action(async (options: StatusOptions) => {
      const { statusCommand } = await import('./status.js');
      finish(await statusCommand(options));
    });
}

function members(finish: Finish): Command {
  const run = async (request: MemberRequest | undefined, options: MembersOptions) => {
    const { membersCommand } = await import('./members.js');
    finish(await membersCommand(request, options));
  };
  const command = new Command('members').description('list and change the members of a running cluster');
  const sub = (usage: string, text: string) =>
    withCredentials(command.command(usage))
      .description(text)
      .requiredOption(
        '--peer <host:port,...>',
        'a peer, or several; the first that replies is used',
        addresses,
      )
      .option('--timeout-ms <n>', 'how long to wait', wholeNumber(1, TIMEOUT_MS_MAX), 60_000);
  sub('list', 'list the members and the connected replicas').action((options) => run(undefined, options));
  sub('add <name>', 'add a member; its process can start before or after')
    .argument('[address]', 'where the others reach it', address)
    .action((name, address, options) => run({ action: 'add', name, address }, options));
  sub('promote <name>', 'make a member of a running process that has no vote').action((name, options) =>
    run({ action: 'promote', name }, options),
  );
  sub('remove <name>', 'remove a member; its process continues as a replica').action((name, options) =>
    run({ action: 'remove', name }, options),
  );
  sub('replace <name> <by>', 'pass the vote of a member to another running process').action(
    (name, by, options) => run({ action: 'replace', name, by }, options),
  );
  sub('wait-safe <name>', 'wait until this peer can stop without making a shard unavailable').action(
    (name, options) => run({ action: 'stop', name }, options),
  );
  return command.addHelpText('after', examples('holdfast members add d 10.0.0.4:7600 --peer 10.0.0.1:7600'));
}

function upgrade(finish: Finish): Command {
  return withCredentials(new Command('upgrade'))
    .description('use the new release fully now; no peer can return to the previous one')
    .requiredOption('--peer <host:port,...>', 'a peer, or several; the first that replies is used', addresses)
    .option('--without <name,...>', 'members that need not be connected', (names) => names.split(','))
    .option('--timeout-ms <n>', 'how long to wait', wholeNumber(1, TIMEOUT_MS_MAX), 60_000)
    .addHelpText('after', examples('holdfast upgrade --peer 10.0.0.1:7600'))
    .action(async (options) => {
      const { upgradeCommand } = await import('./members.js');
      finish(await upgradeCommand(options));
    });
}

function recover(finish: Finish): Command {
  return withCredentials(new Command('recover'))
    .description(
      'make a new cluster of one surviving peer or a backup, after a majority of the members is lost',
    )
    .argument('[dir]', 'the directory of the peer, which must not run')
    .option('--name <name>', 'with <dir>: the name of the peer')
    .addOption(
      new Option('--peer <host:port>', 'instead of <dir>: a running peer, which continues without stopping')
        .argParser(address)
        .conflicts(['name', 'backup', 'peers', 'shards', 'limits', 'before', 'list']),
    )
    .option(
      '--list <n>',
      'only print the last <n> log entries with requests of each shard',
      wholeNumber(1, LISTED_MAX),
    )
    .option(
      '--before <entries>',
      'drop an entry that ends or blocks the peers, and all later ones: index or shard:index,...',
      entryList,
    )
    .option('--backup <file>', 'an RDB file with the data; <dir> must be empty')
    .option('--peers <list>', 'with --backup: all members, as a=host:port,b=host:port,...', peerList)
    .option('--shards <n>', 'with --backup: shards of the cluster (default: 1)', wholeNumber(1, SHARDS_MAX))
    .option('--limits <list>', 'with --backup: as for serve', limitList)
    .option(
      '--timeout-ms <n>',
      'how long to wait for each other member',
      wholeNumber(1, TIMEOUT_MS_MAX),
      2_000,
    )
    .addHelpText(
      'after',
      examples(
        'holdfast recover /var/lib/holdfast --name a --secret-file /etc/holdfast/secret',
        'holdfast recover --peer 10.0.0.1:7600 --secret-file /etc/holdfast/secret',
        'holdfast recover data-a --name a --backup dump.rdb --peers a=10.0.0.1:7600,b=10.0.0.2:7600,c=10.0.0.3:7600',
      ),
    )
    .action(async (dir, options, command) => finish(await runRecover(dir, options, command)));
}

/** Checks which options of `holdfast recover` belong together, and runs it. Resolves to the exit code. */
async function runRecover(
  dir: string | undefined,
  options: RecoverCommandOptions & { peer?: string },
  command: Command,
): Promise<number> {
  const { backup, peer, peers, shards, limits, name } = options;
  if (peer !== undefined && dir === undefined) {
    const { recoverPeerCommand } = await import('./members.js');
    return recoverPeerCommand({ ...options, peer: [peer] });
  }
  if (dir === undefined || name === undefined)
    command.error('error: name a stopped peer by <dir> and --name, or a running one by --peer');
  if (backup === undefined && (peers ?? shards ?? limits) !== undefined)
    command.error('error: --peers, --shards and --limits need --backup');
  if ([backup, options.before, options.list].filter((given) => given !== undefined).length > 1)
    command.error('error: use only one of --backup, --before and --list');
  if (backup !== undefined && peers?.[name] === undefined)
    command.error(`error: --backup needs --peers with the address of ${name}`);
  const { recoverCommand } = await import('./recover.js');
  return recoverCommand(dir, options);
}

/** Defines all commands. */
export function program(finish: Finish): Command {
  const root = new Command('holdfast')
    .description('an embeddable, highly available store with the Redis data model')
    .version(version)
    .option('--verbose', 'say where an error comes from (also: HOLDFAST_DEBUG=1)')
    .addHelpText(
      'after',
      `${examples('holdfast demo')}\n\nExit codes: 0 fine, 1 failed, 2 wrong usage, 128 + n ended by signal n.`,
    );
  for (const command of [demo, serve, status, members, upgrade, recover, rdb])
    root.addCommand(command(finish));
  const all = [root, ...root.commands, ...root.commands.flatMap((command) => command.commands)];
  for (const command of all) {
    command.exitOverride().configureOutput({ outputError: (text, write) => write(usageLine(text, command)) });
  }
  return root;
}

/** Formats an error of commander like all others, with a reference to the help. */
function usageLine(text: string, command: Command): string {
  const names: string[] = [];
  for (let at: Command | null = command; at !== null; at = at.parent) names.unshift(at.name());
  const message = text
    .replace(/^error: /, '')
    .trim()
    .replaceAll(/\s*\n\s*/g, ' ');
  return `holdfast: USAGE: ${withoutCredentials(message.replace(/^(unknown option '[^=]*)=.*'/, "$1'"))} (see ${names.join(' ')} --help)\n`;
}
