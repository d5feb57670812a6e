/** A disk that simulates power failures. */
import { existsSync, fstatSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestDevice } from '../../src/native/addon.ts';
import { Random } from '../sim/random.ts';
import { realDevice } from '../support/devices.ts';

/** What a file loses of its unsynced changes. A number is the seed that selects the lost sectors, and the file's size. */
export type Loss = 'all' | 'middle' | 'nothing' | number;

/** Smaller than a real sector, so that most blocks span several. */
const SECTOR_BYTES = 32;

export class FragileDisk implements TestDevice {
  /** After this many further writes and syncs, all calls fail, as if the process had stopped there. */
  callsLeft = Number.POSITIVE_INFINITY;
  /** Content of each file when it was last synced, by path. */
  readonly #synced = new Map<string, Buffer>();

  readonly write: TestDevice['write'] = (...args) =>
    this.callsLeft-- > 0 ? realDevice.write(...args) : -constants.errno.EIO;

  readonly sync = (fd: number, path: string): number => {
    if (this.callsLeft-- <= 0) return -constants.errno.EIO;
    // A new segment is synced under a temporary name, so find the file by its inode.
    const { ino } = fstatSync(fd);
    const files = readdirSync(dirname(path)).map((name) => join(dirname(path), name));
    const current = files.find((file) => statSync(file).ino === ino);
    if (current !== undefined) this.#synced.set(path, readFileSync(current));
    return 0;
  };

  /** Returns a sync that covers only what is written by now. */
  beginSync(dir: string): TestDevice['sync'] {
    const paths = readdirSync(dir).map((name) => join(dir, name));
    const contents = new Map(paths.map((path) => [path, readFileSync(path)]));
    return (_, path) => {
      this.#synced.set(path, contents.get(path) as Buffer);
      return 0;
    };
  }

  /** Forgets the files that were removed, because a new segment can get the name of a lost one. */
  forgetRemoved(): void {
    for (const path of this.#synced.keys()) if (!existsSync(path)) this.#synced.delete(path);
  }

  /** Cuts the power. The files take turns in `losses`. */
  fail(dir: string, ...losses: Loss[]): void {
    for (const [i, name] of readdirSync(dir).entries()) {
      const [loss = 'all', path] = [losses[i % losses.length], join(dir, name)];
      if (loss === 'nothing') continue;
      const synced = this.#synced.get(path) ?? Buffer.alloc(0);
      // A watermark is one sector, which is written at once.
      if (loss === 'all' || name === 'watermark') writeFileSync(path, synced);
      else if (loss === 'middle') writeFileSync(path, withHole(synced, readFileSync(path)));
      else writeFileSync(path, mixSectors(synced, readFileSync(path), new Random(loss)));
    }
  }
}

/** Loses the first half of the new bytes. */
function withHole(synced: Buffer, written: Buffer): Buffer {
  const isNew = (byte: number, at: number) => byte !== (synced[at] ?? 0);
  const [first, last] = [written.findIndex(isNew), written.findLastIndex(isNew)];
  return first < 0 ? written : written.fill(0, first, Math.ceil((first + last + 1) / 2));
}

/** Each sector has its old or its new content, and the file has its old or its new size. */
function mixSectors(synced: Buffer, written: Buffer, random: Random): Buffer {
  const mixed = Buffer.alloc(random.pick([synced, written]).length);
  for (let at = 0; at < mixed.length; at += SECTOR_BYTES)
    mixed.set(random.pick([synced, written]).subarray(at, Math.min(at + SECTOR_BYTES, mixed.length)), at);
  return mixed;
}
