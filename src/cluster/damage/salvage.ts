/** For `holdfast recover`: keeps as much of a shard as its snapshots, its log and the rescue file allow (section 2.17). */
import { lstatSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { beyondRepair, isPresent, unlessCorrupt } from '../../disk/durable-file.ts';
import {
  type BootstrapRecord,
  checkLogEnd,
  hasRescue,
  RESCUE_FILE,
  shardDirectory,
} from '../../disk/identity.ts';
import { LogFile, readWatermark } from '../../disk/log-file.ts';
import { endOf, includes, type LogHistory, withLogTerms } from '../../disk/log-history.ts';
import { linkOtherSnapshots } from '../../disk/migration.ts';
import { isCopy } from '../../disk/needed-files.ts';
import { SnapshotFiles, snapshotPath } from '../../disk/snapshot-files.ts';
import type { LogPosition } from '../../native/addon.ts';
import { isSameFile } from '../../platform/files.ts';
import { readBootId } from '../../platform/system.ts';
import { checkRdb } from '../../rdb/check.ts';
import { readSalvage, type Salvaged } from './log-salvage.ts';
import { publishChunks, type RescuedShard, readRescued } from './rescue-file.ts';
import { isOwnSnapshot, rescuedHistory, snapshotHistory } from './snapshot-history.ts';

/** The content of a log, or what is left of it. */
export interface ReadLog extends Pick<Salvaged, 'base' | 'entries'> {
  /** Set if the files were damaged or incomplete: the part that is kept, and the directory with the previous files. */
  readonly salvage?: Salvaged & { readonly keptIn: string };
  /**
   * Set if the directory had a rescue file. `complete`: together with the log, it has every write that reached the disk.
   * `partial`: the log may have had later ones. `outdated`: the other files have all its entries.
   */
  readonly rescue?: 'complete' | 'partial' | 'outdated' | 'unusable' | undefined;
}

interface ReadLogOptions {
  readonly dir: string;
  readonly shard: number;
  readonly bootstrap: BootstrapRecord;
  /** Where the log ended at the last clean shutdown. */
  readonly closedAt: LogPosition | undefined;
  /** The directory in which the original files of a damaged log will be kept. */
  readonly lost: string;
  /** The shard's snapshot in the rescue file. */
  readonly saved: RescuedShard | undefined;
}

/**
 * Reads the log of a shard, or its intact part if a normal start would refuse it. Changes no log file.
 *
 * If the log is damaged or shorter, the snapshot in the rescue file joins the shard's other snapshots. The salvage starts from
 * the newest intact one and adds the entries that continue it, so the result reaches at least as far as either source.
 */
export async function readLog({
  dir,
  shard,
  bootstrap,
  closedAt,
  lost,
  saved,
}: ReadLogOptions): Promise<ReadLog> {
  const location = { dir: shardDirectory(dir, shard), shard, clusterId: bootstrap.logId };
  const log = unlessCorrupt(() => {
    checkLogEnd(location.dir, closedAt);
    return LogFile.read(location, readBootId());
  });
  const isWhole = log && (log.base.index === 0 || (await isIntact(snapshotPath(location.dir, log.base))));
  if (!isWhole) await linkOtherSnapshots(location.dir, (file) => isOwnSnapshot(file, location));
  const kept = saved && (log ?? (await readSalvage(location, closedAt, isIntact)));
  const isCovered = saved && kept && (await includesRescued(dir, shard, kept, saved));
  const isBehind = log && saved && !isCovered;
  if (isWhole && isCovered) return { ...log, rescue: 'outdated' };
  const isExtracted = saved !== undefined && (await extract(dir, location.dir, saved));
  let rescue: ReadLog['rescue'] = hasRescue(dir) ? 'unusable' : undefined;
  if (isWhole && !isExtracted) return { ...log, rescue };
  if (!isExtracted) refuseBesideCopies(location.dir);
  const refuse = (reason: string) => beyondRepair(`${location.dir} is damaged or incomplete, and ${reason}`);
  if (bootstrap.copies !== undefined)
    throw refuse('with the copies option, its missing entries may have moved the shard to another member');
  const salvaged = await readSalvage(location, closedAt, isIntact);
  if (salvaged === undefined) throw refuse('has neither an intact snapshot nor the start of its log');
  if (isExtracted) {
    const isEndKnown = !isBehind && unlessCorrupt(() => readWatermark(location.dir)) !== undefined;
    if (salvaged.base.index > saved.entryId.index) rescue = 'outdated';
    else rescue = isEndKnown && salvaged.missingBytes === 0 ? 'complete' : 'partial';
  }
  return { ...salvaged, rescue, salvage: { ...salvaged, keptIn: shardDirectory(lost, shard) } };
}

/** A salvage drops writes, so the operator must first decide about files that may have them. */
function refuseBesideCopies(shardDir: string): void {
  const names = attempt(() => readdirSync(shardDir)) ?? [];
  const statOf = (name: string) => lstatSync(join(shardDir, name));
  const others = names.filter((name) => !isCopy(name)).map(statOf);
  // A hard link has nothing that the salvage does not read.
  const copies = names.filter(
    (name) => isCopy(name) && !others.some((other) => isSameFile(other, statOf(name))),
  );
  if (copies.length === 0) return;
  const text = `${shardDir} is damaged or incomplete, but these files in it may have the missing writes: ${copies.join(', ')}`;
  const remedy =
    'If one is an intact copy of a damaged or missing file, give it that name, and start the store. Otherwise move them out of the folder, and run the command again';
  throw new HoldfastError('NOT_ALLOWED', `${text}. ${remedy}`);
}

/** Returns the history of a log up to `lastIndex`. Without its snapshot, only the terms from `base` on are known. */
export async function historyOf(
  shardDir: string,
  { base, entries }: ReadLog,
  lastIndex: number,
): Promise<LogHistory> {
  const path = snapshotPath(shardDir, base);
  const snapshot = isPresent(path) ? await snapshotHistory(path, base) : undefined;
  const terms = withLogTerms(snapshot?.terms ?? [base], entries).filter(({ index }) => index <= lastIndex);
  return { terms, last: { index: lastIndex, term: entries.termAt(lastIndex) ?? base.term } };
}

/**
 * Returns true if `log` has all entries of the `saved` shard, and false if that has all entries of `log` or is damaged.
 *
 * Otherwise throws `NOT_ALLOWED`, because an index cannot tell which side matters (rule P6). An operator has moved the
 * rescue file away and has put it back later. The store may have served for a year meanwhile, or only elected a leader.
 */
async function includesRescued(
  dir: string,
  shard: number,
  log: ReadLog,
  saved: RescuedShard,
): Promise<boolean> {
  const shardDir = shardDirectory(dir, shard);
  const own = await historyOf(shardDir, log, log.entries.lastIndex);
  const rescued = await rescuedHistory(dir, saved);
  if (rescued === undefined) return false;
  if (includes(own, endOf(rescued))) return true;
  if (includes(rescued, endOf(own))) return false;
  const rescue = join(dir, RESCUE_FILE);
  const text = `the store has continued without ${rescue}, so that file and ${shardDir} each have entries that the other is missing`;
  const remedy = `To keep the writes since then, move ${rescue} out of ${dir}. To go back to the rescue file instead, move all shard folders out, and run the command again`;
  throw new HoldfastError('NOT_ALLOWED', `${text}. ${remedy}`);
}

/** Copies a snapshot from the rescue file into the directory of its shard. Resolves to false if it is damaged. */
function extract(dir: string, shardDir: string, saved: RescuedShard): Promise<boolean> {
  const files = SnapshotFiles.open(shardDir);
  return publishChunks(
    readRescued(dir, saved),
    files.draftPath(saved.entryId),
    files.path(saved.entryId),
    isIntact,
  );
}

async function isIntact(snapshot: string): Promise<boolean> {
  if (!isPresent(snapshot)) return false;
  try {
    await checkRdb(snapshot, { tmpDir: dirname(snapshot) });
    return true;
  } catch (error) {
    if (codeOf(error) === 'CORRUPT') return false;
    throw error;
  }
}
