/** What the command line takes from its environment, and what it passes to hooks and terminals. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { describeFailure } from '../../src/cli/common/failure.ts';
import { eventText, printingLog } from '../../src/cli/serve/event-log.ts';
import { Notifier } from '../../src/cli/serve/notifier.ts';
import { temporaryDirectory } from '../support/cluster.ts';
import { start } from './run-cli.ts';

test('variables that Kubernetes sets for a Service are ignored', { timeout: 60_000 }, async () => {
  const link = 'tcp://10.0.0.7:80';
  const env = { HOLDFAST_HTTP_PORT: link, HOLDFAST_RESP_ANNOUNCE_PORT: link, HOLDFAST_RESP_PORT: '0' };
  const serving = start(['serve', '--max-memory-policy', 'allkeys-lru'], env);
  onTestFinished(() => void serving.child.kill('SIGKILL'));
  await vi.waitUntil(() => serving.stdout() + serving.stderr(), { timeout: 50_000 });
  expect(serving.stderr()).toBe('');
});

test('a hook gets no secrets', { timeout: 60_000 }, async () => {
  using dir = temporaryDirectory();
  const path = join(dir.path, 'environment');
  for (const name of ['SECRET', 'RESP_PASSWORD', 'REDIS_PASSWORD']) vi.stubEnv(`HOLDFAST_${name}`, 'hunter2');
  vi.stubEnv('HOLDFAST_NAME', 'a');
  onTestFinished(() => void vi.unstubAllEnvs());
  const notifier = new Notifier(`env > ${path}; true`, 'a', () => {});
  notifier.notify('fault', {});
  await notifier.close();
  expect(readFileSync(path, 'utf8')).toContain('HOLDFAST_NAME=a');
  expect(readFileSync(path, 'utf8')).not.toContain('hunter2');
});

test('control characters of a stranger reach neither the log nor the terminal', () => {
  const message = 'a\u009b2J\u0085b\u2028c\u007f\u001b';
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  printingLog(true)('refused', { message });
  const json = String(write.mock.calls[0]?.[0]).trimEnd();
  write.mockRestore();
  expect(JSON.parse(json)).toMatchObject({ message });
  for (const line of [json, eventText('refused', { message }), describeFailure(new Error(message), false)])
    expect(line).toMatch(/^[ -~]+$/);
});
