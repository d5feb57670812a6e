/** The client for SQLite: a table of keys and values in this process. */
import { DatabaseSync } from 'node:sqlite';
import type { Client, Entry, SqliteConnection } from './client.ts';

/** Opens the database, and creates its table. */
export function openDatabase({ path, synchronous }: SqliteConnection): Client {
  const database = new DatabaseSync(path);
  database.exec(`
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = ${synchronous};
    CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID`);
  const upsert = 'INSERT INTO entries VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value =';
  const write = database.prepare(`${upsert} excluded.value`);
  const add = database.prepare(`${upsert} value + excluded.value`);
  const read = database.prepare('SELECT value FROM entries WHERE key = ?');
  const scan = database.prepare('SELECT value FROM entries WHERE key >= ? ORDER BY key LIMIT ?');
  const remove = database.prepare('DELETE FROM entries WHERE key = ?');
  const get = async (key: string) => (read.all(key)[0]?.value ?? null) as string | null;
  const setMany = async (entries: readonly Entry[]) => {
    database.exec('BEGIN');
    for (const entry of entries) write.run(...entry);
    database.exec('COMMIT');
  };
  return {
    get,
    async set(key, value, ttlSeconds) {
      if (ttlSeconds !== undefined) throw new TypeError('keys in SQLite cannot expire');
      write.run(key, value);
    },
    delete: async (key) => remove.run(key),
    setMany,
    insertOrdered: setMany,
    scan: async (from, count) => scan.all(from, count).map(({ value }) => value as string),
    count: async (key) => add.run(key, '1'),
    countOf: async (key) => Number(await get(key)),
    isSettled: async () => true,
    close: async () => database.close(),
  };
}
