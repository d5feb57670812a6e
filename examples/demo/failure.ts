/** The errors of the demo, and how it reports them. */
import { constants } from 'node:os';
import { HoldfastError } from 'holdfast';

/** Invalid command-line flags. */
export class UsageError extends Error {
  readonly code = 'USAGE';
  readonly exitCode = 2;
}

/** The demo was interrupted by a signal. */
export class Interrupted extends Error {
  readonly code = 'INTERRUPTED';
  /** The exit code that shells expect after this signal. */
  readonly exitCode: number;

  constructor(signal: NodeJS.Signals) {
    super(`interrupted by ${signal}`);
    this.exitCode = 128 + constants.signals[signal];
  }
}

/** Returns the message of an error, or the text of any other thrown value. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** Returns the code of a holdfast or demo error, or `INTERNAL` for anything else. */
export function codeOf(thrown: unknown): string {
  const hasCode =
    thrown instanceof HoldfastError || thrown instanceof UsageError || thrown instanceof Interrupted;
  return hasCode ? thrown.code : 'INTERNAL';
}

/** Returns the exit code after an error. */
export function exitCodeOf(thrown: unknown): number {
  return thrown instanceof UsageError || thrown instanceof Interrupted ? thrown.exitCode : 1;
}

/** Returns an error as a single line. Control characters, which a key in a damaged file can contain, become spaces. */
export function describeFailure(thrown: unknown): string {
  return `holdfast: ${codeOf(thrown)}: ${messageOf(thrown).replace(/\s*\p{Cc}+\s*/gu, ' ')}`;
}
