/** The store for one host and port of the replacement for ioredis-mock. */
import type { Duplex } from 'node:stream';
import { isMap } from 'node:util/types';
import { record } from '../../base/option-checks.ts';
import { native } from '../../native/addon.ts';
import { OPTIONS } from '../../options/table.ts';
import { runWrites, type TestData, type TestValue, type Write, writesOf } from '../server/data.ts';
import { TestRedis } from '../server/test-redis.ts';
import { CallOrder } from './call-order.ts';

/** Keys with their values, as in the option `data` of `testRedis`. A sorted set can also have the form of ioredis-mock. */
export type MockData = Readonly<
  Record<string, TestValue | ReadonlyMap<string, { readonly score: number; readonly value?: string }>>
>;

/** ioredis-mock keeps `{ score, value }` for each member of a sorted set. */
function withPlainScores(value: unknown): unknown {
  if (!isMap(value)) return value;
  return new Map(Array.from(value, ([member, item]) => [member, Object(item).score ?? item]));
}

/** A test store, and the order of the calls of its clients. */
export class MockServer {
  readonly order = new CallOrder();
  readonly #redis = new TestRedis({});

  /** Returns the client's end of a new connection, or `undefined` after the end of the test file. */
  connect(): Duplex | undefined {
    return this.#redis.connect();
  }

  /** Replaces the keys that `data` names, and keeps the others. Throws a `TypeError` for a value that Redis cannot store. */
  write(data: MockData, database: number, prefix: string): void {
    const entries = Object.entries(record(data, 'data', 'keys and their values'));
    const prefixed = entries.map(([key, value]) => [prefix + key, withPlainScores(value)] as const);
    const deletions = prefixed.map(([key]): Write => ['DEL', key]);
    const writes = [...deletions, ...writesOf(Object.fromEntries(prefixed) as TestData)];
    runWrites(
      this.#redis.keys,
      writes.map((write): Write => ['HOLDFAST.DB', database, ...write]),
    );
  }

  /** Selects the keyspace notifications of the whole store. */
  notifyAbout(letters: string): void {
    const checked = OPTIONS.notifyKeyspaceEvents.kind.check(letters, 'notifyKeyspaceEvents', 'keyspace');
    native.setKeyspaceEvents(this.#redis.keys.id, checked);
  }
}
