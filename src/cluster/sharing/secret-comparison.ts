/**
 * Lets two running processes find out whether their secrets are equal, through files that allow no offline guess (rule
 * I7). Each publishes an ephemeral Diffie-Hellman key, and then an HMAC of its secrets under the key that the two
 * share. The private keys never leave memory, so a copy of the directory is useless for a dictionary attack.
 */
import { createECDH, createHmac } from 'node:crypto';
import type { StoreOptions, StoreSecrets } from '../../options/store-options.ts';

/** What a process publishes so that other processes can compare secrets with it. */
export interface SecretProofs {
  readonly publicKey: string;
  /** HMACs keyed by the other process's public key, then by option name. */
  readonly macs: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

interface Party {
  readonly options: StoreOptions;
  readonly proofs?: SecretProofs | undefined;
}

/** Computes the HMACs with which other processes check that their secrets equal ours, without revealing the secrets. */
export class SecretProver {
  readonly #secrets: StoreSecrets;
  readonly #keys = createECDH('prime256v1');
  #proofs: SecretProofs = { publicKey: this.#keys.generateKeys('base64'), macs: {} };

  constructor(secrets: StoreSecrets) {
    this.#secrets = secrets;
  }

  /**
   * Returns our public key and, for each of `others`, HMACs with which it can check that our secrets equal its own.
   * Throws an error with a code if one of their keys is malformed.
   */
  proofsFor(others: readonly Party[]): SecretProofs {
    const { publicKey, macs } = this.#proofs;
    const keys = others.map(({ proofs }) => proofs?.publicKey).filter((key) => typeof key === 'string');
    const entries = keys.map((key) => [key, macs[key] ?? this.#macsFor(key)]);
    this.#proofs = { publicKey, macs: Object.fromEntries(entries) };
    return this.#proofs;
  }

  #macsFor(publicKey: string): Record<string, string> {
    const shared = this.#keys.computeSecret(publicKey, 'base64');
    const macOf = (text: string) => createHmac('sha256', shared).update(text).digest('base64').slice(0, 16);
    return Object.fromEntries(Object.entries(this.#secrets).map(([name, text]) => [name, macOf(text)]));
  }
}

/**
 * Returns both processes' option digests for comparison. They also cover secret values once each process has published
 * HMACs of its secrets for the other.
 */
export function comparable(one: Party, other: Party): [StoreOptions, StoreOptions] {
  const oneMacs = macsBetween(one, other);
  const otherMacs = macsBetween(other, one);
  if (oneMacs === undefined || otherMacs === undefined) return [one.options, other.options];
  return [withMacs(one.options, oneMacs), withMacs(other.options, otherMacs)];
}

function macsBetween(from: Party, to: Party): Readonly<Record<string, string>> | undefined {
  return to.proofs && from.proofs?.macs?.[to.proofs.publicKey];
}

function withMacs(options: StoreOptions, macs: Readonly<Record<string, string>>): StoreOptions {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [
      name,
      { ...value, digest: value.digest + (macs[name] ?? '') },
    ]),
  );
}
