/**
 * The live demo can run for hours, and each write leaves an id in the ledger and in the data. So the writes are divided
 * into rounds, each with keys and a ledger of its own. The newest rounds are checked again and again. An older one is
 * removed after its last check, and only its totals remain.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { examine, type Trace, type Verdict } from '../check.js';
import { Ledger } from '../ledger.js';
import type { WriterEvent } from '../messages.js';
import { type WorkloadKeys, workloadKeys } from '../plan.js';

/** A loss is only noticed while its round exists. With the default rate, these rounds last almost a minute. */
const ROUNDS_KEPT = 4;

/** What the checks have found. Each number is the highest of any check, so a later check cannot hide a loss. */
export interface Findings extends Omit<Verdict, 'examples'> {
  /** Acknowledged writes that were searched in the data. */
  checked: number;
}

const FINDINGS = ['checked', 'lost', 'duplicated', 'stray', 'torn'] as const;
const NONE: Readonly<Findings> = { checked: 0, lost: 0, duplicated: 0, stray: 0, torn: 0 };

/** The writes to one set of keys. */
export class Round {
  readonly number: number;
  readonly keys: WorkloadKeys;
  readonly ledger = new Ledger();
  readonly findings: Findings = { ...NONE };
  /** The writers that can still write or report a result. That of a paused peer keeps its round until it continues. */
  readonly writers = new Set<string>();

  constructor(number: number) {
    this.number = number;
    this.keys = workloadKeys(number);
  }

  /** Whether all results are known, and a check has covered all acknowledged writes. */
  get isComplete(): boolean {
    return this.writers.size === 0 && this.findings.checked === this.ledger.acknowledged;
  }
}

/** The rounds that still have their keys, and the totals of the others. */
export class Rounds {
  /** The round that writers should use. */
  current = new Round(1);
  acknowledged = 0;
  /** When the last check has ended, as Unix time in milliseconds. */
  checkedAtMs: number | undefined;
  /** The round that has waited longest for a check is the first. */
  readonly #rounds = new Set([this.current]);
  readonly #removed: Findings = { ...NONE };
  #writers = 0;

  /** Makes `round` the current one. Its keys must have their initial values. */
  begin(round: Round): void {
    this.current = round;
    this.#rounds.add(round);
  }

  /** Adds a writer of the process `name` to the current round. Returns its name, which is never used again. */
  addWriter(name: string): string {
    const writer = `${name}${++this.#writers}`;
    this.current.writers.add(writer);
    return writer;
  }

  /** Records an announcement or the results of a writer. */
  record(event: WriterEvent): void {
    const round = [...this.#rounds].find(({ writers }) => writers.has(event.writer));
    if (round === undefined) return;
    round.ledger.record(event);
    if (event.type === 'written') this.acknowledged += event.acknowledged.length;
  }

  /** Compares the next round with the data that `read` returns. Resolves to the number of checked writes, or rejects if `read` does. */
  async check(read: (round: Round) => Promise<Trace>): Promise<number> {
    const [round = this.current] = this.#rounds;
    this.#rounds.delete(round);
    this.#rounds.add(round);
    const [ledger, checked] = [round.ledger.forRead(), round.ledger.acknowledged];
    const trace = await read(round);
    // The data can contain a write of another peer, while its announcement still waits in the pipe of that peer.
    // The first turn ends the current poll of the event loop. Only the second one includes a poll of all pipes.
    await nextTurn();
    await nextTurn();
    // A peer that was paused during its read may have seen the deletion of the keys.
    if (!this.#rounds.has(round)) return 0;
    const found = { ...examine(ledger, trace, round.keys), checked };
    // A score of `inf`, which the user of the console can set, would otherwise count as infinitely many writes.
    const { issued } = round.ledger;
    for (const name of FINDINGS)
      round.findings[name] = Math.max(round.findings[name], Math.min(found[name], issued));
    this.checkedAtMs = Date.now();
    return checked;
  }

  /** Forgets the old rounds that are complete, and returns them. The caller deletes their keys. */
  removeOld(): Round[] {
    const isOld = ({ number }: Round) => number <= this.current.number - ROUNDS_KEPT;
    const old = [...this.#rounds].filter((round) => isOld(round) && round.isComplete);
    for (const round of old) {
      this.#rounds.delete(round);
      for (const name of FINDINGS) this.#removed[name] += round.findings[name];
    }
    return old;
  }

  /** Returns the sums of all rounds since the start. */
  findings(): Findings {
    const sums = { ...this.#removed };
    for (const { findings } of this.#rounds) for (const name of FINDINGS) sums[name] += findings[name];
    return sums;
  }
}
