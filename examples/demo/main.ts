/** `npm start`: starts three peers, kills the leader during writes, and checks that nothing is lost. */

import { access, constants } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { Command, CommanderError, Option } from 'commander';
import { HoldfastError } from 'holdfast';
import {
  describeFailure,
  EXIT,
  exitCodeOf,
  exitWhenStdoutCloses,
  Interrupted,
  ignoreClosedStdout,
  onInterrupt,
  port,
  printLine,
  seconds,
  UsageError,
  wholeNumber,
} from './cli-helpers.js';
import { liveCommand } from './live/command.js';
import { rateExplanation, resultTable } from './result.js';
import { Demo } from './run.js';
import { TerminalView } from './terminal-view.js';
import { PlainView, silentView, type View } from './view.js';

const SHARDS_MAX = 64;
const SECONDS_MAX = 600;
const IN_FLIGHT_MAX = 1_024;
/** How long an interrupted demo waits until its output is read. */
const FLUSH_MS = 500;
const EXAMPLES = `
Example:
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
  /** The port of the console, which makes the demo run until Ctrl-C. */
  console?: number;
  /** Whether to open the console in a browser. */
  open: boolean;
}

function viewFor(json: boolean): View {
  if (json) return silentView;
  if (!process.stdout.isTTY) return new PlainView(printLine);
  return new TerminalView(process.stdout, process.env.NO_COLOR === undefined);
}

async function checkReadable(path: string): Promise<void> {
  await access(path, constants.R_OK).catch((cause) => {
    throw new HoldfastError(
      'IO',
      `${path} cannot be read: ${cause instanceof Error ? cause.message : cause}`,
      { cause },
    );
  });
}

/** Runs the demo and prints its result. Resolves to the exit code. */
async function runDemo(options: Flags): Promise<number> {
  const { rdb, shards, seconds, inFlight, keep = false, json = false } = options;
  if (rdb !== undefined) await checkReadable(rdb);
  if (!json) exitWhenStdoutCloses();
  const abort = new AbortController();
  // A second signal ends the process at once. Its data is removed on exit.
  const listening = onInterrupt((signal, times) => {
    if (times > 1) process.exit(new Interrupted(signal).exitCode);
    abort.abort(new Interrupted(signal));
  });
  try {
    if (options.console !== undefined) {
      return await liveCommand({ rdb, shards, inFlight, keep }, options.console, options.open, abort.signal);
    }
    const demo = new Demo({ rdb, shards, seconds, inFlight, keep }, viewFor(json), abort.signal);
    const result = await demo.run();
    if (json) printLine(JSON.stringify(result, null, 2));
    else {
      printLine(resultTable(result));
      printLine(rateExplanation(result, inFlight, availableParallelism()));
      for (const example of result.examples) printLine(example);
      if (keep) printLine(`the data is in ${demo.dir}`);
      printLine(`\nTo watch the demo in a browser, and to kill its peers yourself: npm start -- --console`);
    }
    return result.ok ? 0 : 1;
  } finally {
    listening.stop();
  }
}

const program = new Command('npm start --')
  .description(
    'start three peers on this machine, kill the leader during writes, and check that no acknowledged write is lost',
  )
  .option('--rdb <file>', 'RDB file to restore (default: a shop of 22,245 keys that comes with the demo)')
  .option('--shards <n>', 'number of shards of the cluster', wholeNumber(1, SHARDS_MAX), 1)
  .option('--seconds <n>', 'duration of the writes in seconds', seconds(1, SECONDS_MAX), 9)
  .option('--in-flight <n>', 'number of concurrent writes on each peer', wholeNumber(1, IN_FLIGHT_MAX), 32)
  .option('--keep', 'keep the data directory instead of deleting it at the end')
  .option('--json', 'print only the result, as JSON')
  .addOption(
    new Option(
      '--console [port]',
      'run until Ctrl-C, with a page on which you kill, pause and restart the peers (default: a free port)',
    )
      .preset('0')
      .argParser(port)
      .conflicts(['seconds', 'json']),
  )
  .option('--no-open', 'with --console: do not open the page in a browser')
  .option('--verbose', 'print errors with their stack trace')
  .addHelpText('after', EXAMPLES)
  .exitOverride()
  .configureOutput({ outputError() {} });

function fail(thrown: unknown): void {
  // Commander throws after it has printed the help, too.
  if (thrown instanceof CommanderError && thrown.exitCode === EXIT.fine) return;
  const error =
    thrown instanceof CommanderError
      ? new UsageError(`${thrown.message.replace(/^error: /, '')} (see npm start -- --help)`)
      : thrown;
  process.stderr.write(`${describeFailure(error, process.argv.includes('--verbose'))}\n`);
  process.exitCode = exitCodeOf(error);
  // Output may wait for a reader that never reads it.
  if (error instanceof Interrupted) setTimeout(() => process.exit(), FLUSH_MS).unref();
}

ignoreClosedStdout();
process.stderr.on('error', () => {});
try {
  process.exitCode = await runDemo(program.parse().opts<Flags>());
} catch (error) {
  fail(error);
}
