/**
 * The process of one question. Its arguments are the catalogue's URL, the id, the size, the scratch directory, any other
 * build, and the text of each `--only`.
 */
import { spawn } from 'node:child_process';
import { withDependencies } from '../builds/dependencies.ts';
import type { Context, Question } from './question.ts';
import type { Figure, Gap, Size } from './result.ts';

/** A message to the harness. `end` is the last one. */
export type QuestionEvent =
  | { readonly kind: 'progress'; readonly step: string; readonly done: number | undefined }
  | { readonly kind: 'figure'; readonly figure: Figure }
  | { readonly kind: 'missing' | 'failure'; readonly gap: Gap }
  | { readonly kind: 'end' };

const [catalogue = '', id = '', size, scratch = '', otherBuild, ...only] = process.argv.slice(2);
const controller = new AbortController();
const { signal } = controller;

function send(event: QuestionEvent): void {
  // The callback prevents an uncaught error on a closed channel. The `disconnect` handler covers that case.
  process.send?.(event, () => {});
}

function fail(name: string, error: unknown): void {
  if (signal.aborted) return;
  send({ kind: 'failure', gap: { name, reason: error instanceof Error ? error.message : String(error) } });
}

const context: Context = {
  size: size as Size,
  scratch,
  otherBuild: otherBuild ? withDependencies(otherBuild, scratch) : undefined,
  only,
  signal,
  progress: (step, done) => send({ kind: 'progress', step, done }),
  show: (figure) => send({ kind: 'figure', figure }),
  missing: (name, reason) => send({ kind: 'missing', gap: { name, reason } }),
  async attempt(name, measure) {
    signal.throwIfAborted();
    try {
      return await measure();
    } catch (error) {
      signal.throwIfAborted();
      fail(name, error);
      return undefined;
    }
  },
};

process.on('SIGTERM', () => controller.abort(new Error('the question was interrupted')));
// A client may leave a rejection unhandled when its server fails. Record it and keep measuring other systems.
process.on('unhandledRejection', (error) => fail('an unhandled rejection', error));
// The harness was killed and can't clean up. Cleanup kills this process group, so run it in a detached shell.
process.on('disconnect', () => {
  const cleanUp = 'kill -s KILL -- "-$0"; sleep 1; rm -rf "$1"';
  spawn('sh', ['-c', cleanUp, String(process.pid), scratch], { detached: true, stdio: 'ignore' });
});

try {
  const { questions }: { questions: readonly Question[] } = await import(catalogue);
  await questions.find((question) => question.id === id)?.run(context);
} catch (error) {
  fail(id, error);
}
send({ kind: 'end' });
