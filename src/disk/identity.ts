/**
 * The identity of a peer in its data directory (sections 2.2 and 2.11). A peer may only vote if its directory
 * still contains all data that it has acknowledged. A directory that cannot prove this is refused, or
 * after a power failure marked as incomplete (rule P2).
 */

import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt, logBug, rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { parseJson } from '../base/json-shape.ts';
import { codeOf } from '../base/kinds.ts';
import { SHORTAGE_RETRY_MS, shortageOf } from '../base/shortage.ts';
import { clearTimeout, setTimeout } from '../base/timers.ts';
import { type LogPosition, native } from '../native/addon.ts';
import { retryWhileBusySync } from '../platform/files.ts';
import { shellWord } from '../platform/shell-word.ts';
import { readBootId } from '../platform/system.ts';
import {
  type FirstShardRecovery,
  type Member,
  memberIdOf,
  type PlacementTable,
} from '../raft/configuration.ts';
import type { MemberId, Term, Timers } from '../raft/types.ts';
import type { ArchiveOrigin } from './archive-origin.ts';
import { type BootstrapLimits, differingLimit } from './bootstrap-limits.ts';
import {
  beyondRepair,
  corrupt,
  DamageError,
  fileError,
  KnownDirectory,
  MovedError,
  movedError,
  newerFormat,
  replaceFile,
  syncDirectory,
  unlessCorrupt,
} from './durable-file.ts';
import { refuseNewer, type VersionRange } from './entry-version.ts';
import { LogFile, readWatermark } from './log-file.ts';
import { lostName, moveLostFiles } from './lost-files.ts';
import {
  migrateIdentity,
  migrateSegments,
  migrateShard,
  namesAfterMigration,
  refuseUnreadableStore,
} from './migration.ts';
import { IDENTITY_FILE, refuseUnknownNames } from './needed-files.ts';

/** The directory inside a data directory in which a new store is created from an RDB file. */
export const RECOVERY_STAGING = 'recovering';
/** See `rescue-file.ts`. */
export const RESCUE_FILE = 'rescue';
/** Begins the name of a rescue file that a later one has displaced, and that has writes which the later one is missing. */
export const EARLIER_RESCUE = 'earlier-rescue-';

/** The bootstrap record: what the peers agreed on when the cluster was bootstrapped. Only `historyId` is added later. */
export interface BootstrapRecord {
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  /** The cluster id in logs and snapshots. It differs after a recovery from a lost majority. */
  readonly logId: string;
  /**
   * 32 hexadecimal digits. All peers hash keys with this secret. It is sent only to peers, because it allows
   * choosing keys that collide.
   */
  readonly hashSecret: string;
  /**
   * The random run id of the process that first admitted a second one. Copies of a single store have the same cluster id, but
   * each has its own history. This id keeps the processes that have joined one copy away from the others (rule I6).
   */
  readonly historyId?: string;
  /** The first members. Later ones are in the logs (rule C1). */
  readonly members: readonly Member[];
  readonly shards: number;
  /** With partial replication: the number of members that keep each shard, and the first placement table (rule H4). */
  readonly copies?: number;
  readonly placement?: PlacementTable;
  readonly timers: Timers;
  readonly limits: BootstrapLimits;
  /** The first cluster version: the newest one that all initial members support. */
  readonly version: number;
  /** Unix time in milliseconds. Of two clusters that claim the same member, the older one continues (rule C16). */
  readonly bootstrappedAtMs?: number;
  /** Whether the voters have directories. Either all of them have one, or none. Default: true. */
  readonly isDurable?: boolean;
  /** The ids of the last clusters that recoveries have replaced on the way to this one, the newest first. */
  readonly ancestors?: readonly string[];
  /** With the option `backup`: what the cluster has started with. */
  readonly origin?: ArchiveOrigin;
  /** H13: set if the last recovery concerned only shard 0, so that the processes of ancestors can join with their data. */
  readonly recovery?: FirstShardRecovery;
}

/** Rule E15: by shard, the term that a process led without open promises when it closed, or null. */
export type SettledTerms = readonly (Term | null)[];

/** Options of {@link Identity.open}. */
export interface IdentityOptions {
  /** The name of the peer in the list of peers. */
  readonly name: string;
  /** Whether `name` is only a default, because the user has not set one. Default: false. */
  readonly isUnnamed?: boolean;
  /** The configuration of this process. A directory of a cluster with another one is refused. */
  readonly expected?: {
    readonly shards: number;
    readonly copies?: number | undefined;
    readonly limits?: BootstrapLimits | undefined;
  };
  /** The id of this system start. Default: {@link readBootId}. */
  readonly bootId?: string;
  /** The incarnation of a new identity. Default: a random one. */
  readonly incarnation?: string;
  /** The cluster versions that this process supports. Default: those of the addon. */
  readonly versions?: VersionRange;
  /** Accepts that acknowledged data is lost. Only for `holdfast recover`, which calls {@link checkLogEnd} itself. */
  readonly isLossy?: boolean;
}

/** The new identity of {@link Identity.replace}. */
export interface Replacement {
  readonly name: string;
  /** 32 hexadecimal digits. */
  readonly incarnation: string;
  readonly bootstrap: BootstrapRecord;
  /** Unix time in milliseconds, for the name of the directory with the old files. */
  readonly nowMs: number;
}

interface IdentityRecord {
  readonly name: string;
  readonly incarnation: string;
  /** Set when the logs of all shards exist. */
  readonly bootstrap: BootstrapRecord | null;
  /** The newest known members. */
  readonly members: readonly Member[];
  /** The highest cluster version that is known to be committed. */
  readonly version?: number;
  /** The end of each log at the last clean shutdown. */
  readonly ends: readonly LogPosition[];
  /** Only present between a clean shutdown and the next start. */
  readonly settledTerms?: SettledTerms | undefined;
  /** The id of the system start in which the directory was last opened. */
  readonly bootId: string;
  /** Why the directory must not be used any more: acknowledged data is missing. */
  readonly lost?: string;
  /** See {@link Identity.incomplete}. */
  readonly incomplete?: boolean;
  /** See {@link Identity.feedReadAtMs}. */
  readonly feedReadAtMs?: number;
}

const FORMAT = 1;
const shardName = /^shard-[0-9]+$/;
const earlierRescueName = new RegExp(`^${EARLIER_RESCUE}[0-9]+$`);

/** Returns the names of the identity, the rescue file and the shards in a data directory, which need not exist. */
export function storeFiles(dir: string): string[] {
  return existsSync(dir)
    ? readdirSync(dir).filter(
        (name) => name === IDENTITY_FILE || name === RESCUE_FILE || shardName.test(name),
      )
    : [];
}

/** Returns the paths of the shards' folders. A directory that cannot be listed fails in a later step. */
export function shardFolders(dir: string): string[] {
  const names = attempt(() => storeFiles(dir)) ?? [];
  return names.filter((name) => shardName.test(name)).map((name) => join(dir, name));
}

/** See {@link refuseUnknownNames}. */
export function checkFileNames(dir: string): void {
  for (const folder of shardFolders(dir)) refuseUnknownNames(folder, namesAfterMigration(folder));
}

/** Whether a data directory has the file with the identity. */
export function hasIdentity(dir: string): boolean {
  return existsSync(join(dir, IDENTITY_FILE));
}

/** Whether the identity file of a data directory is missing or damaged. Throws `IO` if it cannot be read. */
export function isIdentityDamaged(dir: string): boolean {
  return unlessCorrupt(() => readName(dir)) === undefined;
}

/** Whether the identity file of a data directory is intact, but is not that of the member `id`. */
export function isOtherIdentity(dir: string, id: MemberId): boolean {
  const found = attempt(() => readRecord(join(dir, IDENTITY_FILE)));
  return found !== undefined && memberIdOf(found.incarnation) !== id;
}

/** Whether a data directory has a rescue file, and so refuses every start until `holdfast recover` has run. */
export function hasRescue(dir: string): boolean {
  return existsSync(join(dir, RESCUE_FILE));
}

/** Returns the directory of a shard inside a data directory. */
export function shardDirectory(dir: string, shard: number): string {
  return join(dir, `shard-${shard}`);
}

/** The identity of this process, stored in its data directory. */
export class Identity {
  /** Rule E5: whether this incarnation ran before. It may have made promises and votes. */
  readonly restarted: boolean;
  /** Rule D3: whether the system has not restarted since the last run. */
  readonly isSameBoot: boolean;
  /** Rule E15: empty unless the last run was closed cleanly. */
  readonly settledTerms: SettledTerms;
  readonly #path: string;
  readonly #directory: KnownDirectory;
  #record: IdentityRecord;
  /** Set while `#record` has a change that the file lacks. */
  #retry: NodeJS.Timeout | undefined;
  #closed = false;

  private constructor(path: string, record: IdentityRecord, found: IdentityRecord | undefined) {
    this.#path = path;
    this.#directory = new KnownDirectory(dirname(path));
    this.#record = record;
    this.restarted = found !== undefined;
    this.isSameBoot = found?.bootId === record.bootId;
    this.settledTerms = found?.settledTerms ?? [];
  }

  /**
   * Reads the identity in `dir`, or creates one, and migrates the files of an earlier release. The caller must have locked
   * the directory.
   *
   * @throws HoldfastError `IO` if the directory cannot be used. `FOREIGN` if it belongs to another peer or
   * cluster. `VERSION` if the cluster uses a later version.
   * `CORRUPT` if its identity is damaged or missing. `LOST_STATE` if acknowledged data may be
   * missing.
   */
  static open(dir: string, options: IdentityOptions): Identity {
    checkStartable(dir, options.isLossy);
    const path = join(dir, IDENTITY_FILE);
    const found = readRecord(path);
    const { bootId = readBootId(), versions = native.clusterVersions } = options;
    if (found === undefined) refuseOrphanedLogs(dir);
    else {
      refuseNewer(found.version ?? 0, versions, dir);
      refuseForeign(dir, found, options);
      migrateFiles(dir, found);
      // A single voter has no peer from which it could repair itself, so it continues with the data that it
      // has.
      if (!options.isLossy) checkLogs(dir, found, isOnlyVoter(found));
    }
    const { name, incarnation = randomBytes(16).toString('hex') } = options;
    const made = newRecord({ name, incarnation, bootId });
    const incomplete = found !== undefined && isIncomplete(dir, found, bootId);
    const record: IdentityRecord = { ...(found ?? made), name, bootId, incomplete, settledTerms: undefined };
    try {
      writeRecord(path, record);
    } catch (error) {
      if (found === undefined || shortageOf(error) === undefined) throw error;
      // Opening the logs would erase the only evidence of the power failure. After another restart, this peer would
      // then vote although it may lack acknowledged entries (rule P2).
      if (incomplete && found.incomplete !== true) throw error;
      // An existing store must start even during a shortage. Without the new boot id, the next start
      // assumes that the system has restarted. The old record is now relied on, and the last process may have
      // ended between its rename and the sync of the directory.
      syncDirectory(dir);
    }
    return new Identity(path, record, found);
  }

  /**
   * Replaces an identity that may have lost acknowledged data, and creates empty logs. The old files are moved to
   * a new directory inside `dir`, and its path is returned. After a crash meanwhile, {@link open} refuses `dir`.
   *
   * @throws HoldfastError `FOREIGN` if the old files belong to another cluster; then nothing is moved. `IO`.
   */
  static replace(
    dir: string,
    { name, incarnation, bootstrap, nowMs }: Replacement,
  ): { identity: Identity; lostPath: string } {
    checkFileNames(dir);
    const path = join(dir, IDENTITY_FILE);
    const before = readableBootstrap(path);
    // Only `logId` is compared. If the cluster was recovered from another survivor, it has a new cluster id,
    // but it still continues this log.
    if (before !== undefined && before.logId !== bootstrap.logId) throw otherCluster(dir, before, bootstrap);
    const lostPath = moveLostFiles(dir, storeFiles(dir), nowMs);
    const identity = new Identity(path, newRecord({ name, incarnation, bootId: readBootId() }), undefined);
    identity.bootstrapCluster(bootstrap);
    return { identity, lostPath };
  }

  get dir(): string {
    return dirname(this.#path);
  }

  /** 32 hexadecimal digits, created with the directory. */
  get incarnation(): string {
    return this.#record.incarnation;
  }

  /** Undefined before the cluster is bootstrapped. */
  get bootstrap(): BootstrapRecord | undefined {
    return this.#record.bootstrap ?? undefined;
  }

  /** The newest known members, to find them after a restart. */
  get members(): readonly Member[] {
    return this.#record.members;
  }

  /** Stores the members when they have changed. During a shortage, the file keeps the previous ones. */
  setMembers(members: readonly Member[]): void {
    if (JSON.stringify(members) !== JSON.stringify(this.#record.members)) this.#update({ members });
  }

  /** The highest cluster version that is known to be committed, or 0. */
  get version(): number {
    return this.#record.version ?? 0;
  }

  /** Stores a committed cluster version. Older releases then refuse the directory before they change a file. */
  setVersion(version: number): void {
    if (version > this.version) this.#update({ version });
  }

  /** Rule P2: whether the logs may lack their last second, and this peer has not caught up since. */
  get incomplete(): boolean {
    return this.#record.incomplete === true;
  }

  /**
   * Records that this peer has caught up in all shards, so that it votes at once after its next start
   * (rule P2).
   */
  caughtUp(): void {
    if (this.incomplete) this.#update({ incomplete: false });
  }

  /** The end of each log at the last clean shutdown. */
  get ends(): readonly LogPosition[] {
    return this.#record.ends;
  }

  /** Rule S6: the Unix time at which a process of the cluster last had a change feed. */
  get feedReadAtMs(): number | undefined {
    return this.#record.feedReadAtMs;
  }

  setFeedReadAt(feedReadAtMs: number): void {
    if (feedReadAtMs !== this.feedReadAtMs) this.#update({ feedReadAtMs });
  }

  #write(record: IdentityRecord): void {
    this.#checkDirectory();
    writeRecord(this.#path, record);
  }

  /** Throws if the directory was moved or replaced, or was emptied and now holds another store (rule I8). */
  #checkDirectory(): void {
    this.#directory.check();
    const found = attempt(() => readRecord(this.#path));
    if (found !== undefined && found.incarnation !== this.incarnation) throw movedError(this.#path);
  }

  /** Stores a change that may be late. During a shortage, the write is repeated until the identity is closed. */
  #update(change: Partial<IdentityRecord>): void {
    if (this.#closed) return;
    this.#record = { ...this.#record, ...change };
    try {
      this.#write(this.#record);
    } catch (error) {
      if (shortageOf(error) === undefined) throw error;
      this.#retry ??= setTimeout(() => this.#writeAgain(), SHORTAGE_RETRY_MS).unref();
    }
  }

  /** S12: writes the identity again if its file is missing or damaged. After an error, the caller finds it so again. */
  restore(): void {
    attempt(() => {
      if (!this.#closed && isIdentityDamaged(this.dir)) this.#write(this.#record);
    });
  }

  #writeAgain(): void {
    this.#retry = undefined;
    try {
      // If `identity` is missing, an `rm -rf` may be removing the directory, and a new file would make it fail.
      if (hasIdentity(this.dir)) this.#write(this.#record);
    } catch (error) {
      rethrowBug(error);
      // A timer has no caller for other errors. The next change, or the next write of the log, reports a broken disk.
      if (shortageOf(error) !== undefined)
        this.#retry = setTimeout(() => this.#writeAgain(), SHORTAGE_RETRY_MS).unref();
    }
  }

  /**
   * Creates the logs of all shards and stores the bootstrap record. Afterwards a missing log is an error. Must
   * be called before this process sends a message with its member id.
   *
   * @throws HoldfastError `FOREIGN` if the directory belongs to another cluster.
   */
  bootstrapCluster(bootstrap: BootstrapRecord): void {
    if (this.#closed) throw new HoldfastError('CLOSED', `${this.#path}: closed`);
    const before = this.#record.bootstrap;
    if (before !== null) {
      if (before.clusterId === bootstrap.clusterId) return;
      throw otherCluster(this.dir, before, bootstrap);
    }
    this.#checkDirectory();
    // The logs come first. After a crash in between, the identity has no bootstrap record, and the unused logs
    // are accepted and replaced. In the other order, the directory would look as if it had lost its logs.
    const { logId, shards } = bootstrap;
    for (let shard = 0; shard < shards; shard += 1) {
      LogFile.create(shardDirectory(this.dir, shard), { shard, clusterId: logId });
    }
    const record = { ...this.#record, bootstrap, members: bootstrap.members, version: bootstrap.version };
    this.#write(record);
    this.#record = record;
  }

  /**
   * Stores the bootstrap record of a recovery from a lost majority. The logs now belong to a new cluster,
   * which accepts their losses, so an earlier call of {@link lose} no longer applies.
   */
  rebootstrap(bootstrap: BootstrapRecord, members: readonly Member[]): void {
    const { lost: _, ...before } = this.#record;
    const record = { ...before, bootstrap, members };
    this.#write(record);
    this.#record = record;
  }

  /**
   * Records that acknowledged data is missing, so that the next {@link open} throws `LOST_STATE` with this
   * reason (rule I4). Errors are ignored, because the store is already faulted. Without the record, the
   * leader has to notice the loss again.
   */
  lose(reason: string): void {
    if (this.#closed) return;
    try {
      if (readRecord(this.#path)?.incarnation !== this.incarnation) return;
      const record = { ...this.#record, lost: reason };
      this.#write(record);
      this.#record = record;
    } catch (error) {
      logBug(error);
    }
  }

  /**
   * Closes the identity. `clean`: all logs were closed without an error, so their ends are stored. During
   * a shortage, the previous ends remain, which are still valid. Changes nothing if the directory was removed
   * or belongs to another store now. Idempotent.
   */
  close(clean: boolean, settledTerms?: SettledTerms): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#retry);
    const { bootstrap } = this.#record;
    if (!clean || bootstrap === null) return;
    try {
      // A damaged file is replaced, because the next start would refuse it.
      if (unlessCorrupt(() => readRecord(this.#path)?.incarnation !== this.incarnation)) return;
      const { dir } = this;
      const ends = shardsOf(bootstrap).map((shard) => readWatermark(shardDirectory(dir, shard)).position);
      this.#write({ ...this.#record, ends, settledTerms });
    } catch (error) {
      if (shortageOf(error) === undefined && !(error instanceof MovedError)) throw error;
    }
  }
}

const shardsOf = ({ shards }: BootstrapRecord): number[] =>
  Array.from({ length: shards }, (_, shard) => shard);

/** V8: runs at every start and promotion, because a worker of an earlier release may have been active meanwhile. */
function migrateFiles(dir: string, { bootstrap }: IdentityRecord): void {
  if (bootstrap === null) {
    // An interrupted first start leaves unused logs, and no snapshot.
    for (const folder of shardFolders(dir)) migrateSegments(folder);
    return;
  }
  for (const shard of shardsOf(bootstrap))
    migrateShard({ dir: shardDirectory(dir, shard), shard, clusterId: bootstrap.logId });
}

function newRecord(own: Pick<IdentityRecord, 'name' | 'incarnation' | 'bootId'>): IdentityRecord {
  const { name, incarnation, bootId } = own;
  return { name, incarnation, bootstrap: null, members: [], ends: [], bootId };
}

function writeRecord(path: string, identity: IdentityRecord): void {
  const checksum = checksumOf(FORMAT, identity);
  replaceFile(path, `${JSON.stringify({ format: FORMAT, checksum, identity }, null, 2)}\n`);
}

/** JSON preserves the order of keys, so a stored record has the same checksum after it was read. */
function checksumOf(format: unknown, identity: unknown): string {
  return createHash('sha256')
    .update(JSON.stringify([format, identity]))
    .digest('hex');
}

function readRecord(path: string): IdentityRecord | undefined {
  let text: string;
  try {
    text = retryWhileBusySync(() => readFileSync(path, 'utf8'));
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw fileError('read', path, error);
    refuseUnreadableStore(dirname(path));
    return undefined;
  }
  const file: { format?: unknown; checksum?: unknown; identity?: unknown } | null | undefined =
    parseJson(text);
  if (file === undefined) {
    throw beyondRepair(`${path}, offset 0: the identity of the peer is damaged, it is not valid JSON`);
  }
  if (file?.checksum !== checksumOf(file?.format, file?.identity)) {
    throw beyondRepair(`${path}, offset 0: the identity of the peer is damaged, its checksum is wrong`);
  }
  if (file.format !== FORMAT) throw newerFormat(path, Number(file.format));
  return migrateIdentity(file.identity) as IdentityRecord;
}

/** Returns the bootstrap record in a data directory, or undefined if it has none. Changes no file. */
export function readBootstrap(dir: string): BootstrapRecord | undefined {
  return readRecord(join(dir, IDENTITY_FILE))?.bootstrap ?? undefined;
}

/** Returns the name of the peer in a data directory, or undefined if it has no identity. Changes no file. */
export function readName(dir: string): string | undefined {
  return readRecord(join(dir, IDENTITY_FILE))?.name;
}

/** Whether the last active process of a data directory has finished `close()` without a fault. Needs no lock. */
export function isClosedCleanly(dir: string): boolean {
  return attempt(() => readRecord(join(dir, IDENTITY_FILE)))?.settledTerms !== undefined;
}

/** The member of a data directory, as a process without the lock sees it. */
export interface StoredIdentity extends Pick<Member, 'name' | 'id'> {
  readonly bootstrap: BootstrapRecord;
  readonly members: readonly Member[];
}

/**
 * Returns undefined if the directory belongs to no cluster yet. Changes no file, and needs no lock.
 *
 * @throws HoldfastError `FOREIGN` if `options` contradict the directory; `CORRUPT`; `VERSION`; `IO`.
 */
export function readIdentity(dir: string, options?: IdentityOptions): StoredIdentity | undefined {
  const record = readRecord(join(dir, IDENTITY_FILE));
  if (!record?.bootstrap) return undefined;
  if (options !== undefined) refuseForeign(dir, record, options);
  const { name, incarnation, bootstrap, members } = record;
  return { name, id: memberIdOf(incarnation), bootstrap, members };
}

/** Returns the bootstrap record of an identity, or undefined if there is none that can be read. */
function readableBootstrap(path: string): BootstrapRecord | undefined {
  try {
    return readRecord(path)?.bootstrap ?? undefined;
  } catch (error) {
    // A lack of descriptors or memory is no damage. The file may be intact and belong to another cluster, and
    // its logs must then not be moved away.
    if (shortageOf(error) !== undefined) throw error;
    return rethrowBug(error);
  }
}

/**
 * Throws `CORRUPT` if `matters` returns true for any log, or for old files of {@link Identity.replace}. The
 * caller has found no identity that accounts for them. Such a directory must not pass for an empty one,
 * because its peer could then help to bootstrap a new, empty cluster.
 */
function refuseLogs(dir: string, reason: string, matters: (log: string) => boolean): void {
  const logs = readdirSync(dir).filter((name) => shardName.test(name) || lostName.test(name));
  const log = logs.map((name) => join(dir, name)).find(matters);
  if (log !== undefined)
    throw beyondRepair(`${join(dir, IDENTITY_FILE)}, offset 0: ${reason}, but ${log} exists`);
}

/** Throws `CORRUPT` if `dir`, which has no identity file, has logs. */
export function refuseOrphanedLogs(dir: string): void {
  refuseLogs(dir, `${join(dir, IDENTITY_FILE)} is missing`, () => true);
}

/** Throws if an operator must act before any store can start in `dir`. Changes no file, and needs no lock. */
export function checkStartable(dir: string, isLossy = false): void {
  refuseUnfinishedRecovery(dir);
  checkFileNames(dir);
  if (!isLossy) refuseRescued(dir);
}

/**
 * Throws if creating a store from an RDB file was interrupted in `dir`. The directory would otherwise start an
 * empty cluster, although the operator expects the data of the RDB file.
 */
function refuseUnfinishedRecovery(dir: string): void {
  const staging = join(dir, RECOVERY_STAGING);
  if (!existsSync(staging)) return;
  const text = `${staging} exists, so \`holdfast rdb restore --dir\` or \`holdfast recover --rdb\` has not finished`;
  throw new HoldfastError('IO', `${text}: rerun that command, or use an empty directory`);
}

/** Tells the operator what to do about a rescue file. */
export function rescueAdvice(dir: string): string {
  const text = `The data in memory was saved in ${join(dir, RESCUE_FILE)}`;
  const advice = `${text}: stop the application, run \`holdfast recover ${shellWord(dir)}\`, and start it again`;
  const earlier = (attempt(() => readdirSync(dir)) ?? []).filter((name) => earlierRescueName.test(name));
  return [advice, ...earlier.map((name) => earlierRescueAdvice(join(dir, name)))].join('. ');
}

function earlierRescueAdvice(path: string): string {
  const store = `${path}-store`;
  const move = `mkdir ${shellWord(store)} && mv ${shellWord(path)} ${shellWord(join(store, RESCUE_FILE))}`;
  return `The earlier rescue file ${path} may have other writes. ${separateStoreAdvice(store, move)}`;
}

/** Tells the operator how to read a rescue file in `dir` that no store will continue from. `first` is a command that puts it there. */
export function separateStoreAdvice(dir: string, first?: string): string {
  const command = `${first ? `${first} && ` : ''}holdfast recover ${shellWord(dir)} --ignore-archive`;
  return `To make a separate store of it, run \`${command}\`. Do not give that store the backup option of the original, whose backups it could replace`;
}

/** Even logs that look intact may be older than the rescue file, and new writes would make the two diverge (rule S11). */
function refuseRescued(dir: string): void {
  if (!hasRescue(dir)) return;
  const text = `the store in ${dir} has stopped because of damaged files`;
  throw new DamageError('CORRUPT', text, `. ${rescueAdvice(dir)}`);
}

/** Replaces a damaged or missing identity for `holdfast recover`, which then makes the new incarnation the only voter. */
export function restoreIdentity(dir: string, { name, bootstrap, members }: Omit<StoredIdentity, 'id'>): void {
  const path = join(dir, IDENTITY_FILE);
  if (unlessCorrupt(() => readRecord(path)) !== undefined) return;
  const made = newRecord({ name, incarnation: randomBytes(16).toString('hex'), bootId: readBootId() });
  writeRecord(path, { ...made, bootstrap, members, version: bootstrap.version });
}

/**
 * Whether the logs may lack acknowledged entries (rule P2). With `fsync: 'everysec'`, the watermark of an
 * open log contains the boot id, and a clean close removes it. If it names an earlier boot, the system went
 * down with writes in the page cache. The stored flag keeps this result until the peer has caught up, because
 * opening a log overwrites the boot id.
 */
function isIncomplete(dir: string, { bootstrap, incomplete }: IdentityRecord, bootId: string): boolean {
  const bootOf = (shard: number) =>
    unlessCorrupt(() => readWatermark(shardDirectory(dir, shard)))?.unsyncedBoot ?? bootId;
  return incomplete || (bootstrap !== null && shardsOf(bootstrap).some((shard) => bootOf(shard) !== bootId));
}

/**
 * Compares the watermarks of all logs with their ends at the last clean shutdown. Recovery compares each log
 * only with its own watermark. It would not notice that both were replaced by an older copy of the shard's
 * directory.
 */
function checkLogs(dir: string, { bootstrap, ends, lost }: IdentityRecord, isLossy: boolean): void {
  if (lost !== undefined && !isLossy) throw new HoldfastError('LOST_STATE', lost);
  if (bootstrap === null) {
    // A crash during the first start can leave logs that were never used.
    refuseLogs(dir, `${join(dir, IDENTITY_FILE)} belongs to no cluster`, (log) => LogFile.isUsed(log));
    return;
  }
  for (const shard of shardsOf(bootstrap)) checkLogEnd(shardDirectory(dir, shard), ends[shard]);
}

/** Throws `CORRUPT` if the log in `dir` is older than `end`, its end at the last clean shutdown. */
export function checkLogEnd(dir: string, end: LogPosition | undefined): void {
  const { position } = readWatermark(dir);
  if (end === undefined || reaches(position, end)) return;
  const text = `the log ended at byte ${end.bytes} of file ${end.sequence} when it was closed, but has changed since`;
  throw corrupt(dir, 0, text);
}

function isOnlyVoter({ incarnation, members }: IdentityRecord): boolean {
  const voters = members.filter(({ id }) => id !== 0);
  return voters.length === 1 && voters[0]?.id === memberIdOf(incarnation);
}

/** Whether a log that is durable up to `position` can contain a log that ended at `end`. */
function reaches(position: LogPosition, end: LogPosition): boolean {
  if (position.sequence !== end.sequence) return position.sequence > end.sequence;
  return position.bytes > end.bytes || (position.bytes === end.bytes && position.crc === end.crc);
}

function otherCluster(dir: string, before: BootstrapRecord, { clusterId }: BootstrapRecord): HoldfastError {
  const reason = `belongs to cluster ${before.clusterId} already, not to ${clusterId}`;
  return new HoldfastError('FOREIGN', `${dir} ${reason}`);
}

/** Whether no other member exists that could know the directory by its name. Its store can then take a new one. */
function isSingleStore({ members, incarnation }: IdentityRecord): boolean {
  return members.length === 1 && members[0]?.id === memberIdOf(incarnation);
}

function refuseForeign(dir: string, record: IdentityRecord, options: IdentityOptions): void {
  const { name, bootstrap } = record;
  if (name !== options.name && !isSingleStore(record)) {
    const reason = options.isUnnamed
      ? `but the name option is missing; set name (--name) to ${name}`
      : `not to ${options.name}; correct name or dir. A new peer needs a directory of its own, and copies the data`;
    throw new HoldfastError('FOREIGN', `${dir} belongs to peer ${name}, ${reason}`);
  }
  if (bootstrap === null || options.expected === undefined) return;
  const { shards, copies, limits } = options.expected;
  if (bootstrap.shards !== shards) {
    const reason = `belongs to a cluster with shards: ${bootstrap.shards}, which cannot be changed to ${shards}`;
    throw new HoldfastError('FOREIGN', `${dir} ${reason}`);
  }
  if (bootstrap.copies !== copies) {
    const reason = `belongs to a cluster with ${copiesText(bootstrap.copies)}, which cannot be changed to ${copiesText(copies)}`;
    throw new HoldfastError('FOREIGN', `${dir} ${reason}. Restore an RDB file into a new cluster instead`);
  }
  const differing = limits && differingLimit(bootstrap.limits, limits);
  if (differing !== undefined) {
    const { name, left, right } = differing;
    const reason = `belongs to a cluster with limits.${name}: ${left}, which cannot be changed to ${right}`;
    throw new HoldfastError('FOREIGN', `${dir} ${reason}`);
  }
}

/** Describes the option `copies` in an error. */
export function copiesText(copies: number | undefined): string {
  return copies === undefined ? 'full copies' : `copies: ${copies}`;
}
