/**
 * The writes of the demo's workload. Each one is a function of its writer and its sequence number. The
 * checker can therefore compute the pending writes of a killed peer.
 */

export type WriteKind = 'cart' | 'score' | 'feed' | 'order';

/** A write with effects that can be counted later. */
export type PlannedWrite =
  /** `HINCRBY` on a field unique to this write, so the value is `quantity` times the number of executions. */
  | { kind: 'cart'; id: string; key: string; quantity: number }
  /** `ZINCRBY` by {@link POINTS}. */
  | { kind: 'score'; id: string; key: string; member: string }
  /** `LPUSH` of the id. The live demo also publishes it on `channel`. */
  | { kind: 'feed'; id: string; key: string; channel: string }
  /** `DECR` of the stock and `RPUSH` of the id in a transaction. */
  | { kind: 'order'; id: string; key: string; stockKey: string };

/** Points of a score increment. */
export const POINTS = 10;
/** Initial stock of a shop. */
export const STOCK_AT_START = 1_000_000;

// Separates the workload from the keys of the restored file.
const PREFIX = 'holdfast-demo:';
const CARTS = 64;
const BOARDS = 4;
const PLAYERS = 25;
const FEEDS = 16;
const SHOPS = 8;
const KINDS: readonly WriteKind[] = ['cart', 'feed', 'score', 'cart', 'order', 'feed', 'score', 'cart'];
const QUANTITY_MAX = 5;

/** The channel of each feed. */
export const CHANNELS = Array.from({ length: FEEDS }, (_, n) => `${PREFIX}feed:${n}`);

/** All keys of a workload. */
export interface WorkloadKeys {
  readonly carts: readonly string[];
  readonly boards: readonly string[];
  readonly feeds: readonly string[];
  readonly shops: readonly { readonly stockKey: string; readonly ordersKey: string }[];
}

/** Returns the keys for a live demo round or, without `round`, for the scripted demo. */
export function workloadKeys(round?: number): WorkloadKeys {
  const prefix = round === undefined ? PREFIX : `${PREFIX}round-${round}:`;
  const keysOf = (name: string, count: number) =>
    Array.from({ length: count }, (_, n) => `${prefix}${name}:${n}`);
  return {
    carts: keysOf('cart', CARTS),
    boards: keysOf('board', BOARDS),
    feeds: keysOf('feed', FEEDS),
    // The hash tag assigns both keys of a transaction to the same slot.
    shops: Array.from({ length: SHOPS }, (_, n) => ({
      stockKey: `${prefix}{shop:${n}}:stock`,
      ordersKey: `${prefix}{shop:${n}}:orders`,
    })),
  };
}

/** The keys for the scripted (non-interactive) demo. */
export const WORKLOAD_KEYS = workloadKeys();

/** Returns the id of a write. */
export function writeId(writer: string, sequence: number): string {
  return `${writer}-${sequence}`;
}

/** Tags a field or message in the live demo with its write id, the only part that the checker reads. */
export function withId(text: string, id: string): string {
  return `${text} #${id}`;
}

/** Returns the id in a result of {@link withId}. A plain id is returned unchanged. */
export function idIn(text: string): string {
  return text.slice(text.lastIndexOf('#') + 1);
}

/** Parses an id. Returns `undefined` if it is invalid. */
export function parseWriteId(id: string): { writer: string; sequence: number } | undefined {
  const match = /^([a-z]+\d+)-(\d{1,15})$/.exec(id);
  if (match === null) return undefined;
  return { writer: match[1] as string, sequence: Number(match[2]) };
}

function spread(writer: string, sequence: number): number {
  let hash = Math.imul(sequence + 1, 0x9e37_79b1);
  for (const char of writer) hash = Math.imul(hash ^ char.charCodeAt(0), 0x85eb_ca6b);
  return (hash ^ (hash >>> 15)) >>> 0;
}

function pick<T>(from: readonly T[], number: number): T {
  return from[number % from.length] as T;
}

/** Returns the write with this sequence number. */
export function planWrite(writer: string, sequence: number, keys = WORKLOAD_KEYS): PlannedWrite {
  const id = writeId(writer, sequence);
  const number = spread(writer, sequence);
  switch (pick(KINDS, sequence)) {
    case 'cart':
      return {
        kind: 'cart',
        id,
        key: pick(keys.carts, number),
        quantity: 1 + (number % QUANTITY_MAX),
      };
    case 'score': {
      const member = `player:${Math.floor(number / BOARDS) % PLAYERS}`;
      return { kind: 'score', id, key: pick(keys.boards, number), member };
    }
    case 'feed':
      return { kind: 'feed', id, key: pick(keys.feeds, number), channel: pick(CHANNELS, number) };
    case 'order': {
      const shop = pick(keys.shops, number);
      return { kind: 'order', id, key: shop.ordersKey, stockKey: shop.stockKey };
    }
  }
}
