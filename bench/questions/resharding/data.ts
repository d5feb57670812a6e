/** The keys of one application process. It alone writes them, so it knows the exact value of each. */
import { createHash } from 'node:crypto';
import type { Place } from '../../applications/application.ts';
import { atFullSpeed } from '../../applications/load.ts';
import type { SharedCommands } from '../../systems/clients/client.ts';

/** The length of each value. */
export const VALUE_BYTES = 1_000;
/** The keys of a group share a hash tag, so that one `MSET` or `MGET` can use all of them. */
export const GROUP_KEYS = 100;
const GROUPS_IN_FLIGHT = 8;
/** Values are cut from this text. Repeated letters would shrink to almost nothing in a compressed snapshot. */
const NOISE = createHash('shake256', { outputLength: 750_000 }).update('noise').digest('base64');

/** Returns the hash tag for one of process `owner`'s key groups. */
export const tagOf = (owner: number, group: number): string => `{${owner}.${group}}`;

/** Keys by number, with the version of each one's last write. */
export class OwnKeys {
  readonly groups: number;
  readonly #owner: number;
  readonly #versions: Uint32Array;
  /** Keys that may already hold their next version, because a failed write can still take effect later. */
  readonly #doubtful = new Set<number>();

  constructor({ index }: Place, groups: number) {
    this.groups = groups;
    this.#owner = index;
    this.#versions = new Uint32Array(groups * GROUP_KEYS);
  }

  keyOf(at: number): string {
    return `${tagOf(this.#owner, Math.floor(at / GROUP_KEYS))}${at % GROUP_KEYS}`;
  }

  /** Writes the next version of a key with `set`. The caller must have no other call for this key pending. */
  async write(at: number, set: (key: string, value: string) => Promise<unknown>): Promise<void> {
    this.#doubtful.add(at);
    await set(this.keyOf(at), this.#valueOf(at, 1));
    this.#versions[at] = (this.#versions[at] ?? 0) + 1;
    this.#doubtful.delete(at);
  }

  /** Throws unless `value` is from the last acknowledged write of the key, or from a later one that has failed. */
  check(at: number, value: string | null | undefined): void {
    if (value === this.#valueOf(at) || (this.#doubtful.has(at) && value === this.#valueOf(at, 1))) return;
    const [found, expected] = [value, this.#valueOf(at)].map((text) => text?.slice(0, 30));
    throw new Error(`wrong result: ${this.keyOf(at)} has the value ${found} instead of ${expected}`);
  }

  /** Writes the first version of all keys. */
  fill(commands: SharedCommands): Promise<void> {
    return this.#eachGroup((all) =>
      commands.mset(Object.fromEntries(all.map((at) => [this.keyOf(at), this.#valueOf(at)]))),
    );
  }

  /** Reads all keys, and throws for a wrong value. */
  verify(commands: SharedCommands): Promise<void> {
    return this.#eachGroup(async (all) => {
      const values = await commands.mget(all.map((at) => this.keyOf(at)));
      for (const [position, at] of all.entries()) this.check(at, values[position]);
    });
  }

  #valueOf(at: number, ahead = 0): string {
    const version = (this.#versions[at] ?? 0) + ahead;
    const head = `${this.keyOf(at)}=${version};`;
    const from = ((at + version) * (VALUE_BYTES + 1)) % (NOISE.length - VALUE_BYTES);
    return head + NOISE.slice(from, from + VALUE_BYTES - head.length);
  }

  async #eachGroup(call: (all: number[]) => Promise<unknown>): Promise<void> {
    let next = 0;
    await atFullSpeed({ inFlight: GROUPS_IN_FLIGHT, requests: this.groups }, async () => {
      const first = next++ * GROUP_KEYS;
      await call(Array.from({ length: GROUP_KEYS }, (_, at) => first + at));
    });
  }
}
