/**
 * The peer list: the processes that the `peers` option describes, as fixed addresses or through a DNS name or a
 * function. The platform maintains this list, which makes it the authority on which processes are alive. Bootstrapping,
 * or resuming after a majority loss, needs the vote of every process on the list. Where the list is trusted to be
 * complete, only listed processes become voters.
 */

import { isBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { Hello } from '../../net/handshake.ts';
import type { LinkPeer, LinkTarget } from '../../net/link-targets.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';

/** The result of one lookup of the peer list. */
export interface ListAnswer {
  /** Each as `host:port`, without duplicates. Several of them can lead to one process. */
  readonly addresses: readonly string[];
  /** When the lookup started, on the lease clock. The addresses were at most `listLagMs` out of date then. */
  readonly askedAtMs: Milliseconds;
}

/** This process's view of the peer list. */
export interface PeerList {
  /** The names and addresses in the `peers` option, if the peers are named. Undefined for discovered peers. */
  readonly fixed: readonly LinkPeer[] | undefined;
  /**
   * The addresses in the `peers` option, named or not, if they never change. Other processes may list different ones.
   */
  readonly constant: readonly string[] | undefined;
  /** The latest successful lookup, if any. A failed or empty lookup leaves it unchanged. */
  readonly answer: ListAnswer | undefined;
  /** Why the last lookup failed, as a message for users. Undefined after a success. */
  readonly problem: string | undefined;
  /** Whether the last lookup failed only because it returned no address. */
  readonly isEmpty?: boolean;
  /** The address of this process. Empty until the process has found itself in the list. It never changes afterwards. */
  readonly ownAddress: string;
  /** Whether a lookup has succeeded and each address has been probed, including the probes that `identify` needs. */
  readonly isProbed: boolean;
  /** The listed processes to dial. A list of named peers can include this process. */
  targets(): readonly LinkTarget[];
  /** Returns the authenticated process that a probe found at a listed address. It may be this process. */
  processAt(address: string): FoundProcess | undefined;
  /** Returns why the last attempt to reach a discovered address has failed. */
  errorAt(address: string): string | undefined;
  /** Like {@link errorAt}, but only if a process runs there and refuses us, for example over a wrong secret. */
  refusalAt(address: string): Error | undefined;
  /** Probes whether a connected process with an unlisted address is at a listed one under another spelling (rule I5). */
  identify?(connected: readonly (Connected & Pick<Hello, 'peerKind'>)[]): void;
}

/** A connected process, with the address that it advertises. */
export type Connected = LinkPeer & { readonly id: MemberId; readonly runId: string };

/** How a {@link FixedList} finds out which process is at an address. */
export interface Prober {
  probe(address: string, signal: AbortSignal): Promise<Pick<Hello, 'runId'>>;
  onChange(): void;
  /** Faults the store. */
  onBug(bug: unknown): void;
}

/** Whether a probe has hit a bug. No `HoldfastError` counts, because any process at a listed address can provoke one. */
export function isProbeBug(error: unknown): boolean {
  return !(error instanceof HoldfastError) && isBug(error);
}

/** The check whether a listed address leads to a process that advertises another one. */
interface AliasCheck {
  readonly address: string;
  readonly abort: AbortController;
  /** Undefined during the first probe. Infinite during a retry, and once any process has answered. */
  retryAtMs?: Milliseconds;
  found?: FoundProcess;
}

/** A process that was reached at an address of the list. */
export interface FoundProcess {
  readonly id: MemberId;
  /** When a probe first found this process at the address, which has been listed ever since. On the lease clock. */
  readonly sinceMs: Milliseconds;
  /** An upper bound on when the process started listening, on the lease clock. */
  readonly startedAtMs: Milliseconds;
}

/** The peer list of named peers. Each process knows its own address, and advertises it to the others. */
export class FixedList implements PeerList {
  readonly fixed: readonly LinkPeer[];
  readonly constant: readonly string[];
  readonly problem = undefined;
  readonly ownAddress: string;
  readonly #clock: Pick<Clock, 'now'>;
  #prober: Prober | undefined;
  /** By the run id of a connected process. */
  readonly #checks = new Map<string, AliasCheck>();

  constructor(peers: readonly LinkPeer[], self: LinkPeer, clock: Pick<Clock, 'now'>, prober?: Prober) {
    this.#prober = prober;
    this.fixed = peers;
    this.constant = peers.map(({ address }) => address);
    this.ownAddress = self.address;
    this.#clock = clock;
  }

  get answer(): ListAnswer {
    return { addresses: this.constant, askedAtMs: this.#clock.now() };
  }

  targets(): readonly LinkTarget[] {
    return this.fixed;
  }

  get isProbed(): boolean {
    return [...this.#checks.values()].every(({ retryAtMs }) => retryAtMs !== undefined);
  }

  processAt(address: string): FoundProcess | undefined {
    return [...this.#checks.values()].find((check) => check.address === address && check.found)?.found;
  }

  /**
   * Probes the listed address of each connected process that advertises a different one (rule I5). Either the two are spellings
   * of one address, or the process is a namesake elsewhere. Its connection does not tell which, because it may have dialed us.
   */
  identify(connected: readonly Connected[]): void {
    for (const [runId, { abort }] of this.#checks) {
      if (connected.some((process) => process.runId === runId)) continue;
      abort.abort();
      this.#checks.delete(runId);
    }
    for (const { name, address } of this.fixed) {
      if (address === this.ownAddress || connected.some((process) => process.address === address)) continue;
      for (const process of connected) if (process.name === name) void this.#check(address, process);
    }
  }

  async #check(address: string, { id, runId }: Connected): Promise<void> {
    const last = this.#checks.get(runId);
    if (this.#prober === undefined || (last && this.#clock.now() < (last.retryAtMs ?? Infinity))) return;
    const check: AliasCheck = { address, abort: new AbortController(), ...(last && { retryAtMs: Infinity }) };
    this.#checks.set(runId, check);
    const hello = await this.#prober.probe(address, check.abort.signal).catch((error) => {
      if (isProbeBug(error)) this.#prober?.onBug(error);
      return undefined;
    });
    const nowMs = this.#clock.now();
    check.retryAtMs = hello === undefined ? nowMs + limits.linkRefusedRetryMs : Infinity;
    if (hello?.runId === runId) check.found = { id, sinceMs: nowMs, startedAtMs: nowMs };
    this.#prober?.onChange();
  }

  start(): void {}

  /** Aborts the probes. No callback is called afterwards. */
  async close(): Promise<void> {
    this.#prober = undefined;
    this.identify([]);
  }

  errorAt(): undefined {
    return undefined;
  }

  refusalAt(): undefined {
    return undefined;
  }
}
