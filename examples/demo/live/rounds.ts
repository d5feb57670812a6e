/**
 * The live demo can run for hours, and every write leaves an id in both the ledger and the data. To bound
 * that growth, writes are grouped into rounds, each with its own keys and ledger. Recent rounds are checked
 * repeatedly. Older rounds are deleted after a final check, and only their totals are kept.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { examine, type Trace, type Verdict } from '../check.ts';
import { Ledger } from '../ledger.ts';
import type { WriterEvent } from '../messages.ts';
import { type WorkloadKeys, workloadKeys } from '../plan.ts';

/** A lost write is detectable only while its round is kept: almost a minute at the default rate. */
const ROUNDS_KEPT = 4;

/** What the checks have found. Each number is the highest of any check, so a later check cannot hide a loss. */
export interface Findings extends Omit<Verdict, 'examples'> {
  /** The number of acknowledged writes checked against the data. */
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
  /** Writers that may still write or report results. A paused peer's writer keeps its round alive. */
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

/** The retained rounds, plus totals for the deleted ones. */
export class Rounds {
  /** The round that writers should use. */
  current = new Round(1);
  acknowledged = 0;
  /** When the last check finished, as Unix time in milliseconds. */
  checkedAtMs: number | undefined;
  /** Ordered from least to most recently checked. */
  readonly #rounds = new Set([this.current]);
  readonly #removed: Findings = { ...NONE };
  #writers = 0;

  /** Makes `round` the current one. Its keys must have their initial values. */
  begin(round: Round): void {
    this.current = round;
    this.#rounds.add(round);
  }

  /** Adds a writer for process `name` to the current round, and returns a unique writer name. */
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
    // The data may include another peer's write whose announcement is still unread in that peer's IPC pipe.
    // Yield twice: once to finish the event loop's current poll phase, and again to poll every pipe.
    await nextTurn();
    await nextTurn();
    // If the peer was paused mid-read, the round's keys may have been deleted in the meantime.
    if (!this.#rounds.has(round)) return 0;
    const found = { ...examine(ledger, trace, round.keys), checked };
    // Cap the counts: a console user can set a score to `inf`, which would count as infinitely many writes.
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
