/** Runs one question in a process group of its own, and collects what it reports. */
import type { ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { kill } from '../../test/support/program.ts';
import { forkScript } from '../../test/support/script.ts';
import type { Question } from './question.ts';
import type { QuestionEvent } from './question-process.ts';
import type { Answer, Figure, Gap, Point, Size } from './result.ts';

/** The time between the abort of `Context.signal` and the kill of the process group. */
const GRACE_MS = 500;
/** How much of the tail of stderr to keep for crash reports. */
const KEPT_CHARACTERS = 1_500;

/** How a question is run. */
export interface RunOptions {
  /** The module whose exported `questions` array contains the question. */
  readonly catalogue: URL;
  readonly size: Size;
  readonly otherBuild?: string | undefined;
  readonly only?: readonly string[] | undefined;
  /** The timeout after which the question is considered hung. */
  readonly limitSeconds: number;
  readonly signal: AbortSignal;
  onProgress(step: string, done: number | undefined): void;
  /** Receives what the processes of the question write to stderr. */
  onOutput(text: string): void;
}

/** Removes NaN and infinities, and the rows that are then empty. JSON would store them as `null`, which counts as 0. */
function withFiniteValues(figure: Figure): Figure {
  const finite = <Row extends { points: readonly Point[] }>(rows: readonly Row[]): Row[] =>
    rows
      .map((row) => ({ ...row, points: row.points.filter((point) => point.every(Number.isFinite)) }))
      .filter(({ points }) => points.length > 0);
  if (figure.kind === 'curves') return { ...figure, rows: finite(figure.rows) };
  if (figure.kind === 'timeline') return { ...figure, rows: finite(figure.rows) };
  if (figure.kind === 'bars') {
    const rows = figure.rows.map((row) => ({ ...row, samples: row.samples.filter(Number.isFinite) }));
    return { ...figure, rows: rows.filter(({ samples }) => samples.length > 0) };
  }
  const rows = figure.rows.map((row) => ({
    ...row,
    cells: row.cells.map((cell) => (typeof cell === 'number' && !Number.isFinite(cell) ? null : cell)),
  }));
  return { ...figure, rows };
}

/** What a running question has reported. */
class Findings {
  readonly #figures = new Map<string, Figure>();
  readonly #gaps = { missing: new Map<string, Gap>(), failure: new Map<string, Gap>() };

  add(event: Exclude<QuestionEvent, { kind: 'progress' | 'end' }>): void {
    if (event.kind === 'figure') this.#figures.set(event.figure.id, withFiniteValues(event.figure));
    // Deduplicate, so that a rival that fails the same way in every repetition is reported once.
    else this.#gaps[event.kind].set(JSON.stringify(event.gap), event.gap);
  }

  answer({ id, title, method }: Question, seconds: number): Answer {
    const figures = [...this.#figures.values()].filter(({ rows }) => rows.length > 0);
    const { missing, failure } = this.#gaps;
    return {
      id,
      title,
      method,
      seconds,
      figures,
      missing: [...missing.values()],
      failures: [...failure.values()],
    };
  }
}

/** Resolves when the process has finished reporting, with the reason if it failed. */
function watch(child: ChildProcess, findings: Findings, options: RunOptions): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const timers: NodeJS.Timeout[] = [];
  let [output, isAborted] = ['', false];
  let failure: string | undefined;
  const abort = () => {
    isAborted = true;
    child.kill('SIGTERM');
    timers.push(setTimeout(() => resolve(failure), GRACE_MS));
  };
  const expire = () => {
    failure = `timed out after ${options.limitSeconds} s`;
    abort();
  };
  timers.push(setTimeout(expire, options.limitSeconds * 1_000));
  options.signal.addEventListener('abort', abort);
  if (options.signal.aborted) abort();
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    output = (output + text).slice(-KEPT_CHARACTERS);
    if (!isAborted) options.onOutput(text);
  });
  child.on('message', (event: QuestionEvent) => {
    if (event.kind === 'end') resolve(failure);
    else if (event.kind === 'progress') options.onProgress(event.step, event.done);
    else findings.add(event);
  });
  child.on('error', (error) => resolve(error.message));
  // Messages and output can arrive after `exit`. We can't wait for `close`, as servers may hold stderr open.
  child.on('exit', (code, signal) => {
    const crash = () => `the process exited with ${signal ?? `code ${code}`}\n${output}`.trim();
    timers.push(setTimeout(() => resolve(isAborted ? failure : crash()), GRACE_MS).unref());
  });
  return promise.finally(() => {
    for (const timer of timers) clearTimeout(timer);
    options.signal.removeEventListener('abort', abort);
  });
}

async function killGroup(child: ChildProcess): Promise<void> {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  } catch {
    // Every process in the group has already exited.
  }
  await kill(child);
  child.stderr?.destroy();
}

/** Resolves to the question's results, even after a crash, once its processes and files are cleaned up. */
export async function runQuestion(question: Question, options: RunOptions): Promise<Answer> {
  const startMs = performance.now();
  const findings = new Findings();
  const scratch = await mkdtemp(join(tmpdir(), 'holdfast-bench-'));
  const child = forkScript(new URL('./question-process.ts', import.meta.url), {
    args: [
      options.catalogue.href,
      question.id,
      options.size,
      scratch,
      options.otherBuild ?? '',
      ...(options.only ?? []),
    ],
    env: { TMPDIR: scratch },
    detached: true,
  });
  try {
    const reason = await watch(child, findings, options);
    if (reason !== undefined) findings.add({ kind: 'failure', gap: { name: question.id, reason } });
  } finally {
    await killGroup(child);
    // A killed server can still create a file while the directory is removed.
    await rm(scratch, { recursive: true, force: true, maxRetries: 5 });
  }
  return findings.answer(question, (performance.now() - startMs) / 1_000);
}
