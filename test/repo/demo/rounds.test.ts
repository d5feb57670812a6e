import { describe, expect, it } from 'vitest';
import type { Trace } from '../../../examples/demo/check.ts';
import { Round, Rounds } from '../../../examples/demo/live/rounds.ts';

const EMPTY: Trace = { carts: new Map(), boards: new Map(), feeds: new Map(), shops: new Map() };

/** Adds a writer that has announced 10 writes. Returns a function that acknowledges some of them. */
function addWriter(rounds: Rounds) {
  const writer = rounds.addWriter('a');
  rounds.record({ type: 'issuing', writer, below: 10 });
  return (...acknowledged: number[]) =>
    rounds.record({ type: 'written', writer, acknowledged, refused: [], spans: [] });
}

function beginRounds(rounds: Rounds, count: number): void {
  for (let n = 0; n < count; n++) rounds.begin(new Round(rounds.current.number + 1));
}

describe('the rounds of the live demo', () => {
  it('demand the writes that were acknowledged before a read, but not those during it', async () => {
    const rounds = new Rounds();
    const acknowledge = addWriter(rounds);
    acknowledge(0, 1);
    await rounds.check(async () => {
      acknowledge(2, 3, 4);
      return EMPTY;
    });
    expect(rounds.findings()).toMatchObject({ checked: 2, lost: 2, duplicated: 0 });
    await rounds.check(async () => EMPTY);
    expect(rounds.findings()).toMatchObject({ checked: 5, lost: 5, duplicated: 0 });
  });

  it('are removed only after their last writer and their last check, and keep their findings', async () => {
    const rounds = new Rounds();
    const first = rounds.current;
    const acknowledge = addWriter(rounds);
    beginRounds(rounds, 4);
    expect(rounds.removeOld()).toEqual([]);
    acknowledge(0);
    first.writers.clear();
    expect(rounds.removeOld()).toEqual([]);
    await rounds.check(async () => EMPTY);
    expect(rounds.removeOld()).toEqual([first]);
    expect(rounds.findings()).toMatchObject({ checked: 1, lost: 1, duplicated: 0 });
  });

  it('do not accumulate while a paused peer keeps an old one', () => {
    const rounds = new Rounds();
    addWriter(rounds);
    beginRounds(rounds, 7);
    expect(rounds.removeOld().map(({ number }) => number)).toEqual([2, 3, 4]);
  });
});
