/** Stores under the fake timers of test runners. This file imports holdfast only after it has installed fakes. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';

const TIMEOUT_MS = 60_000;
const worker = (name: string) => fileURLToPath(new URL(`../support/workers/${name}.mjs`, import.meta.url));
const parent = mkdtempSync(join(tmpdir(), 'holdfast-timers-'));
const newFolder = () => mkdtempSync(join(parent, 'test-'));
afterAll(() => rmSync(parent, { recursive: true }));

describe('a store works under fake timers', { timeout: TIMEOUT_MS }, () => {
  test.each(['before', 'after'])('of node:test, installed %s the import', async (when) => {
    const args = [worker('mock-timers'), when, newFolder()];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: TIMEOUT_MS });
    expect(stdout).toContain('done');
  });

  test.each([false, true])('of Vitest (with a log: %s)', async (durable) => {
    const { useStore } = await import(worker('timer-scenario'));
    const timers = ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate'] as const;
    vi.useFakeTimers({
      now: 0,
      toFake: [...timers, 'clearImmediate', 'queueMicrotask', 'Date', 'performance', 'hrtime'],
    });
    onTestFinished(() => void vi.useRealTimers());
    await useStore(await import('holdfast'), newFolder(), durable);
  });
});
