/** `npm start`: starts three peers, kills the leader under load, and checks that nothing is lost. */

import { access, constants } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { inspect } from 'node:util';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { HoldfastError } from 'holdfast';
import { describeFailure, exitCodeOf, Interrupted, messageOf, UsageError } from './failure.ts';
import { liveCommand } from './live/command.ts';
import { printLine } from './output.ts';
import { rateExplanation, resultTable } from './result.ts';
import { Demo } from './run.ts';
import { interruption } from './signals.ts';
import { TerminalView } from './terminal-view.ts';
import { PlainView, silentView, type View } from './view.ts';

const SHARDS_MAX = 64;
const SECONDS_MAX = 600;
const IN_FLIGHT_MAX = 1_024;
/** How long an interrupted demo waits for its output to flush. */
const FLUSH_MS = 500;
const EXAMPLES = `
Examples:
  npm start -- --console
  npm start -- --shards 3
  npm start --silent -- --rdb dump.rdb --json`;

/** The flags of `npm start`. */
interface Flags {
  rdb?: string;
  shards: number;
  seconds: number;
  inFlight: number;
  keep?: boolean;
  json?: boolean;
  /** The console port. If set, the demo runs until Ctrl-C. */
  console?: number;
  /** Whether to open the console in a browser. */
  open: boolean;
}

/** Returns the parser of a flag whose value is a number in a range. */
function inRange(kind: 'an integer' | 'a number', min: number, max: number): (text: string) => number {
  const syntax = kind === 'an integer' ? /^\d+$/ : /^\d+(\.\d+)?$/;
  return (text) => {
    if (syntax.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be ${kind} from ${min} to ${max}.`);
  };
}

function viewFor(json: boolean): View {
  if (json) return silentView;
  if (!process.stdout.isTTY) return new PlainView(printLine);
  return new TerminalView(process.stdout, process.env.NO_COLOR === undefined);
}

async function checkReadable(path: string): Promise<void> {
  await access(path, constants.R_OK).catch((cause) => {
    throw new HoldfastError('IO', `${path} cannot be read: ${messageOf(cause)}`, { cause });
  });
}

/** Runs the demo and prints its result. Resolves to the exit code. */
async function runDemo(options: Flags): Promise<number> {
  const { rdb, shards, seconds, inFlight, keep = false, json = false } = options;
  if (rdb !== undefined) await checkReadable(rdb);
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') fail(new HoldfastError('IO', `stdout: ${error.message}`));
    // A reader such as `head` may stop reading. With `--json`, the exit code still reports the result.
    else if (json) return;
    process.exit();
  });
  // The data is removed even if a second Ctrl-C forces an immediate exit.
  const signal = interruption();
  if (options.console !== undefined) {
    return liveCommand({ rdb, shards, inFlight, keep }, options.console, options.open, signal);
  }
  const demo = new Demo({ rdb, shards, seconds, inFlight, keep }, viewFor(json), signal);
  const result = await demo.run();
  if (json) printLine(JSON.stringify(result, null, 2));
  else {
    printLine(resultTable(result));
    printLine(rateExplanation(result, inFlight, availableParallelism()));
    for (const example of result.examples) printLine(example);
    if (keep) printLine(`data kept in ${demo.dir}`);
    printLine(`\nTo watch in a browser and kill peers yourself, run: npm start -- --console`);
  }
  return result.ok ? 0 : 1;
}

const program = new Command('npm start --')
  .description(
    'start three peers on this machine, kill the leader under load, and verify that no acknowledged write is lost',
  )
  .option('--rdb <file>', 'RDB file to restore (default: sample shop data with 22,245 keys)')
  .option('--shards <n>', 'number of shards', inRange('an integer', 1, SHARDS_MAX), 1)
  .option('--seconds <n>', 'how long to run the workload', inRange('a number', 1, SECONDS_MAX), 9)
  .option('--in-flight <n>', 'concurrent writes per peer', inRange('an integer', 1, IN_FLIGHT_MAX), 32)
  .option('--keep', 'keep the data directory instead of deleting it on exit')
  .option('--json', 'print only the result, as JSON')
  .addOption(
    new Option(
      '--console [port]',
      'run until Ctrl-C, with a web page for killing, pausing and restarting peers (default: any free port)',
    )
      .preset('0')
      .argParser(inRange('an integer', 0, 65_535))
      .conflicts(['seconds', 'json']),
  )
  .option('--no-open', 'with --console: do not open the page in a browser')
  .option('--verbose', 'print stack traces for errors')
  .addHelpText('after', EXAMPLES)
  .exitOverride()
  .configureOutput({ outputError() {} });

function fail(thrown: unknown): void {
  // Commander throws after it has printed the help, too.
  if (thrown instanceof CommanderError && thrown.exitCode === 0) return;
  const error =
    thrown instanceof CommanderError
      ? new UsageError(`${thrown.message.replace(/^error: /, '')} (see npm start -- --help)`)
      : thrown;
  process.stderr.write(`${describeFailure(error)}\n`);
  if (process.argv.includes('--verbose')) process.stderr.write(`${inspect(error)}\n`);
  process.exitCode = exitCodeOf(error);
  // Don't hang on buffered output that nobody is reading.
  if (error instanceof Interrupted) setTimeout(() => process.exit(), FLUSH_MS).unref();
}

for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
try {
  process.exitCode = await runDemo(program.parse().opts<Flags>());
} catch (error) {
  fail(error);
}
