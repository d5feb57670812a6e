/** Reads keys under partial replication. It sends commands, because only some keys are in local memory. */
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { Connection } from '../connection.ts';
import type { KeyRules } from '../keys/key-rules.ts';
import { type NameFilter, PAGE_BYTES_MAX, RemoteSource } from '../keys/remote-source.ts';
import type { Key, KeySource, Rows, RowWindow, Selection, Visit } from '../keys/source.ts';
import { type Database, type KeyType, PAGE_ROWS } from '../protocol.ts';

/**
 * The connection has all permissions, and `rules` restricts the user. So the user sees the same keys as in a cluster with
 * full copies, and the ACL log gets no entry for each foreign key.
 */
export class PartialModeSource extends RemoteSource {
  protected override readonly sizeAdvice = 'read single elements with a Redis client';
  readonly #rules: KeyRules;

  constructor(connection: Connection, rules: KeyRules) {
    super(connection);
    this.#rules = rules;
    this.mayCountKeys = rules.readsAllKeys;
  }

  /** The connection has all permissions, so the rules of the user decide which databases and counts are shown. */
  override async databases(): Promise<Database[]> {
    const sizes: number[] = [];
    for (let db = 0; db < limits.databases; db++) {
      await this.connection.select(db);
      sizes.push(Number(await this.connection.call('DBSIZE')));
    }
    return this.#rules.databasesOf(sizes);
  }

  override async *scan(selection: Selection, visit: Visit): AsyncIterable<number> {
    this.#rules.requireScan(selection.db);
    yield* super.scan(selection, visit);
  }

  protected override async readableFilter(): Promise<NameFilter> {
    const { readsAllKeys, listing } = this.#rules;
    const isListed = (name: Buffer) => listing.some((grant) => grant.readsKey(name));
    return async (names) => (readsAllKeys ? names : names.filter(isListed));
  }

  override async details(key: Key): ReturnType<KeySource['details']> {
    this.#rules.requireKey(key);
    const details = await super.details(key);
    this.#rules.requireContent(key, details.type as KeyType);
    return details;
  }

  /** The limit of a reply applies only after a peer has built it. That would stall its shard, so the size is estimated first. */
  override async rows(key: Key, type: KeyType, window: RowWindow): Promise<Rows> {
    const { bytes, length } = await this.details(key);
    this.#rules.requireContent(key, type);
    if (type !== 'string' && bytes * Math.min(1, PAGE_ROWS / length) > PAGE_BYTES_MAX)
      throw new HoldfastError(
        'TOO_LARGE',
        `a page of this key would have more than ${PAGE_BYTES_MAX / 2 ** 20} MiB; ${this.sizeAdvice}`,
      );
    return super.rows(key, type, window);
  }
}
