/** Both checkers reject what the callers of the simulator see when a rule of the protocol is broken on purpose. */
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { Break } from '../sim/breaks.ts';
import { ListHistory } from '../sim/checkers/lists.ts';
import { runSchedule } from '../sim/schedule.ts';
import { World } from '../sim/world.ts';
import { History } from './history.ts';
import { buildPorcupine, judge } from './judge.ts';

/** Defects that callers notice within a few schedules. Most others need a rare coincidence to change a reply. */
const VISIBLE: readonly Break[] = [
  'read-before-noop',
  'commit-without-match',
  'no-session-dedup',
  'snapshot-without-sessions',
];
/** The simulator does not limit the concurrent calls of a key, so porcupine-rs cannot decide each key. */
const KEY_LIMIT_MS = 300;
/** Most scenarios have no callers of their own. */
const CALLERS = { clients: 2, keys: 1, pendingMax: 1, thinkMs: 20 } as const;
const OUTCOMES = { executed: 'ok', refused: 'refused', unknown: 'unknown' } as const;

function addList(history: History, key: string, { pushes, reads }: ListHistory): void {
  const common = { peer: 'a simulated peer', key };
  for (const { element: id, start: beganMs, end, outcome, length } of pushes) {
    const endedMs = Number.isFinite(end) ? end : beganMs;
    history.add({
      ...common,
      kind: 'write',
      way: 'rpush',
      id,
      beganMs,
      endedMs,
      outcome: OUTCOMES[outcome],
      length,
    });
  }
  for (const { start: beganMs, end: endedMs, length } of reads)
    history.add({ ...common, kind: 'read', way: 'llen', id: '', beganMs, endedMs, outcome: 'ok', length });
}

/**
 * Returns the history of a schedule. The simulator looks inside the peers, and would stop at a broken rule before any
 * caller sees the effect. So its own checks are turned off.
 */
async function historyOf(seed: number, broken: Break, isInstalled: boolean): Promise<History> {
  vi.spyOn(World.prototype, 'checked').mockImplementation((checks) => {
    try {
      checks();
    } catch {}
  });
  vi.spyOn(ListHistory.prototype, 'acknowledgedBefore').mockReturnValue(0);
  const finals = new Map<ListHistory, readonly string[]>();
  vi.spyOn(ListHistory.prototype, 'check').mockImplementation(function (this: ListHistory, elements) {
    finals.set(this, elements);
  });
  const close = vi.spyOn(World.prototype, 'close');
  await runSchedule(seed, { broken, isIntact: !isInstalled, swarm: CALLERS });
  const history = new History(0);
  for (const [key, list] of (close.mock.contexts.at(-1) as World).lists) {
    addList(history, key, list);
    const added = history.keys.get(key);
    if (added !== undefined) added.final = finals.get(list);
  }
  vi.restoreAllMocks();
  return history;
}

beforeAll(() => void buildPorcupine(), 600_000);
afterEach(() => void vi.restoreAllMocks());

test.each(VISIBLE)('both checkers reject a history of %s', { timeout: 120_000 }, async (broken) => {
  for (let seed = 1; seed <= 100; seed++) {
    const { violations, illegal } = await judge(await historyOf(seed, broken, true), KEY_LIMIT_MS);
    if (violations.length === 0 || illegal.length === 0) continue;
    const control = await judge(await historyOf(seed, broken, false), KEY_LIMIT_MS);
    expect(control, 'without the defect').toMatchObject({ violations: [], illegal: [] });
    if (control.undecided.length < control.keys) return;
  }
  expect.fail('none of 100 schedules was rejected with the defect, and decided without it');
});
