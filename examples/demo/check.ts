import type { LedgerView, Outcome } from './ledger.ts';
import {
  type PlannedWrite,
  POINTS,
  parseWriteId,
  planWrite,
  STOCK_AT_START,
  WORKLOAD_KEYS,
  type WorkloadKeys,
} from './plan.ts';

/** The workload's data, as read from one peer. */
export interface Trace {
  /** For each cart: ids and quantities. */
  carts: Map<string, Map<string, number>>;
  /** For each leaderboard: members and scores. */
  boards: Map<string, Map<string, number>>;
  /** For each feed: ids. */
  feeds: Map<string, string[]>;
  /** For each shop: the stock, and the ids of its orders. */
  shops: Map<string, { stock: number; orders: string[] }>;
}

/** Number of errors of each kind on a peer. */
export interface Verdict {
  /** Acknowledged writes that are missing. */
  lost: number;
  /** Writes that took effect more than once. */
  duplicated: number;
  /** Writes that exist although they failed, were never issued, or belong to another key. */
  stray: number;
  /** Transactions that took effect partially. */
  torn: number;
  /** Descriptions of the first errors. */
  examples: string[];
}

const EXAMPLES_MAX = 5;
/** How many times a write with each outcome may have taken effect. */
const ALLOWED: Record<Outcome, { min: number; max: number }> = {
  acknowledged: { min: 1, max: 1 },
  unknown: { min: 0, max: 1 },
  refused: { min: 0, max: 0 },
};

type Flaw = Exclude<keyof Verdict, 'examples'>;

class Examination {
  readonly verdict: Verdict = { lost: 0, duplicated: 0, stray: 0, torn: 0, examples: [] };
  readonly #ledger: LedgerView;
  readonly #trace: Trace;
  readonly #keys: WorkloadKeys;
  /** How often each id was found. Scores have no ids, so their sums are compared. */
  readonly #seen = new Map<string, number>();

  constructor(ledger: LedgerView, trace: Trace, keys: WorkloadKeys) {
    this.#keys = keys;
    this.#ledger = ledger;
    this.#trace = trace;
  }

  run(): Verdict {
    this.#countCarts();
    this.#countFeeds();
    this.#countOrders();
    this.#compareIds();
    this.#compareScores();
    return this.verdict;
  }

  #find(flaw: Flaw, count: number, text: string): void {
    this.verdict[flaw] += count;
    if (this.verdict.examples.length < EXAMPLES_MAX) this.verdict.examples.push(`${flaw}: ${text}`);
  }

  /** Returns the write with this id, provided that it was issued and belongs to this key. */
  #planned<K extends PlannedWrite['kind']>(id: string, kind: K, key: string) {
    const parsed = parseWriteId(id);
    if (parsed !== undefined && this.#ledger.outcome(parsed.writer, parsed.sequence) !== undefined) {
      const write = planWrite(parsed.writer, parsed.sequence, this.#keys);
      if (write.kind === kind && write.key === key) return write as Extract<PlannedWrite, { kind: K }>;
    }
    this.#find('stray', 1, `${id} in ${key}`);
    return undefined;
  }

  #countCarts(): void {
    for (const [key, lines] of this.#trace.carts) {
      for (const [id, quantity] of lines) {
        const write = this.#planned(id, 'cart', key);
        if (write === undefined) continue;
        const times = quantity / write.quantity;
        if (Number.isInteger(times)) this.#seen.set(id, times);
        else this.#find('stray', 1, `${id} in ${key} has quantity ${quantity} instead of ${write.quantity}`);
      }
    }
  }

  #countFeeds(): void {
    for (const [key, ids] of this.#trace.feeds) {
      for (const id of ids) if (this.#planned(id, 'feed', key)) this.#count(id);
    }
  }

  #countOrders(): void {
    for (const [key, { stock, orders }] of this.#trace.shops) {
      for (const id of orders) if (this.#planned(id, 'order', key)) this.#count(id);
      const sold = STOCK_AT_START - stock;
      if (sold !== orders.length) {
        this.#find(
          'torn',
          Math.abs(sold - orders.length),
          `${key} has ${orders.length} orders, but stock fell by ${sold}`,
        );
      }
    }
  }

  #count(id: string): void {
    this.#seen.set(id, (this.#seen.get(id) ?? 0) + 1);
  }

  #compareIds(): void {
    for (const { writer, sequence, outcome } of this.#ledger.writes()) {
      const write = planWrite(writer, sequence, this.#keys);
      if (write.kind === 'score') continue;
      const times = this.#seen.get(write.id) ?? 0;
      const { min, max } = ALLOWED[outcome];
      if (times < min) this.#find('lost', 1, `${write.id} is missing from ${write.key}`);
      else if (times > 1) this.#find('duplicated', 1, `${write.id} appears ${times} times in ${write.key}`);
      else if (times > max) this.#find('stray', 1, `${write.id} was rejected but appears in ${write.key}`);
    }
  }

  #compareScores(): void {
    const bounds = this.#scoreBounds();
    for (const [key, members] of this.#trace.boards) {
      for (const [member, score] of members) {
        const name = `${key} ${member}`;
        const { min, max } = bounds.getOrInsert(name, { min: 0, max: 0 });
        bounds.delete(name);
        if (score < min)
          this.#find('lost', Math.ceil((min - score) / POINTS), `${name} has score ${score} < ${min}`);
        if (score > max)
          this.#find('duplicated', Math.ceil((score - max) / POINTS), `${name} has score ${score} > ${max}`);
      }
    }
    for (const [name, { min }] of bounds) if (min > 0) this.#find('lost', min / POINTS, `${name} is missing`);
  }

  #scoreBounds(): Map<string, { min: number; max: number }> {
    const bounds = new Map<string, { min: number; max: number }>();
    for (const { writer, sequence, outcome } of this.#ledger.writes()) {
      const write = planWrite(writer, sequence, this.#keys);
      if (write.kind !== 'score') continue;
      const name = `${write.key} ${write.member}`;
      const sum = bounds.getOrInsert(name, { min: 0, max: 0 });
      sum.min += ALLOWED[outcome].min * POINTS;
      sum.max += ALLOWED[outcome].max * POINTS;
    }
    return bounds;
  }
}

/** Compares the data of a peer with the acknowledged writes. */
export function examine(ledger: LedgerView, trace: Trace, keys = WORKLOAD_KEYS): Verdict {
  return new Examination(ledger, trace, keys).run();
}

/** The result of checking one peer. */
export interface PeerFindings {
  name: string;
  digest: string;
  verdict: Verdict;
}

/** Combines the peers' results, taking the highest count for each kind of error. */
export function judge(
  peers: readonly PeerFindings[],
  acknowledged: number,
): Verdict & { ok: boolean; digestsEqual: boolean } {
  const worst = (flaw: Flaw) => Math.max(0, ...peers.map(({ verdict }) => verdict[flaw]));
  const flaws = {
    lost: worst('lost'),
    duplicated: worst('duplicated'),
    stray: worst('stray'),
    torn: worst('torn'),
  };
  const digestsEqual = new Set(peers.map(({ digest }) => digest)).size === 1;
  const examples = peers.flatMap(({ name, verdict }) => verdict.examples.map((text) => `${name}: ${text}`));
  if (!digestsEqual) examples.push('the digests differ');
  if (acknowledged === 0) examples.push('no write was acknowledged');
  return { ok: examples.length === 0, digestsEqual, examples, ...flaws };
}
