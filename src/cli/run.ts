/** Runs the command line, and turns a failure into one line on stderr and an exit code. */
import { CommanderError } from 'commander';
import { meansNo } from '../options/syntax.ts';
import { ignoreServiceLinks } from './common/arguments.ts';
import { describeFailure, EXIT, exitCodeOf } from './common/failure.ts';
import { Interrupted } from './common/interrupt.ts';
import { ignoreClosedStdout } from './common/output.ts';
import { program } from './program.ts';

/** How long an interrupted process waits until its output is read. */
const FLUSH_MS = 500;

function isVerbose(): boolean {
  return process.argv.includes('--verbose') || !meansNo(process.env.HOLDFAST_DEBUG ?? '');
}

function fail(error: unknown): void {
  if (error instanceof CommanderError) {
    // Commander has already printed the error or the requested help.
    process.exitCode = error.exitCode === 0 ? EXIT.fine : EXIT.usage;
    return;
  }
  process.stderr.write(`${describeFailure(error, isVerbose())}\n`);
  process.exitCode = exitCodeOf(error);
  // Output may wait for a reader that never reads it.
  if (error instanceof Interrupted) setTimeout(() => process.exit(), FLUSH_MS).unref();
}

ignoreClosedStdout();
ignoreServiceLinks();
process.stderr.on('error', () => {});
program().parseAsync().catch(fail);
