/** A worker for the `backup` question. Each measurement gets a fresh process, as in disaster recovery. */
import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { open, type Store } from 'holdfast';
import { OBJECT_BYTES } from '../../../dist/cluster/archive/layout.js';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import type { StorageOptions } from '../../../dist/options/backup.js';
import { serve } from '../../../test/support/script.js';
import { fill } from '../../applications/data.js';

const VALUE_BYTES = 1_000;
const PATIENCE_MS = 600_000;
/** Where the RDB file is stored, alongside the archive's objects. */
const FILE_FOLDER = 'file/';
/** Matches the number of objects that a restore prefetches. */
const DOWNLOADS_AT_ONCE = 4;

async function checkKeys(store: Store, keys: number): Promise<void> {
  const found = await store.dbsize();
  if (found !== keys) throw new Error(`wrong result: ${found} keys instead of ${keys}`);
}

const functions = {
  /**
   * Writes the keys with `backup` enabled, then uploads an RDB copy in parts. Returns the RDB file's size.
   */
  async fill(location: StorageOptions, keys: number, file: string): Promise<number> {
    const store = await open({
      backup: location,
      closeTimeoutMs: PATIENCE_MS,
      on: { emptyArchive() {}, waiting() {} },
    });
    // Use random values so that snapshots can't be compressed.
    await fill(
      keys,
      (at) => [`item:${at}`, randomBytes(VALUE_BYTES / 2).toString('hex')],
      (entries) => Promise.all(entries.map((entry) => store.set(...entry))),
    );
    await store.save(file);
    await store.close();
    const storage = await openStorage(location);
    let bytes = 0;
    for await (const part of createReadStream(file, { highWaterMark: OBJECT_BYTES })) {
      await storage.put(`${FILE_FOLDER}${bytes}`, part);
      bytes += part.length;
    }
    return bytes;
  },
  /** With `readOnly`, each sample finds the same archive. */
  async restore(location: StorageOptions, keys: number): Promise<{ ms: number; bytes: number }> {
    let bytes = 0;
    const restore = ({ doneBytes }: { readonly doneBytes: number }) => {
      bytes = doneBytes;
    };
    const startMs = performance.now();
    const store = await open({ backup: { ...location, readOnly: true }, on: { restore, waiting() {} } });
    const ms = performance.now() - startMs;
    await checkKeys(store, keys);
    return { ms, bytes };
  },
  /** Downloads the RDB file to `file`, and returns the elapsed milliseconds. */
  async download(location: StorageOptions, file: string): Promise<number> {
    const startMs = performance.now();
    const storage = await openStorage(location);
    const parts = await storage.list(FILE_FOLDER);
    const handle = await openFile(file, 'w');
    const work = async () => {
      for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
        const bytes = (await storage.get(part.name, OBJECT_BYTES)) ?? Buffer.alloc(0);
        await handle.write(bytes, 0, bytes.length, Number(part.name.slice(FILE_FOLDER.length)));
      }
    };
    await Promise.all(Array.from({ length: DOWNLOADS_AT_ONCE }, work)).finally(() => handle.close());
    return performance.now() - startMs;
  },
  /** Returns how long `open()` and `store.load` take, in milliseconds. */
  async load(file: string, keys: number): Promise<number> {
    const startMs = performance.now();
    const store = await open();
    await store.load(file);
    const ms = performance.now() - startMs;
    await checkKeys(store, keys);
    return ms;
  },
};

/** What the question can call. */
export type WorkerFunctions = typeof functions;

serve(functions);
