/** `store.members`: lists and changes the members of a cluster. */

import { HoldfastError } from '../base/errors.js';
import { stopwatchMs } from '../base/histogram.js';
import { text, trueOrFalse } from '../base/option-checks.js';
import { clearTimeout, setTimeout, sleep } from '../base/timers.js';
import { checkNames } from '../commands/options.js';
import { parseAddress } from '../net/address.js';
import { memberRows } from '../status/peers.js';
import type { PeerStatus } from '../status/status.js';
import type { Done, MemberChange, MemberReply, MemberRequest } from './member-requests.js';
import { MoveWatch } from './spread/move-watch.js';
import { recoverShards } from './spread-requests.js';

const ASK_EVERY_MS = 100;
const BEGUN = { hasBegun: true };

/**
 * Repeats a request until it is complete. Rejects with `TIMEOUT` and the last reason after `timeoutMs`, and
 * with the leader's error if the change can never be made or was cancelled. Moving gigabytes takes longer than any sensible `timeoutMs`, so the time
 * starts again whenever the moves of shards advance.
 */
export async function untilDone(
  request: MemberRequest,
  ask: (request: MemberRequest) => Promise<MemberReply>,
  timeoutMs: number,
): Promise<Done> {
  const watch = new MoveWatch();
  let [isExpired, hasBegun] = [false, false];
  const timer = setTimeout(() => {
    isExpired = true;
  }, timeoutMs).unref();
  try {
    for (; ; await sleep(ASK_EVERY_MS)) {
      const reply = await ask(hasBegun && 'name' in request ? { ...request, ...BEGUN } : request);
      if (reply.done) return reply;
      hasBegun ||= reply.hasBegun === true;
      if (reply.moves !== undefined && watch.advances(reply.moves, stopwatchMs())) {
        isExpired = false;
        timer.refresh();
      }
      if (!isExpired) continue;
      const recorded = hasBegun ? recordedText(request) : undefined;
      const failure = recorded === undefined ? failureText(request) : 'the change is not complete';
      const text =
        watch.stalledText(timeoutMs, reply.reason) ?? `${failure} after ${timeoutMs} ms: ${reply.reason}`;
      throw new HoldfastError('TIMEOUT', recorded === undefined ? text : `${text}. ${recorded}`);
    }
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Returns what remains of a change that is in the log when its caller stops waiting, and how to undo it. After an error or
 * Ctrl-C, a user would otherwise believe that nothing has happened.
 */
export function recordedText(request: MemberRequest): string | undefined {
  if (request.action === 'add' || request.action === 'promote')
    return `The change is recorded, so ${request.name} stays a member. To undo it, remove ${request.name}`;
  if (request.action === 'remove')
    return `The removal is recorded, and continues. To undo it, add ${request.name} again`;
  if (request.action !== 'replace') return undefined;
  return `The change is recorded, and continues. To undo it, add ${request.name} again, and remove ${request.by}`;
}

function failureText(request: MemberRequest): string {
  if (request.action === 'upgrade') return 'the upgrade is not complete';
  if (!('name' in request)) return 'the request is not complete';
  return `${request.name} ${request.action === 'stop' ? 'cannot stop safely' : 'is unchanged'}`;
}

/** Options of {@link Members.recover}. */
export interface RecoverOptions {
  /**
   * With `copies`: the shards that have no copy left, and start again **without their keys**. A copy that returns later is
   * discarded. Default: none, so such a shard makes the call reject.
   */
  emptyShards?: readonly number[] | undefined;
  /**
   * With `backup`: gives up the writes that the archive has and the survivor lacks. Default: false, so they make the call reject,
   * as does an archive that this process cannot read.
   */
  ignoreArchive?: boolean | undefined;
}

/** The result of {@link Members.recover}. */
export interface Recovery {
  /**
   * Writes that were acknowledged in the last `stalenessMs` milliseconds before the recovery can be lost. This is the time
   * since the survivor was last known to be current. Infinity if it is unknown.
   */
  readonly stalenessMs: number;
  /** With `copies`: the shards that were recovered. Missing for other clusters. */
  readonly shards?: readonly RecoveredShard[];
}

/** A shard that continues after it has lost its majority. */
export interface RecoveredShard {
  readonly shard: number;
  /** Name of the process from which the shard continues. */
  readonly survivor: string;
  /** Whether the shard has started again without keys. */
  readonly isEmpty: boolean;
  /** See {@link Recovery.stalenessMs}. */
  readonly stalenessMs: number;
  /** Set if the copy may lack more than the last writes, with the reason. The archive or an RDB file may then be newer. */
  readonly warning?: string;
}

/**
 * Makes the peer `name`, which `complete` asks, the only voter of a new cluster. With spread data, it recovers the shards
 * without a majority instead. Resolves when all of them have leaders.
 */
export async function recoverOn(
  name: string,
  complete: (request: MemberRequest) => Promise<Done>,
  { emptyShards, ignoreArchive }: RecoverOptions = {},
): Promise<Recovery> {
  const request = { action: 'recover', emptyShards, ignoreArchive } as const;
  const reply = await complete(request);
  if (reply.plan !== undefined) return recoverShards(request, reply, complete);
  // The survivor is a voter already, so this request only waits until all shards have committed that.
  await complete({ action: 'add', name });
  return { stalenessMs: reply.stalenessMs ?? Number.POSITIVE_INFINITY };
}

/**
 * The members of a cluster. A member is a name with a vote. Every process can call these methods, and the leader
 * makes the changes. Each method resolves when the change is complete in all shards. If it is not after
 * `timeoutMs` (see {@link open}), it rejects with `TIMEOUT` and the reason, and can be called again. It rejects
 * with `ABORTED` if another change cancels it, as `remove` does with a waiting `add` of the same name.
 *
 * With `copies`, a change is complete when all of its shards have moved, which can take minutes. Then `timeoutMs` limits
 * only the time without progress. The event `move` and {@link Store.status} show the progress.
 */
export class Members {
  readonly #list: () => Promise<readonly PeerStatus[]>;
  readonly #isMember: (name: string) => boolean;
  readonly #change: (request: MemberChange) => Promise<void>;
  readonly #recover: (options: RecoverOptions) => Promise<Recovery>;

  /** @internal */
  constructor(
    list: () => Promise<readonly PeerStatus[]>,
    change: (request: MemberRequest) => ReturnType<typeof untilDone>,
    self: string,
    isMember: (name: string) => boolean,
  ) {
    this.#isMember = isMember;
    this.#recover = (options) => recoverOn(self, change, options);
    this.#list = list;
    this.#change = (request) => {
      text(request.name, 'name');
      if (request.action === 'replace') text(request.by, 'by');
      if (request.action === 'add' && request.address !== undefined)
        parseAddress(text(request.address, 'address'));
      return change(request).then(() => {});
    };
  }

  /**
   * Returns all members and the connected replicas, as this process knows them. Does not need a majority.
   * A member with a new process that cannot vote yet has `hasVote: false`, and the reason in `waitsFor`.
   *
   * @example
   * for (const { name } of await store.members.list()) console.log(name);
   */
  list(): Promise<readonly PeerStatus[]> {
    return this.#list().then(memberRows);
  }

  /**
   * Adds a member. The process with this name gets the vote when it has copied the data. It can be started
   * before or after this call. `address`: where the others reach it, if it is not connected yet.
   * If the call rejects with `TIMEOUT` because the process does not run, the name stays a member until you {@link remove} it.
   *
   * @example
   * await store.members.add('d', '10.0.0.4:7600');
   */
  add(name: string, address?: string): Promise<void> {
    return this.#change({ action: 'add', name, address });
  }

  /**
   * Makes a member of a running process that has no vote. Unlike {@link add}, it changes nothing until the process
   * has copied the data. Rejects with `NOT_ALLOWED` for a process with `replica: true`.
   *
   * @example
   * await store.members.promote('d'); // d runs already, and has no vote yet
   */
  promote(name: string): Promise<void> {
    return this.#change({ action: 'promote', name });
  }

  /**
   * Removes a member. If its process runs, it continues as a spare. Rejects with `NOT_ALLOWED` for the last member.
   *
   * Resolves to whether this process knew a member with this name before the call. `false` means a wrong name, or that an earlier
   * call has removed the member. That is no error, because the call must be repeatable after a `TIMEOUT`.
   *
   * @example
   * if (!(await store.members.remove('d'))) console.warn('no member is named d');
   */
  remove(name: string): Promise<boolean> {
    const wasMember = this.#isMember(name);
    return this.#change({ action: 'remove', name }).then(() => wasMember);
  }

  /**
   * Passes the vote of member `name` to the running process `by` in a single step, so that the number of votes
   * never changes. Rejects with `NOT_FOUND` if `name` is not a member, and with `NOT_ALLOWED` if `by` already is.
   *
   * @example
   * await store.members.replace('c', 'd'); // d votes instead of c
   */
  replace(name: string, by: string): Promise<void> {
    return this.#change({ action: 'replace', name, by });
  }

  /**
   * After a majority of the voters is permanently lost, continues as a new cluster with the data of this peer, without
   * stopping it. This peer becomes the only voter. Processes that wait in `open()` then join, and get their votes. Other
   * survivors are faulted with `LOST_STATE`, and join when they are opened again.
   *
   * **The last acknowledged writes can be lost.** If the other voters are only cut off, both sides accept writes until they
   * meet again. The writes of the other side are then lost. So an operator decides this, never a timer.
   *
   * With `copies`, any process can call this, once all survivors run. It recovers only the shards that have lost their majority,
   * each from its newest reachable copy. No survivor is faulted, and each keeps its other shards.
   *
   * @throws TypeError at once, for an unknown or invalid option.
   * @throws HoldfastError `HAS_QUORUM` if a majority is connected; `NOT_READY` if this peer has not caught up;
   * `NOT_ALLOWED` for a replica without `copies`, and with the shards that have no copy left;
   * `ARCHIVE` if the archive of the option `backup` has newer writes, or cannot be read.
   * @example
   * const { stalenessMs } = await store.members.recover();
   * console.log(`writes of the last ${stalenessMs} ms may be lost`);
   */
  recover(options: RecoverOptions = {}): Promise<Recovery> {
    checkNames('recover', options, ['emptyShards', 'ignoreArchive']);
    trueOrFalse(options.ignoreArchive ?? false, 'ignoreArchive');
    const { emptyShards = [] } = options;
    if (!Array.isArray(emptyShards) || !emptyShards.every(Number.isInteger))
      throw new TypeError('emptyShards must be an array of shard numbers');
    return this.#recover(options);
  }
}
