import type { Store } from 'holdfast';
import type { Trace } from './check.ts';
import { codeOf } from './failure.ts';
import { idIn, STOCK_AT_START, type WorkloadKeys } from './plan.ts';

/** Deletes the keys of a workload. */
export async function deleteKeys(store: Store, { carts, boards, feeds, shops }: WorkloadKeys): Promise<void> {
  const keys = [...carts, ...boards, ...feeds, ...shops.flatMap((shop) => [shop.stockKey, shop.ordersKey])];
  await Promise.all(keys.map((key) => store.del(key)));
}

/** Sets the keys of a workload to their initial values. */
export async function prepareKeys(store: Store, keys: WorkloadKeys): Promise<void> {
  await deleteKeys(store, keys);
  await Promise.all(keys.shops.map((shop) => store.set(shop.stockKey, String(STOCK_AT_START))));
}

/** Awaits each key's value, skipping keys that a console user has overwritten with another type. */
async function mapOf<V>(reads: readonly (readonly [string, Promise<V>])[]): Promise<Map<string, V>> {
  const entries = reads.map(async ([key, read]) => {
    try {
      return [[key, await read] as const];
    } catch (error) {
      if (codeOf(error) === 'WRONGTYPE') return [];
      throw error;
    }
  });
  return new Map((await Promise.all(entries)).flat());
}

/**
 * Reads the data of a workload from this peer's memory. The reads are linearizable, so the result must contain each write
 * that any peer has acknowledged before the call.
 */
export async function readTrace(store: Store, keys: WorkloadKeys): Promise<Trace> {
  const lines = async (key: string) =>
    new Map(
      Object.entries(await store.hgetall(key)).map(([field, quantity]) => [idIn(field), Number(quantity)]),
    );
  const scores = async (key: string) =>
    new Map(
      (await store.zrange(key, 0, -1, { withScores: true })).map(({ member, score }) => [member, score]),
    );
  const shop = async (stockKey: string, ordersKey: string) => {
    const [stock, orders] = await store.multi().get(stockKey).lrange(ordersKey, 0, -1).exec();
    return { stock: Number(stock) || 0, orders };
  };
  const [carts, boards, feeds, shops] = await Promise.all([
    mapOf(keys.carts.map((key) => [key, lines(key)])),
    mapOf(keys.boards.map((key) => [key, scores(key)])),
    mapOf(keys.feeds.map((key) => [key, store.lrange(key, 0, -1)])),
    mapOf(keys.shops.map(({ stockKey, ordersKey }) => [ordersKey, shop(stockKey, ordersKey)])),
  ]);
  return { carts, boards, feeds, shops };
}
