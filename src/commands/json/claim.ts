/**
 * The right to compute the value of a key. A claim is a string in that key itself, as the leases of memcached are
 * (Nishtala et al., "Scaling Memcache at Facebook", section 3.2.1). The computed value replaces only its own claim.
 *
 * A separate lock would not do. Suppose that a computation has read a row of a database, and another process then
 * changes the row and deletes the key. With a lock, the old row would be stored after the deletion, and stay until it
 * expires. Here the deletion removes the claim. With a single key, shards and slots also need no special care.
 */

import { randomUUID } from 'node:crypto';
import { logBug } from '../../base/bugs.ts';
import type { Bytes } from '../../native/addon.ts';
import { CLAIM_PREFIX, claimIdOf } from '../claim-text.ts';
import type { ExpiryOptions } from '../families/strings.ts';
import type { Commands } from '../families/table.ts';
import type { Async, Bulk } from '../variants.ts';

/** The owner renews the expiry of its claim at this interval. */
export const RENEW_MS = 1_000;
/** Another process takes over a claim that was not renewed for this time. */
const ABANDONED_MS = 5_000;
/**
 * The expiry of a claim only removes those that no caller takes over. It is long, because a computation can block the
 * event loop, or a test can advance its clock. An expired claim looks like a deleted one, so the result would be dropped.
 */
const EXPIRY = { px: 600_000 };

/** The method that is like `get`, but also returns a claim. A symbol, so that it is not part of the public API. */
export const GET_WITH_CLAIM = Symbol('getWithClaim');

/** The commands with which claims are read and written. */
export interface ClaimCommands extends Commands<Async<Bulk>> {
  [GET_WITH_CLAIM](key: Bytes): Promise<Bulk | null>;
}

/** Returns the string of `key`, which can be a claim. */
export async function readText(commands: ClaimCommands, key: Bytes): Promise<string | null> {
  return (await commands[GET_WITH_CLAIM](key))?.toString() ?? null;
}

/** A claim that this process has or tries to get. */
export class Claim {
  /** Stays the same when another process takes over, and so changes only if the key is written or deleted. */
  readonly id: string;
  readonly #commands: ClaimCommands;
  readonly #key: Bytes;
  readonly #text: string;
  #mayBeStored = false;

  /** `id` is that of the claim to take over. Without it, the claim is new. */
  constructor(commands: ClaimCommands, key: Bytes, id: string = randomUUID()) {
    this.id = id;
    this.#commands = commands;
    this.#key = key;
    this.#text = `${CLAIM_PREFIX}:${id}:${randomUUID()}`;
  }

  /** Stores the claim if the key still contains `seen`. Returns whether it did. */
  take(seen: string | null): Promise<boolean> {
    this.#mayBeStored = true;
    // Bytes that are no UTF-8 were read as this character. No comparison would succeed, and the caller would try forever.
    if (seen?.includes('\ufffd')) return this.#commands.set(this.#key, this.#text, EXPIRY);
    // `compareAndSet` with `null` would also replace the claim of another process.
    if (seen === null) return this.#commands.set(this.#key, this.#text, { ...EXPIRY, nx: true });
    return this.#commands.compareAndSet(this.#key, seen, this.#text, EXPIRY);
  }

  /** Returns the text in the key if it is a claim with this id, of any owner. */
  async current(): Promise<string | undefined> {
    const text = await readText(this.#commands, this.#key);
    return text !== null && claimIdOf(text) === this.id ? text : undefined;
  }

  /**
   * Returns whether the owner has stopped renewing. The age comes from the expiry, so the clocks of the callers need
   * not agree. If `EXPIRE` or `PERSIST` has changed the expiry, the age is unknown, and waiting could last forever.
   */
  async isAbandoned(): Promise<boolean> {
    const ageMs = EXPIRY.px - (await this.#commands.pttl(this.#key));
    return Math.abs(ageMs) >= ABANDONED_MS;
  }

  /** Shows that the owner still computes. Never rejects: after failures, another process merely computes, too. */
  async renew(): Promise<void> {
    await this.#commands.compareAndSet(this.#key, this.#text, this.#text, EXPIRY).catch(logBug);
  }

  /**
   * Replaces the claim by `value`, also if another process has taken it over. Otherwise processes that block their event
   * loops could take the claim from each other forever, and none of them would store a value.
   */
  async fulfil(value: string, expiry: ExpiryOptions): Promise<void> {
    let text: string | undefined = this.#text;
    while (text !== undefined && !(await this.#commands.compareAndSet(this.#key, text, value, expiry)))
      text = await this.current();
  }

  /** Removes the claim, so that a waiting process computes at once. Never rejects, because that process can take over. */
  async release(): Promise<void> {
    if (!this.#mayBeStored) return;
    this.#mayBeStored = false;
    await this.#commands.compareAndDelete(this.#key, this.#text).catch(logBug);
  }
}
