/** Both checkers, on small histories that are right and that are not. */
import { beforeAll, describe, expect, test } from 'vitest';
import { forgetPermittedLosses } from './discovery/losses.ts';
import { AT_OPEN, type Call, History } from './history.ts';
import { buildPorcupine, judge } from './judge.ts';

const COMMON = { way: 'call', peer: 'a', key: 'k', outcome: 'ok' } as const;

const write = (id: string, length: number, beganMs: number, endedMs: number): Call => {
  return { ...COMMON, kind: 'write', id, length, beganMs, endedMs };
};
const read = (id: string, length: number, beganMs: number, endedMs: number): Call => {
  return { ...COMMON, kind: 'read', id, length, beganMs, endedMs };
};
const failed = (outcome: Call['outcome'], id: string): Call => ({ ...write(id, 0, 0, 1), outcome });

/** `final` is the text of the key after all calls, or undefined for a run that has ended early. */
async function historyOf(final: string | undefined, calls: readonly Call[]): Promise<History> {
  const history = new History(0);
  for (const call of calls) history.add(call);
  if (final !== undefined) await history.finish(async () => [final]);
  return history;
}

beforeAll(() => void buildPorcupine(), 600_000);

describe('both checkers', () => {
  const right = [
    write('a', 1, 0, 10),
    write('b', 2, 5, 8),
    read('a', 1, 6, 7),
    read('b', 2, 9, 12),
    read('c', 3, 13, 14),
    failed('unknown', 'c'),
    failed('unknown', 'd'),
    failed('refused', 'e'),
  ];

  test.each(['a b c', 'a b c d', undefined])(
    'accept what one copy could have shown, ending in %s',
    async (final) => {
      expect(await judge(await historyOf(final, right))).toMatchObject({ verdict: 'passed', keys: 1 });
    },
  );

  test.each<[string, string | undefined, Call[]]>([
    ['stale read', 'a', [write('a', 1, 0, 10), read('', 0, 11, 12)]],
    ['stale read', undefined, [failed('unknown', 'a'), read('a', 1, 1, 2), read('', 0, 3, 4)]],
    ['stale write', undefined, [write('a', 1, 0, 1), write('b', 1, 2, 3)]],
    ['lost write', '', [write('a', 1, 0, 1)]],
    ['lost write', 'b c', [write('a', 1, 0, 1), failed('unknown', 'b'), write('c', 2, 2, 3)]],
    ['doubled write', 'a a', [failed('unknown', 'a')]],
    ['refused write', 'a', [failed('refused', 'a')]],
    ['unknown write', 'a x', [write('a', 1, 0, 1)]],
    ['impossible read', 'a', [read('a', 1, 0, 1), write('a', 1, 2, 3)]],
    ['impossible read', 'a', [write('a', 1, 0, 3), read('?', 1, 1, 2)]],
    ['conflict', 'a', [write('a', 1, 0, 1), read('a', 1.5, 2, 3)]],
    ['conflict', 'b a', [write('a', 1, 0, 1), failed('unknown', 'b')]],
    ['conflict', undefined, [write('a', 1, 0, 9), failed('unknown', 'b'), read('b', 1, 2, 3)]],
  ])('reject: %s, ending in %j', async (kind, final, calls) => {
    const { verdict, violations, illegal } = await judge(await historyOf(final, calls));
    expect(violations.join()).toContain(`k: ${kind}: `);
    expect(illegal).toEqual(['k']);
    expect(verdict).toBe('failed');
  });
});

test('a read is behind a slow write only if it began during that write and saw its result', async () => {
  const writes = [{ ...write('a', 1, 10, 20), way: 'ioredis slow eval' }, write('b', 2, 30, 40)];
  const behind = [read('a', 1, 12, 19), read('b', 2, 15, 35)];
  const others = [read('a', 1, 5, 21), read('', 0, 11, 12), read('a', 1, 21, 22), read('b', 2, 31, 41)];
  const history = await historyOf('a b', [...writes, ...behind, ...others]);
  expect(history.readsBehindSlowWrites).toBe(behind.length);
});

describe('a history does not pass', () => {
  test('without replies', async () => {
    expect((await judge(await historyOf(undefined, []))).verdict).toBe('undecided');
    const calls = [failed('refused', 'a'), read('', 0, 2, 3)];
    expect((await judge(await historyOf('', calls))).verdict).toBe('undecided');
  });

  test('if only the reads at the start of a process had a reply', async () => {
    const calls = [{ ...read('', 0, 0, 1), way: AT_OPEN }, write('a', 1, 2, 3)];
    expect((await judge(await historyOf('a', calls))).verdict).toBe('undecided');
  });

  test('if porcupine-rs runs out of time', async () => {
    // The history is right, but the search first tries all orders of the writes that never took effect.
    const unknown = Array.from({ length: 30 }, (_, n) => failed('unknown', `u${n}`));
    const history = await historyOf('a', [...unknown, write('a', 1, 2, 3), read('a', 1, 4, 5)]);
    expect(await judge(history, 50)).toMatchObject({
      verdict: 'undecided',
      violations: [],
      undecided: ['k'],
    });
  });
});

describe('after the loss of a majority', () => {
  const ofDead = (call: Call): Call => ({ ...call, peer: 'dead' });
  const first = [ofDead(write('a', 1, 0, 1)), write('b', 2, 2, 3), read('b', 2, 4, 5)];
  const last = ofDead(write('c', 3, 6, 7));

  test.each<[string, string, string | undefined, Call[]]>([
    ['passed', 'the last write of a dead process is lost', 'a b', [last, ofDead(read('c', 3, 8, 9))]],
    ['passed', 'the last write of a dead process is kept', 'a b c', [last]],
    ['passed', 'a survivor has read it, and the run ends early', undefined, [last, read('c', 3, 8, 9)]],
    ['failed', 'a survivor has read the lost write', 'a b', [last, read('c', 3, 8, 9)]],
    ['failed', 'a write of a survivor is lost', 'a b', [write('c', 3, 6, 7)]],
    ['failed', 'the last write of a dead process is doubled', 'a b c c', [last]],
    [
      'failed',
      'a lost write precedes one of a survivor',
      'a b',
      [
        { ...last, key: 'l', length: 1 },
        { ...write('d', 1, 8, 9), key: 'm' },
      ],
    ],
  ])('a history has %s if %s', async (verdict, _, final, calls) => {
    const history = new History(0);
    for (const call of [...first, ...calls]) history.add(call);
    const finals: Record<string, string | undefined> = { k: final, m: 'd' };
    if (final !== undefined) await history.finish(async (keys) => keys.map((key) => finals[key] ?? null));
    forgetPermittedLosses(history, { atMs: 10, survivors: new Set(['a']), gone: new Set(['dead']) });
    expect((await judge(history)).verdict).toBe(verdict);
  });
});
