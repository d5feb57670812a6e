/** What a restore holds in memory besides the keys. */
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Step } from '../../../src/cluster/archive/history.ts';
import { OBJECT_BYTES } from '../../../src/cluster/archive/layout.ts';
import { Replay } from '../../../src/cluster/backup/replay.ts';
import { processClock } from '../../../src/cluster/clock.ts';
import { systemIo } from '../../../src/cluster/shard/platform.ts';
import { StateMachine } from '../../../src/cluster/shard/state-machine.ts';
import { native } from '../../../src/native/addon.ts';

/** The content of a log object with one empty entry of term 1. */
const CONTENT = Buffer.alloc(12).fill(1, 0, 1);

/** Returns the step for the entry after `index`, in an object that is listed as full. */
function stepAfter(index: number): Step {
  const range = { from: { index, term: 1 }, end: { index: index + 1, term: 1 }, untilIndex: index + 1 };
  return { kind: 'log', name: `${index}`, sizeBytes: OBJECT_BYTES, ...range } as Step;
}

test('a replay of a long log holds four objects and their changed keys at most', async () => {
  const machine = new StateMachine(native.machineCreate());
  onTestFinished(() => native.machineClose(machine.id));
  const compact = vi.spyOn(machine, 'compact');
  const held: number[] = [];
  const get = async (name: string) => {
    held.push(Number(name) + 1 - (compact.mock.lastCall?.[0] ?? 0));
    return CONTENT;
  };
  const steps = Array.from({ length: 50 }, (_, index) => stepAfter(index));
  await new Replay(steps, { machine, io: systemIo, clock: processClock, get, onProgress: () => {} }).run();
  expect([held.length, Math.max(...held)]).toEqual([50, 4]);
});
