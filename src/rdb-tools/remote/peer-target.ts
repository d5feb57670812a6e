/** Restores keys to a running store through one of its peers, or through another one if that fails. */
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import {
  type RestoreKey,
  RestoreOutcome,
  type RestoreReply,
  restoreKeyBytesMax,
} from '../../net/codec/restore-codec.js';
import { connectDataClient, type DataClient } from '../../net/data-client.js';
import { connectClient } from '../../net/status-client.js';
import type { PeerCredentials } from '../../net/tls.js';
import type { Target, Verdict } from './target.js';

/** How to connect to peers. */
export interface PeerAccess extends PeerCredentials {
  /** Maximum time for the handshake. */
  readonly timeoutMs: number;
  /** Aborts the handshake. */
  readonly signal: AbortSignal | undefined;
}

/** Errors that retries and other peers would return, too. */
const FINAL: ReadonlySet<string> = new Set(['FOREIGN', 'TLS', 'PROTOCOL', 'LOST_STATE']);

/** Errors of a peer that is closing, or that cannot reach the others. */
const CUT_OFF: ReadonlySet<string> = new Set(['NO_QUORUM', 'CLOSED', 'FAULTED']);

/** A store as the target of a restore. All keys go through a single peer. */
export class PeerTarget implements Target {
  readonly version = undefined;
  readonly hasModules = false;
  readonly databases = limits.databases;
  readonly keyBytesMax = restoreKeyBytesMax;
  readonly #access: PeerAccess;
  /** The next address to try comes first. */
  #addresses: string[];
  #learned = false;
  #attempt: Promise<DataClient> | undefined;
  #client: DataClient | undefined;
  readonly #left = new Set<DataClient>();
  #closed = false;

  constructor(addresses: readonly string[], access: PeerAccess) {
    this.#addresses = [...addresses];
    this.#access = access;
  }

  /** Nothing to prepare: any peer accepts the keys. */
  async open(): Promise<void> {}

  async restore(keys: readonly RestoreKey[], replace: boolean): Promise<readonly Verdict[]> {
    try {
      const client = await this.#connected();
      const verdicts = verdictsOf(await client.restore(keys, replace));
      if (verdicts.some(({ code = '' }) => CUT_OFF.has(code))) this.#leave(client);
      return verdicts;
    } catch (error) {
      if (!(error instanceof HoldfastError) || FINAL.has(error.code)) throw error;
      const { code, message, mayTakeEffect } = error;
      const outcome = mayTakeEffect ? RestoreOutcome.unknown : RestoreOutcome.notRestored;
      return keys.map(() => ({ outcome, code, message }));
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    const client = await this.#attempt?.catch(() => undefined);
    await Promise.all([client, ...this.#left].map((each) => each?.close()));
  }

  /** Returns the current connection, or a new one. Concurrent callers share it. */
  async #connected(): Promise<DataClient> {
    for (;;) {
      if (this.#closed) throw new HoldfastError('CLOSED', 'the restore has ended');
      this.#attempt ??= this.#dial();
      const attempt = this.#attempt;
      const client = await attempt.catch((error) => {
        if (this.#attempt === attempt) this.#attempt = undefined;
        throw error;
      });
      if (!client.closed) {
        this.#client = client;
        return client;
      }
      if (this.#attempt === attempt) this.#attempt = undefined;
    }
  }

  /** Uses another peer for the next keys. Pending requests can still receive a reply. */
  #leave(client: DataClient): void {
    if (this.#client !== client || this.#addresses.length < 2) return;
    const [address = '', ...others] = this.#addresses;
    this.#addresses = [...others, address];
    this.#left.add(client);
    this.#attempt = undefined;
    this.#client = undefined;
  }

  async #dial(): Promise<DataClient> {
    const [address = ''] = this.#addresses;
    const { timeoutMs, signal } = this.#access;
    try {
      const client = await connectDataClient(address, this.#access, timeoutMs, signal);
      await this.#learnOthers(address);
      return client;
    } catch (error) {
      this.#addresses = [...this.#addresses.slice(1), address];
      throw error;
    }
  }

  /** Requests the addresses of the other peers, for the case that this one fails. */
  async #learnOthers(address: string): Promise<void> {
    if (this.#learned) return;
    this.#learned = true;
    const { timeoutMs, signal } = this.#access;
    try {
      const asked = await connectClient(address, this.#access, timeoutMs, signal);
      const named = addressesOf(await asked.status().finally(() => asked.close()));
      this.#addresses = [...new Set([...this.#addresses, ...named])];
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      // Not required while the connected peer works.
    }
  }
}

function addressesOf(status: unknown): string[] {
  const { peers } = (status ?? {}) as { peers?: unknown };
  if (!Array.isArray(peers)) return [];
  return peers.flatMap((peer: { address?: unknown } | null) =>
    typeof peer?.address === 'string' && peer.address !== '' ? [peer.address] : [],
  );
}

function verdictsOf({ outcomes, refusals }: RestoreReply): Verdict[] {
  const verdicts: Verdict[] = outcomes.map((outcome) => ({ outcome }));
  for (const { at, code, message } of refusals) {
    const verdict = verdicts[at];
    if (verdict !== undefined) verdicts[at] = { ...verdict, code, message };
  }
  return verdicts;
}
