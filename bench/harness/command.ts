/** The command line of the suite. */
import { mkdirSync } from 'node:fs';
import { constants } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { compareBuilds, entryOf } from '../builds/compare.ts';
import { readResult, writeReport, writeResult } from '../report/files.ts';
import { answerText, closingText, comparisonText, listText, runText } from '../report/text.ts';
import { describeCheckout, observeMachine } from './machine.ts';
import { Progress } from './progress.ts';
import type { Question } from './question.ts';
import type { Answer, Result, Size } from './result.ts';
import { runQuestion } from './run.ts';
import { checkTurnFilters, expectedSeconds, limitSeconds, select, turnFiltersFor } from './selection.ts';

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
/** With `--builds`, a typical question runs three systems twice, instead of two systems once. */
const BUILDS_SLOWDOWN = 3;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const SIZES = ['quick', 'full', 'tiny'] as const;

interface Flags extends Partial<Record<(typeof SIZES)[number], true>> {
  readonly list?: true;
  readonly report: string;
  readonly from?: string;
  readonly compare?: string;
  readonly builds?: string;
  readonly only?: readonly string[];
}

/** Each run has its own directory by default, so that a short run does not replace the result of a long one. */
const newDirectory = (): string =>
  `build/bench/${new Date().toISOString().slice(0, 19).replace(/[T:]/g, '-')}`;

function parse(): { names: string[]; flags: Flags } {
  const size = (name: string, help: string) =>
    new Option(`--${name}`, help).conflicts(['from', ...SIZES.filter((other) => other !== name)]);
  const command = new Command('npm run bench --')
    .description('Benchmarks holdfast against its rivals. Takes about 17 minutes.')
    .argument('[questions...]', 'names from --list (default: all)')
    .addOption(size('quick', 'fewer keys, faults and repetitions: about 4 minutes'))
    .addOption(size('full', 'up to 10 million keys, and more faults and repetitions'))
    .addOption(size('tiny', 'smoke-test the questions; the numbers are meaningless'))
    .option('--list', 'list the questions with their durations')
    .option('--report <dir>', 'output directory for index.html, result.json and the SVGs', newDirectory())
    .option('--from <result>', 'rebuild the report from an earlier result.json or its directory')
    .option('--compare <result>', 'show the changes since an earlier result.json or its directory')
    .option(
      '--builds <checkout>',
      'take turns with another built checkout or an unpacked tarball, in cluster questions or in "calls [names...]" (default)',
    )
    .option(
      '--only <text>',
      'in cluster questions, run only the turns (in "features", the cases) whose names contain this text; repeat it to add more turns; QUESTION:TEXT limits only that question',
      (text, earlier: string[] = []) => [...earlier, text],
    )
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
    .parse();
  return { names: command.args, flags: command.opts<Flags>() };
}

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Returns a signal that aborts with the exit code as its reason. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of SIGNALS) process.on(name, () => controller.abort(128 + constants.signals[name]));
  // After `| head` or a closed terminal, a write fails. An uncaught error would skip the cleanup.
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', () => controller.abort(128 + constants.signals.SIGPIPE));
  return controller.signal;
}

interface Run {
  readonly catalogue: URL;
  readonly questions: readonly Question[];
  readonly size: Size;
  readonly otherBuild: string | undefined;
  readonly only: readonly string[] | undefined;
  readonly signal: AbortSignal;
  /**
   * Saves the partial result after each question, so that killing this process loses at most one question.
   */
  save(result: Result): void;
}

async function measure({ catalogue, questions, size, otherBuild, only, signal, save }: Run): Promise<Result> {
  const machine = observeMachine();
  const start = { date: new Date().toISOString(), size, node: process.version, holdfast: describeCheckout() };
  const answers: Answer[] = [];
  const result = (): Result => {
    const interrupted = signal.aborted || answers.length < questions.length;
    return { format: 1, ...start, machine: machine(), interrupted, answers };
  };
  const slowdown = otherBuild === undefined ? 1 : BUILDS_SLOWDOWN;
  const plan = questions.map((question) => ({
    id: question.id,
    seconds: slowdown * expectedSeconds(question, size),
  }));
  const progress = new Progress(plan, process.stderr);
  print(runText(result()));
  for (const [index, question] of questions.entries()) {
    if (signal.aborted) break;
    progress.begin(index);
    const answer = await runQuestion(question, {
      catalogue,
      size,
      signal,
      otherBuild,
      only: turnFiltersFor(question, only ?? []),
      limitSeconds: slowdown * limitSeconds(question, size),
      onProgress: (step, done) => progress.step(step, done),
      onOutput: (text) => progress.print(text),
    }).finally(() => progress.end());
    if (signal.aborted && answer.figures.length === 0) break;
    answers.push(answer);
    save(result());
    print(answerText(answer));
  }
  return result();
}

async function execute(catalogue: URL, names: readonly string[], flags: Flags): Promise<number> {
  if (flags.builds !== undefined && (names[0] ?? 'calls') === 'calls') {
    await compareBuilds(flags.builds, names.slice(1), print);
    return 0;
  }
  // Read the baseline first, because this run's report may overwrite it.
  const before = flags.compare === undefined ? undefined : readResult(flags.compare);
  const save = (result: Result) => writeResult(flags.report, result);
  const finish = async (result: Result) => {
    if (before !== undefined) print(comparisonText(before, result));
    print(closingText(result));
    if (result.answers.length === 0) return;
    await writeReport(flags.report, result, before);
    print(`Report: ${join(resolve(flags.report), 'index.html')}`);
  };
  if (flags.from !== undefined) {
    if (names.length > 0)
      throw new RangeError('--from reports on a whole run and cannot be combined with question names');
    const result = readResult(flags.from);
    print([runText(result), ...(before === undefined ? result.answers.map(answerText) : [])].join('\n'));
    await finish(result);
    return 0;
  }
  const { questions }: { questions: readonly Question[] } = await import(catalogue.href);
  if (flags.list) {
    print(listText(select(questions, names, 'tiny')));
    return 0;
  }
  const size = SIZES.find((name) => flags[name]) ?? 'default';
  const selected = select(questions, names, size);
  checkTurnFilters(questions, flags.only ?? []);
  const otherBuild = flags.builds && entryOf(flags.builds).href;
  // Fail now, rather than after the first question, if the directory can't be created.
  mkdirSync(flags.report, { recursive: true });
  const signal = interruption();
  const { only } = flags;
  const result = await measure({ catalogue, questions: selected, size, otherBuild, only, signal, save });
  await finish(result);
  if (signal.aborted) return signal.reason;
  return result.answers.some(({ failures }) => failures.length > 0) ? EXIT_FAILED : 0;
}

/** Runs the CLI on the `questions` that the `catalogue` module exports, and returns the exit code. */
export async function runCommand(catalogue: URL): Promise<number> {
  const { names, flags } = parse();
  // A reader such as `head` may close the pipe early. The files of the report are still written.
  process.stdout.on('error', () => {});
  try {
    return await execute(catalogue, names, flags);
  } catch (error) {
    process.stderr.write(`bench: ${error instanceof Error ? error.message : error}\n`);
    return error instanceof RangeError ? EXIT_USAGE : EXIT_FAILED;
  }
}
