/** `store.members`: lists and changes the members of a cluster. */

import { HoldfastError } from '../base/errors.ts';
import { stopwatchMs } from '../base/histogram.ts';
import { text, trueOrFalse } from '../base/option-checks.ts';
import { clearTimeout, setTimeout, sleep } from '../base/timers.ts';
import { checkNames } from '../commands/options.ts';
import { parseAddress } from '../net/address.ts';
import { memberRows } from '../status/peers.ts';
import { ProgressWatch } from '../status/progress.ts';
import type { PeerStatus } from '../status/status.ts';
import type { Done, MemberChange, MemberReply, MemberRequest } from './member-requests.ts';
import { MoveWatch } from './partial/move-watch.ts';
import { recoverShards } from './partial-requests.ts';

const ASK_EVERY_MS = 100;
const BEGUN = { hasBegun: true };

/**
 * Repeats a request until it is complete. Rejects with `TIMEOUT` and the last reason after `timeoutMs`, and
 * with the leader's error if the change can never be made or was cancelled. Moving gigabytes takes longer than any sensible `timeoutMs`, so the time
 * starts again whenever the moves of shards advance, or the `work` in a reply does.
 */
export async function untilDone(
  request: MemberRequest,
  ask: (request: MemberRequest) => Promise<MemberReply>,
  timeoutMs: number,
): Promise<Done> {
  const watch = new MoveWatch();
  const copying = new ProgressWatch();
  let isExpired = false;
  let hasBegun = false;
  const timer = setTimeout(() => {
    isExpired = true;
  }, timeoutMs).unref();
  try {
    for (; ; await sleep(ASK_EVERY_MS)) {
      const reply = await ask(hasBegun && 'name' in request ? { ...request, ...BEGUN } : request);
      if (reply.done) return reply;
      hasBegun ||= reply.hasBegun === true;
      const hasMoved = reply.moves !== undefined && watch.advances(reply.moves, stopwatchMs());
      if (copying.advancing(reply.work ?? []).length > 0 || hasMoved) {
        isExpired = false;
        timer.refresh();
      }
      if (!isExpired || reply.work?.some(({ endsByItself }) => endsByItself)) continue;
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

/** Options for {@link Members.recover}. */
export interface RecoverOptions {
  /**
   * With `copies`: shards that have no surviving copy and should restart **without their keys**. A copy that reappears
   * later is discarded. Default: none, so the call rejects if any shard has no copy left.
   */
  emptyShards?: readonly number[] | undefined;
  /**
   * With `backup`: discard archived writes that the survivor does not have. Default: false, so the call rejects if the
   * archive is ahead of the survivor or this process cannot read it.
   */
  ignoreArchive?: boolean | undefined;
}

/** The result of {@link Members.recover}. */
export interface Recovery {
  /**
   * Writes that were acknowledged in the last `stalenessMs` milliseconds before the recovery may have been lost. This
   * is the time since the survivor was last known to be up to date. Infinity if it is unknown.
   */
  readonly stalenessMs: number;
  /** With `copies`: the shards that were recovered. Absent for other clusters. */
  readonly shards?: readonly RecoveredShard[];
}

/** A shard that was recovered after losing its majority. */
export interface RecoveredShard {
  readonly shard: number;
  /** Name of the process whose copy the shard was recovered from. */
  readonly survivor: string;
  /** Whether the shard restarted empty. */
  readonly isEmpty: boolean;
  /** See {@link Recovery.stalenessMs}. */
  readonly stalenessMs: number;
  /**
   * Explains why the copy may be missing more than the latest writes. If set, the archive or an RDB file may be newer.
   */
  readonly warning?: string;
}

/**
 * Makes the peer `name`, which `complete` asks, the only voter of a new cluster. With partial replication, it recovers the shards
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
 * Lists and changes cluster membership. A member is a name that carries a vote. Any process can call these methods; the
 * leader carries out the change, and the promise resolves once it is complete in every shard. After `timeoutMs` (see
 * {@link open}) the call rejects with `TIMEOUT` and the reason, and is safe to retry. It rejects with `ABORTED` if
 * another change supersedes it, for example when `remove` cancels a pending `add` of the same name.
 *
 * With `copies`, a change completes only after the affected shards have moved, which can take minutes, so `timeoutMs`
 * only limits how long it may stall. The `move` event and {@link Store.status} report progress.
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
   * Returns all members and connected replicas known to this process. Does not need a majority. A member whose new
   * process cannot vote yet has `hasVote: false`, and the reason in `waitsFor`.
   *
   * @example
   * for (const { name } of await store.members.list()) console.log(name);
   */
  list(): Promise<readonly PeerStatus[]> {
    return this.#list().then(memberRows);
  }

  /**
   * Adds a member. The process with this name, which may start before or after the call, becomes a voter once it has
   * copied the data. `address` tells the peers where to reach it if it is not connected yet. If the call rejects with
   * `TIMEOUT` because the process is not running, the name remains a member until you {@link remove} it.
   *
   * @example
   * await store.members.add('d', '10.0.0.4:7600');
   */
  add(name: string, address?: string): Promise<void> {
    return this.#change({ action: 'add', name, address });
  }

  /**
   * Promotes a running non-voter to a member. Unlike {@link add}, it changes nothing until the process has copied the
   * data. Rejects with `NOT_ALLOWED` for a process with `replica: true`.
   *
   * @example
   * await store.members.promote('d'); // d is already running as a non-voter
   */
  promote(name: string): Promise<void> {
    return this.#change({ action: 'promote', name });
  }

  /**
   * Removes a member. If its process is still running, it continues as a spare. Rejects with `NOT_ALLOWED` for the last
   * member.
   *
   * Resolves to whether this process knew of the member before the call. `false` means the name is wrong or the member
   * was already removed. This is not an error, so the call is safe to retry after a `TIMEOUT`.
   *
   * @example
   * if (!(await store.members.remove('d'))) console.warn('no member is named d');
   */
  remove(name: string): Promise<boolean> {
    const wasMember = this.#isMember(name);
    return this.#change({ action: 'remove', name }).then(() => wasMember);
  }

  /**
   * Transfers the vote from member `name` to the running process `by` in a single step, so that the number of voters
   * never changes. Rejects with `NOT_FOUND` if `name` is not a member, and with `NOT_ALLOWED` if `by` already is.
   *
   * @example
   * await store.members.replace('c', 'd'); // d votes instead of c
   */
  replace(name: string, by: string): Promise<void> {
    return this.#change({ action: 'replace', name, by });
  }

  /**
   * Recovers from the permanent loss of a majority by forming a new cluster from this peer's data, without a restart.
   * This peer becomes the only voter. Processes waiting in `open()` then join and become voters. Other survivors fault
   * with `LOST_STATE`, and join when they are reopened.
   *
   * **The latest acknowledged writes may be lost.** If the other voters are merely partitioned away, both sides accept
   * writes until they reconnect, and the other side's writes are then lost. Leave this decision to an operator, never
   * to a timer.
   *
   * With `copies`, call this from any process once all survivors are running. Only shards that lost their majority are
   * recovered, each from its newest reachable copy. Survivors do not fault, and keep their other shards.
   *
   * @throws TypeError synchronously for an unknown or invalid option.
   * @throws HoldfastError `HAS_QUORUM` if a majority is connected; `NOT_READY` if this peer has not caught up;
   * `NOT_ALLOWED` for a replica without `copies`, or if shards have no copy left (the error lists them); `ARCHIVE` if
   * the backup archive has newer writes, or cannot be read.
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
