/**
 * `holdfast recover`: creates a new cluster from one surviving peer after a majority of the members is lost (section
 * 2.17). It operates on the data directory while that peer is stopped.
 */

import { HoldfastError } from '../../base/errors.ts';
import { DirectoryLock } from '../../disk/directory-lock.ts';
import {
  type BootstrapRecord,
  hasRescue,
  Identity,
  RESCUE_FILE,
  restoreIdentity,
  shardDirectory,
} from '../../disk/identity.ts';
import { LogFile } from '../../disk/log-file.ts';
import type { LogHistory } from '../../disk/log-history.ts';
import { lostDirectory, moveLostFiles } from '../../disk/lost-files.ts';
import { native } from '../../native/addon.ts';
import { probePeer } from '../../net/status-client.ts';
import type { PeerCredentials } from '../../net/tls.ts';
import {
  type Configuration,
  encodeConfiguration,
  type Member,
  memberIdOf,
  withOnlyVoter,
} from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import { writeSalvage } from '../damage/log-salvage.ts';
import { readRescue } from '../damage/rescue-file.ts';
import { historyOf, type ReadLog, readLog } from '../damage/salvage.ts';
import { newestTime } from '../entry-payload.ts';
import { recoveredBootstrap } from '../members/bootstrap.ts';
import { type ListedEntry, listEntries } from '../members/log-listing.ts';
import { awaitedMembers, tablesOf } from '../partial/offline.ts';

/** How many dropped entries of a shard are listed. A log can have millions, which would not fit into the heap. */
const LISTED_MAX = 1_000;

/** Options of {@link recoverCluster}. */
export interface RecoverOptions extends PeerCredentials {
  /** The directory of the surviving peer. */
  readonly dir: string;
  readonly name: string;
  /** How long to wait for each of the other members. */
  readonly timeoutMs: number;
  /** The members of the new cluster, if the directory was created from an RDB file. Default: the previous members. */
  readonly members?: readonly Member[];
  /** Used with `members`: the new cluster's `copies` option. The peer being recovered initially hosts all shards. */
  readonly copies?: number | undefined;
  /**
   * By shard, the index of a poison entry: one that crashes or hangs every peer that applies it. That entry and all
   * later entries of the shard are dropped.
   */
  readonly before?: ReadonlyMap<number, number> | undefined;
  /** Called before any log is modified. Rejects to veto recovering from these logs. */
  readonly check?: (bootstrap: BootstrapRecord, shards: readonly RecoveredShard[]) => Promise<void>;
}

/** The end of a shard's log. */
export interface RecoveredShard extends Pick<ReadLog, 'salvage' | 'rescue'> {
  readonly shard: number;
  readonly lastIndex: number;
  /** The entries up to `lastIndex`. */
  readonly history: LogHistory;
  /** When the leader appended the newest entry, or undefined if the log contains only a snapshot. */
  readonly newestAt: Date | undefined;
  /** The log entries with client requests that were discarded because of the `before` option (`recover --before`). */
  readonly dropped: readonly ListedEntry[];
  /** How many further entries were discarded, if `dropped` has reached its limit. */
  readonly unlistedCount: number;
}

/**
 * Assigns a new cluster id to the directory, and makes its peer the only voter. The other names remain members without
 * a vote, and each rejoins when it is started with an empty directory.
 *
 * @throws HoldfastError `HAS_QUORUM` if a majority is still available; `IO`, `CORRUPT` or `FOREIGN` if the directory
 * cannot be used; `NOT_ALLOWED` if the rescue file and a log have diverged. No log has been modified then, unless a write failed. An interrupted call must be run again.
 */
export async function recoverCluster(options: RecoverOptions): Promise<readonly RecoveredShard[]> {
  const { dir, name } = options;
  const lock = DirectoryLock.acquire(dir);
  try {
    const rescued = readRescue(dir);
    if (rescued !== undefined) restoreIdentity(dir, rescued);
    const identity = Identity.open(dir, { name, isLossy: true });
    const { bootstrap } = identity;
    if (bootstrap === undefined) throw new HoldfastError('NOT_FOUND', `${dir} belongs to no cluster`);
    const previous = awaitedMembers(options) ?? identity.members;
    await refuseMajority(previous, options);
    const id = memberIdOf(identity.incarnation);
    // If the peer being recovered was not a member, it has no recorded address. It reports one when it starts.
    const { address = '' } = previous.find((member) => member.name === name) ?? {};
    const members = withOnlyVoter(previous, { name, address, id });
    const unknown = [...(options.before?.keys() ?? [])].find((shard) => shard >= bootstrap.shards);
    if (unknown !== undefined)
      throw new HoldfastError('NOT_FOUND', `${dir} has no shard ${unknown}: check --before`);
    const nowMs = native.wallMs();
    const lost = lostDirectory(dir, nowMs);
    const shards: RecoveredShard[] = [];
    for (let shard = 0; shard < bootstrap.shards; shard++) {
      const saved = rescued?.bootstrap.logId === bootstrap.logId ? rescued.shards[shard] : undefined;
      const log = await readLog({ dir, shard, bootstrap, closedAt: identity.ends[shard], lost, saved });
      shards.push(await readEnd(dir, shard, log, options.before?.get(shard)));
    }
    const tables = await tablesOf(options, bootstrap, members, id);
    await options.check?.(bootstrap, shards);
    // Persist the new cluster id before changing the logs. In the opposite order, a crash in between would restart the
    // peer as the only voter of the old cluster. It could then accept writes while connected to the old members.
    identity.rebootstrap({ ...recoveredBootstrap(bootstrap, members), ...tables }, members);
    for (const end of shards)
      changeMembers(dir, end, bootstrap, { members, outgoing: [], ...(end.shard === 0 && tables) });
    identity.close(true);
    if (hasRescue(dir)) moveLostFiles(dir, [RESCUE_FILE], nowMs);
    return shards;
  } finally {
    lock.release();
  }
}

/**
 * Throws `HAS_QUORUM` if the peer being recovered and the reachable members form a majority. When recovering from an
 * RDB file, throws `NOT_ALLOWED` if any other member is reachable. In both cases the old cluster could keep running
 * alongside the recovered one, and both would acknowledge writes.
 */
export async function refuseMajority(members: readonly Member[], options: RecoverOptions): Promise<void> {
  const { name, timeoutMs } = options;
  const others = members.filter((member) => member.name !== name && member.address !== '');
  const replies = await Promise.all(
    others.map(async (member) => {
      try {
        await probePeer(member.address, options, timeoutMs);
        return member.name;
      } catch (error) {
        // Only a failed connection counts as absence. Another error, such as a wrong secret, may come from a
        // running member.
        if (error instanceof HoldfastError && error.code === 'IO') return undefined;
        throw error;
      }
    }),
  );
  const up = replies.filter((found) => found !== undefined);
  if (options.members !== undefined && up.length > 0) {
    const text = `${up.join(', ')} can be reached, and may have newer data than the RDB file`;
    throw new HoldfastError(
      'NOT_ALLOWED',
      `${text}: stop all peers first, and recover a surviving peer if there is one`,
    );
  }
  const voters = members.filter(({ id }) => id !== 0);
  const running = voters.filter((voter) => voter.name === name || up.includes(voter.name));
  if (up.length === 0 || running.length < majority(voters.length)) return;
  const text = `${up.join(', ')} can be reached, so with ${name} the cluster still has a majority`;
  const hint = 'If the others have lost their data or elect no leader, stop them and try again';
  throw new HoldfastError('HAS_QUORUM', `${text}: start ${name} instead of recovering it. ${hint}`);
}

/** Describes where a log will end once the entries from index `before` onward are dropped. */
async function readEnd(
  dir: string,
  shard: number,
  { entries, base, salvage, rescue }: ReadLog,
  before: number | undefined,
): Promise<RecoveredShard> {
  const endIndex = entries.lastIndex;
  const lastIndex = before === undefined ? endIndex : before - 1;
  if (lastIndex < base.index || (before ?? 0) > endIndex) {
    const text = `the log of shard ${shard} in ${dir} does not contain entry ${before}`;
    const reason =
      lastIndex < base.index
        ? `a snapshot has replaced all entries up to ${base.index}`
        : `it ends at ${endIndex}`;
    throw new HoldfastError('NOT_FOUND', `${text}, because ${reason}. See its entries with --list`);
  }
  const time = newestTime(entries.backFrom(lastIndex));
  const dropped = listEntries(shard, entries, entries.after(lastIndex), LISTED_MAX);
  const newestAt = time === undefined ? undefined : new Date(time.wallMs);
  return {
    shard,
    lastIndex,
    history: await historyOf(shardDirectory(dir, shard), { base, entries }, lastIndex),
    newestAt,
    dropped,
    unlistedCount: endIndex - (dropped[LISTED_MAX - 1]?.index ?? endIndex),
    ...(salvage && { salvage }),
    ...(rescue && { rescue }),
  };
}

/** Appends the new configuration after `lastIndex`, which atomically truncates all later entries (rule R1). */
function changeMembers(
  dir: string,
  { shard, lastIndex, salvage }: RecoveredShard,
  { logId }: BootstrapRecord,
  configuration: Configuration,
): void {
  const location = { dir: shardDirectory(dir, shard), shard, clusterId: logId };
  if (salvage !== undefined) writeSalvage(location, salvage, salvage.keptIn);
  const { log, hardState } = LogFile.open(location.dir, location);
  const entry = {
    index: lastIndex + 1,
    term: hardState.term,
    kind: 'configuration',
    data: encodeConfiguration(configuration),
  } as const;
  log.append([{ type: 'entry', entry }]);
  log.close();
}
