/** Connects the list of peers and the roll calls of a process to its sockets and its application. */
import { isDeepStrictEqual } from 'node:util';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import { type Listing, listedByMs, listingOf } from '../members/listing.js';
import type { PeerList } from '../members/peer-list.js';
import type { HostEvent, ListWait, WorkerSetup } from '../protocol.js';
import { RollCall, type RollCallDeps } from '../roll-call/roll-call.js';
import { describeWait } from '../roll-call/wait-text.js';

/** Dependencies of {@link ListedPeers}. */
export interface ListedPeersDeps
  extends Pick<
    RollCallDeps,
    'self' | 'list' | 'clock' | 'network' | 'founding' | 'shard' | 'keepOnly' | 'guard'
  > {
  readonly settings: WorkerSetup['settings'];
  readonly emit: (event: HostEvent) => void;
}

/** What follows from the list of peers for one process. */
export class ListedPeers {
  readonly rollCall: RollCall;
  readonly list: PeerList;
  readonly #deps: ListedPeersDeps;
  readonly #startedAtMs: Milliseconds;
  #reportedWait: ListWait | undefined;

  constructor(deps: ListedPeersDeps) {
    const { role, recovery, dir, shards, voters, listLagMs } = deps.settings;
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.list = deps.list;
    this.rollCall = new RollCall({
      ...deps,
      mayLead: role === 'member',
      // A replica can have a directory although the voters have none. It must answer, or it would block their roll calls.
      heals: recovery === 'automatic' && (dir === undefined || role === 'replica'),
      shardCount: shards,
      voters,
      listLagMs,
      onContinued: (shard, leader) => deps.emit({ event: 'rollCall', shard, leader }),
    });
  }

  get listing(): Listing {
    return listingOf(this.list, this.#deps.settings);
  }

  /** Whether this process stays connected to all listed ones, because they can get a vote or hold a roll call. */
  get needsList(): boolean {
    return this.list.fixed === undefined || this.listing.isTrusted;
  }

  /** C13: until when `open()` waits for this process to appear in the list. Undefined if it does not wait any more. */
  get listedByMs(): Milliseconds | undefined {
    const { settings } = this.#deps;
    const untilMs = settings.role === 'member' ? listedByMs(this.listing, settings, this.#startedAtMs) : 0;
    return this.#deps.clock.now() < (untilMs ?? 0) ? untilMs : undefined;
  }

  /** Whether this process waits for news of the list, which should therefore be read more often. */
  get isUrgent(): boolean {
    return (
      !this.#deps.founding.hasRecord || this.rollCall.wait !== undefined || this.listedByMs !== undefined
    );
  }

  /** C16: whether the list has had a process for longer than `listLagMs`, so that its address is no leftover. */
  isLongListed(id: MemberId): boolean {
    const { addresses = [], askedAtMs = 0 } = this.list.answer ?? {};
    return addresses.some((address) => {
      const found = this.list.processAt(address);
      return found?.id === id && askedAtMs - found.sinceMs > this.#deps.settings.listLagMs;
    });
  }

  /** Tells the application's thread what this process waits for, if that has changed. */
  reportWait(): void {
    const wait = this.#wait();
    if (!isDeepStrictEqual(wait, this.#reportedWait)) this.#deps.emit({ event: 'listWait', wait });
    this.#reportedWait = wait;
  }

  #wait(): ListWait | undefined {
    const { settings, founding } = this.#deps;
    const { wait } = this.rollCall;
    // A replica need not be listed, and does not know whether its cluster holds roll calls at all.
    if (settings.role === 'replica' && wait?.for !== 'list' && wait?.for !== 'lag') return undefined;
    // `open()` describes the founding of named peers by their names.
    if (wait !== undefined)
      return wait.isFounding && this.list.fixed ? undefined : describeWait(wait, this.list, settings.voters);
    const untilMs = founding.hasRecord ? this.listedByMs : undefined;
    if (untilMs === undefined) return undefined;
    return {
      reason:
        'this process has joined the cluster, but peers does not have its address yet, so it cannot get a vote',
      step: "this wait ends by itself. A process that peers never lists opens at once with role: 'replica'",
      untilMs,
    };
  }
}
