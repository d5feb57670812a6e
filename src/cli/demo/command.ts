import { access, constants } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { HoldfastError } from '../../errors.js';
import { Interrupted, onInterrupt } from '../interrupt.js';
import { exitWhenStdoutCloses, printLine } from '../output.js';
import { rateExplanation, resultTable } from './result.js';
import { Demo } from './run.js';
import { TerminalView } from './terminal-view.js';
import { PlainView, silentView, type View } from './view.js';

/** Options of `holdfast demo`. */
export interface DemoCommandOptions {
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

/** Returns the command for the live demo, in the form in which the user has started this one. */
function liveCommandLine(): string {
  return process.env.npm_lifecycle_event === 'start'
    ? 'npm start -- --console'
    : 'npx holdfast demo --console';
}

/** Runs the demo and prints its result. Resolves to the exit code. */
export async function demoCommand(options: DemoCommandOptions): Promise<number> {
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
      const { liveCommand } = await import('./live/command.js');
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
      printLine(`\nTo watch the demo in a browser, and to kill its peers yourself: ${liveCommandLine()}`);
    }
    return result.ok ? 0 : 1;
  } finally {
    listening.stop();
  }
}
