/**
 * The list of processes that the option `peers` describes: fixed addresses, or those that a DNS name or a function returns.
 * The platform keeps this list, so it is the arbiter of who is living. A roll call needs the vote of each listed process,
 * and only a listed process gets a vote.
 */
import type { LinkPeer, LinkTarget } from '../../net/link-targets.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/** One answer of the list. */
export interface ListAnswer {
  /** Each as `host:port`, without duplicates. Several of them can lead to one process. */
  readonly addresses: readonly string[];
  /** When the list was asked, by the lease clock. The addresses are those of a moment at most `listLagMs` before. */
  readonly askedAtMs: Milliseconds;
}

/** The list, as one process reads it. */
export interface PeerList {
  /** The names and addresses in the option, if they never change. Undefined for a DNS name or a function. */
  readonly fixed: readonly LinkPeer[] | undefined;
  /** The addresses in the option, with or without names, if they never change. Other processes may have other ones. */
  readonly constant: readonly string[] | undefined;
  /** The newest answer. An attempt that fails or returns no address leaves it as it is. Undefined before the first one. */
  readonly answer: ListAnswer | undefined;
  /** Why the last attempt to read the list has failed, as a sentence for users. Undefined after a success. */
  readonly problem: string | undefined;
  /** Whether that attempt has failed only because the list has no address. */
  readonly isEmpty?: boolean;
  /** The address of this process. Empty until the process has found itself in the list. It never changes afterwards. */
  readonly ownAddress: string;
  /** Whether there is an answer, and each of its addresses has been probed at least once. Names need no probe. */
  readonly isProbed: boolean;
  /** The other processes of the list, to which this one connects. */
  targets(): readonly LinkTarget[];
  /** Returns the process that has proved the secret at a discovered address, which can be this one. */
  processAt(address: string): FoundProcess | undefined;
  /** Returns why the last attempt to reach a discovered address has failed. */
  errorAt(address: string): string | undefined;
  /** Like {@link errorAt}, but only if a process runs there and refuses this one, as for a wrong secret. */
  refusalAt(address: string): string | undefined;
}

/** A process that was reached at an address of the list. */
export interface FoundProcess {
  readonly id: MemberId;
  /** Since when each answer has had this address, with this process behind it. By the lease clock. */
  readonly sinceMs: Milliseconds;
  /** When the process began to listen, at the latest. By the lease clock. */
  readonly startedAtMs: Milliseconds;
}

/** The list of the option `peers` with names and addresses. Each process knows its own address, and states it to the others. */
export class FixedList implements PeerList {
  readonly fixed: readonly LinkPeer[];
  readonly constant: readonly string[];
  readonly problem = undefined;
  readonly isProbed = true;
  readonly ownAddress: string;
  readonly #clock: Pick<Clock, 'now'>;

  constructor(peers: readonly LinkPeer[], self: LinkPeer, clock: Pick<Clock, 'now'>) {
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

  processAt(): undefined {
    return undefined;
  }

  errorAt(): undefined {
    return undefined;
  }

  refusalAt(): undefined {
    return undefined;
  }
}
