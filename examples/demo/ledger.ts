import type { WriterEvent } from './messages.ts';

/** The result of a write. `unknown`: it took effect once or not at all. */
export type Outcome = 'acknowledged' | 'refused' | 'unknown';

interface Account {
  issued: number;
  /** Maps each acknowledged sequence number to its position in the ledger-wide acknowledgement order. */
  readonly acknowledged: Map<number, number>;
  readonly refused: Set<number>;
}

/** The part of a {@link Ledger} that the checker reads. */
export type LedgerView = Pick<Ledger, 'outcome' | 'writes'>;

/**
 * Records every write. Writers announce sequence numbers before using them, so the ledger also knows about
 * writes whose writer was killed before it could report a result.
 */
export class Ledger {
  readonly #accounts = new Map<string, Account>();
  #acknowledged = 0;

  /** Records an announcement or the results of a writer. */
  record(event: WriterEvent): void {
    if (event.type === 'issuing') {
      this.issue(event.writer, event.below);
      return;
    }
    for (const sequence of event.acknowledged) this.acknowledge(event.writer, sequence);
    for (const sequence of event.refused) this.refuse(event.writer, sequence);
  }

  /** Announces that sequence numbers below `below` may be used. */
  issue(writer: string, below: number): void {
    const account = this.#account(writer);
    account.issued = Math.max(account.issued, below);
  }

  /** Sets the number of writes that a writer has issued, after it has stopped. */
  settle(writer: string, below: number): void {
    this.#account(writer).issued = below;
  }

  acknowledge(writer: string, sequence: number): void {
    const { acknowledged } = this.#account(writer);
    if (acknowledged.has(sequence)) throw new Error(`${writer}-${sequence} was acknowledged twice`);
    acknowledged.set(sequence, this.#acknowledged++);
  }

  /** Records a write that failed without taking effect. */
  refuse(writer: string, sequence: number): void {
    this.#account(writer).refused.add(sequence);
  }

  /** Returns `undefined` if the write was never issued. Only the first `counted` acknowledgements count. */
  outcome(writer: string, sequence: number, counted = Infinity): Outcome | undefined {
    const account = this.#accounts.get(writer);
    if (account === undefined || sequence >= account.issued) return undefined;
    if ((account.acknowledged.get(sequence) ?? Infinity) < counted) return 'acknowledged';
    return account.refused.has(sequence) ? 'refused' : 'unknown';
  }

  *writes(counted = Infinity): Iterable<{ writer: string; sequence: number; outcome: Outcome }> {
    for (const [writer, { issued }] of this.#accounts) {
      for (let sequence = 0; sequence < issued; sequence++) {
        const outcome = this.outcome(writer, sequence, counted);
        if (outcome !== undefined) yield { writer, sequence, outcome };
      }
    }
  }

  /**
   * Returns a view for checking a read that starts now, while writes continue. The read must see every write
   * acknowledged so far. It may or may not see writes acknowledged later, so the view reports those as
   * `unknown`.
   */
  forRead(): LedgerView {
    const counted = this.#acknowledged;
    return {
      outcome: (writer, sequence) => this.outcome(writer, sequence, counted),
      writes: () => this.writes(counted),
    };
  }

  /** Number of sequence numbers that were announced. */
  get issued(): number {
    return [...this.#accounts.values()].reduce((sum, { issued }) => sum + issued, 0);
  }

  /** Number of acknowledged writes. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Number of writes with each result. */
  totals(): Record<Outcome, number> {
    const totals = { acknowledged: 0, refused: 0, unknown: 0 };
    for (const { outcome } of this.writes()) totals[outcome]++;
    return totals;
  }

  #account(writer: string): Account {
    return this.#accounts.getOrInsertComputed(writer, () => ({
      issued: 0,
      acknowledged: new Map(),
      refused: new Set(),
    }));
  }
}
