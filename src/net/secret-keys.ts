/**
 * The keys that are derived from the `secret` option, and all values that are computed from those keys. No connection uses
 * a secret itself, so each offline guess costs one run of scrypt. Peers of different releases must compute the same
 * values: changing a parameter or a label here breaks rolling upgrades.
 */
import { createHash, createHmac, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';

/** One key for each secret. A process dials with the first, and accepts all. Other threads can receive this plain data. */
export type SecretKeys = readonly [Uint8Array, ...Uint8Array[]];

const KEY_BYTES = 32;
/** RFC 7914, with 8 MiB of memory. A higher cost would add more than 100 ms to a start on a slow machine. */
const COST = { N: 8_192, r: 8, p: 1 } as const;
/**
 * The salt is fixed, because the secret is all that two processes share before they connect. A new peer and the CLI know
 * no cluster id, and `peers` differs between processes. A salt from the other side would let a stranger choose it, and
 * make us run scrypt for each connection.
 */
const SALT = 'holdfast peer secret';
const NONCE_BYTES = 16;

/** Saves the work if a process opens several stores with the same secrets. */
let lastDerived: { readonly secrets: readonly string[]; readonly keys: SecretKeys } | undefined;

/**
 * Derives the keys of one or more secrets, in parallel on the thread pool.
 *
 * @throws HoldfastError `NOT_SUPPORTED` if the runtime cannot run scrypt, as in FIPS mode.
 */
export async function deriveKeys(secrets: readonly string[]): Promise<SecretKeys> {
  if (lastDerived !== undefined && isDeepStrictEqual(lastDerived.secrets, secrets)) return lastDerived.keys;
  const [first, ...others] = await Promise.all(secrets.map(deriveKey));
  if (first === undefined) throw new TypeError('secret must not be empty');
  lastDerived = { secrets, keys: [first, ...others] };
  return lastDerived.keys;
}

function deriveKey(secret: string): Promise<Uint8Array> {
  return new Promise<Uint8Array>((resolve, reject) => {
    scrypt(secret, SALT, KEY_BYTES, COST, (error, key) => (error ? reject(error) : resolve(key)));
  }).catch((cause) => {
    // Catch-all: only the runtime's `scrypt` runs here.
    const problem = `secret needs scrypt, which has failed in this runtime: ${messageOf(cause)}`;
    const remedy = 'in FIPS mode, set tls (--tls-cert) instead of secret';
    throw new HoldfastError('NOT_SUPPORTED', `${problem}; ${remedy}`, { cause });
  });
}

/** Returns the key for the named pipe of a directory, if it has a secret. That secret is random, so it needs no slow hash. */
export function pipeKeysOf(secret: string | undefined): SecretKeys | undefined {
  return secret === undefined ? undefined : [createHash('sha256').update(secret).digest()];
}

/** Returns HMAC-SHA256(key, purpose, data). A value for one purpose reveals nothing about the values for the others. */
export function macOf(
  key: Uint8Array,
  purpose: 'psk' | 'identity' | 'dialer' | 'acceptor' | 'options',
  data: Uint8Array = Buffer.alloc(0),
): Buffer {
  return createHmac('sha256', key).update(purpose).update(data).digest();
}

/** Compares in constant time. */
export function isSameMac(received: Uint8Array, expected: Uint8Array): boolean {
  return received.length === expected.length && timingSafeEqual(received, expected);
}

/**
 * Returns the pre-shared key (PSK) of a dialer, and the PSK identity by which the acceptor selects the same key. The identity
 * travels in clear. It is a nonce and its MAC, because a fixed value could be looked up in a precomputed table, and would
 * show who shares a secret.
 */
export function offerPsk([key]: SecretKeys): { psk: Buffer; identity: string } {
  const nonce = randomBytes(NONCE_BYTES);
  const identity = Buffer.concat([nonce, macOf(key, 'identity', nonce)]).toString('hex');
  return { psk: macOf(key, 'psk'), identity };
}

/**
 * Returns the PSK for an identity from {@link offerPsk}. An unknown identity gets the first key, so that the handshake fails
 * as with any wrong key (RFC 4279, section 2).
 */
export function selectPsk(keys: SecretKeys, identity: string): Buffer {
  const bytes = Buffer.from(identity, 'hex');
  const nonce = bytes.subarray(0, NONCE_BYTES);
  const mac = bytes.subarray(NONCE_BYTES);
  return macOf(keys.find((key) => isSameMac(mac, macOf(key, 'identity', nonce))) ?? keys[0], 'psk');
}
