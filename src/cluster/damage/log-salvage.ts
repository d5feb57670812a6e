/**
 * Rebuilds the log of a shard from its intact part, for `holdfast recover` (section 2.17). This module picks the newest intact
 * snapshot and keeps the previous files. `native/src/disk/salvage.rs` finds the entries that continue the snapshot.
 */

import { closeSync, fdatasyncSync, linkSync, openSync, readSync } from 'node:fs';
import { basename, join } from 'node:path';
import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { onLogFiles } from '../../disk/disk-errors.ts';
import { fileError, isPresent, makeDirectory, syncDirectory, writeAll } from '../../disk/durable-file.ts';
import { contentOf, type LogLocation } from '../../disk/log-content.ts';
import { SnapshotFiles } from '../../disk/snapshot-files.ts';
import type { StoredEntries } from '../../disk/stored-entries.ts';
import { type LogPosition, native } from '../../native/addon.ts';
import { openPrivateSync } from '../../platform/private-files.ts';
import type { EntryId, HardState } from '../../raft/types.ts';

/** The part of a log that can be kept. */
export interface Salvaged {
  readonly hardState: HardState;
  /** The newest intact snapshot. */
  readonly base: EntryId;
  /** The entries after it. */
  readonly entries: StoredEntries;
  /** How many bytes the log is known to have had after these entries. It may have had more. */
  readonly missingBytes: number;
}

const COPY_BYTES = 1024 * 1024;
const NO_SNAPSHOT: EntryId = { index: 0, term: 0 };

/**
 * Returns undefined if neither a snapshot nor the start of the log is left. Changes no log file and no snapshot.
 *
 * @param closedAt - The end of the log at the last clean shutdown.
 */
export async function readSalvage(
  location: LogLocation,
  closedAt: LogPosition | undefined,
  isIntact: (snapshotPath: string) => Promise<boolean>,
): Promise<Salvaged | undefined> {
  const { dir } = location;
  if (!isPresent(dir)) return undefined;
  const base = await newestIntact(dir, isIntact);
  const found = onLogFiles(() => native.logReadSalvage(location, base, closedAt));
  if (found === null) return undefined;
  const { hardState, entries } = contentOf(found.content, location);
  return { hardState, base, entries, missingBytes: found.missingBytes };
}

async function newestIntact(dir: string, isIntact: (path: string) => Promise<boolean>): Promise<EntryId> {
  for (const { path, entryId: base } of SnapshotFiles.open(dir).list()) if (await isIntact(path)) return base;
  return NO_SNAPSHOT;
}

/**
 * Saves the files of the shard in `keptIn`, and then replaces its log by `salvaged`. The watermark switches to the new
 * log in one step. After a crash before that, the shard is still damaged, and can be salvaged again.
 *
 * @throws HoldfastError `IO`
 */
export function writeSalvage(location: LogLocation, { entries }: Salvaged, keptIn: string): void {
  try {
    keepFiles(location.dir, keptIn);
  } catch (error) {
    throw error instanceof HoldfastError ? error : fileError('rebuild the log in', location.dir, error);
  }
  onLogFiles(() => native.logWriteSalvage(location, entries.native));
}

function keepFiles(dir: string, keptIn: string): void {
  makeDirectory(keptIn);
  const snapshots = SnapshotFiles.open(dir)
    .list()
    .map(({ path }) => path);
  const { segments, watermark } = onLogFiles(() => native.logPaths(dir));
  const keptPath = (path: string) => join(keptIn, basename(path));
  // Only the watermark is changed in place. For the other files a link is enough, and needs no space.
  for (const path of [...snapshots, ...segments])
    if (!tryLink(path, keptPath(path))) copyDurably(path, keptPath(path));
  if (watermark !== undefined) copyDurably(watermark, keptPath(watermark));
  syncDirectory(keptIn);
}

/** Copies in pieces, because a snapshot can be too large for one buffer. */
function copyDurably(from: string, to: string): void {
  const piece = Buffer.allocUnsafe(COPY_BYTES);
  const source = openSync(from, 'r');
  let target: number | undefined;
  try {
    target = openPrivateSync(to, 'w');
    for (let at = 0, bytes = 1; bytes > 0; at += bytes) {
      bytes = readSync(source, piece, 0, piece.length, at);
      writeAll(target, piece.subarray(0, bytes), at);
    }
    fdatasyncSync(target);
  } finally {
    closeSync(source);
    if (target !== undefined) closeSync(target);
  }
}

/** Returns false on a file system without hard links. */
function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch (error) {
    rethrowBug(error);
    return false;
  }
}
