/**
 * The file `rescue`, in which a store without peers saves its memory before it faults because of damaged files (rule S11).
 * It contains a snapshot of each shard, one after the other, and then a line of JSON that describes them.
 */

import { closeSync, createReadStream, fstatSync, readSync } from 'node:fs';
import { link } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import { digestOf } from '../../base/digest.ts';
import { parseJson } from '../../base/json-shape.ts';
import { codeOf } from '../../base/kinds.ts';
import { fileError, isPresent, newerFormat } from '../../disk/durable-file.ts';
import { EARLIER_RESCUE, RESCUE_FILE, type StoredIdentity } from '../../disk/identity.ts';
import { native } from '../../native/addon.ts';
import { fsyncDirectory, NO_LINKS, removeLeftover, rename } from '../../platform/files.ts';
import { ofFile } from '../../platform/new-file.ts';
import { openPrivate, openPrivateSync } from '../../platform/private-files.ts';
import type { EntryId } from '../../raft/types.ts';

const FORMAT = 1;
/** The size of each read. The last line always fits into one. */
export const CHUNK_BYTES = 1024 * 1024;
/** A single sync of a large file would look like a stall. */
const SYNC_BYTES = 16 * 1024 * 1024;

/** Where the snapshot of a shard is in the file. */
export interface RescuedShard {
  readonly entryId: EntryId;
  readonly offset: number;
  readonly bytes: number;
}

/** Describes a rescue file. It repeats the identity, whose file may be among the damaged ones. */
export interface RescueRecord extends Omit<StoredIdentity, 'id'> {
  readonly shards: readonly RescuedShard[];
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The snapshot of a shard, as it is written to the file. */
export interface ShardSnapshot {
  readonly entryId: EntryId;
  readonly chunks: Chunks;
}

const rescuePath = (dir: string): string => join(dir, RESCUE_FILE);

/**
 * Returns undefined if the file is missing, or its last line is damaged. Each snapshot has a checksum of its own.
 *
 * @throws HoldfastError `IO`, `VERSION`
 */
export function readRescue(dir: string): RescueRecord | undefined {
  if (!isPresent(rescuePath(dir))) return undefined;
  const end = Buffer.concat([...readRescued(dir)]);
  const line = end.subarray(end.lastIndexOf('\n') + 1).toString();
  const { format, checksum, rescue } = parseJson(line) ?? {};
  if (checksum !== digestOf([format, rescue])) return undefined;
  if (format !== FORMAT) throw newerFormat(rescuePath(dir), format);
  return rescue;
}

/** Yields the snapshot of a shard, or without `shard` the end of the file. */
export function* readRescued(dir: string, shard?: RescuedShard): Generator<Buffer> {
  let fd: number | undefined;
  try {
    fd = openPrivateSync(rescuePath(dir), 'r');
    const end = shard ? shard.offset + shard.bytes : fstatSync(fd).size;
    for (
      let at = shard?.offset ?? Math.max(0, end - CHUNK_BYTES), bytes = 1;
      at < end && bytes > 0;
      at += bytes
    ) {
      const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, end - at));
      bytes = readSync(fd, chunk, 0, chunk.length, at);
      yield chunk.subarray(0, bytes);
    }
  } catch (error) {
    throw fileError('read', rescuePath(dir), error);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/**
 * Gives the rescue file, if there is one, a second name that no later rescue replaces. If it lost its first name, a crash
 * before the new file has that name would let the store start from its older logs.
 */
async function keepEarlier(dir: string): Promise<void> {
  const path = rescuePath(dir);
  if (!isPresent(path)) return;
  const kept = join(dir, `${EARLIER_RESCUE}${Math.floor(native.wallMs())}`);
  await ofFile(path, async () => {
    await link(path, kept).catch((error) => {
      if (!NO_LINKS.includes(codeOf(error) ?? '')) throw error;
      return writeChunks(createReadStream(path), kept);
    });
    await fsyncDirectory(dir);
  });
}

/** Options of {@link writeRescue}. */
interface RescueOptions {
  /** Whether the new file has all the writes of the existing one. Otherwise that one is kept under another name. */
  readonly includesEarlier: boolean;
  /** Receives the bytes written so far, and may throw to abort. */
  readonly onProgress: (bytes: number) => void;
}

/** Writes the rescue file, which appears only once it is complete. */
export async function writeRescue(
  dir: string,
  { name, bootstrap, members }: Omit<RescueRecord, 'shards'>,
  snapshots: readonly ShardSnapshot[],
  { includesEarlier, onProgress }: RescueOptions,
): Promise<void> {
  async function* content(): AsyncGenerator<Uint8Array> {
    const shards: RescuedShard[] = [];
    let end = 0;
    for (const { entryId, chunks } of snapshots) {
      const offset = end;
      for await (const chunk of chunks) {
        yield chunk;
        end += chunk.length;
        onProgress(end);
      }
      shards.push({ entryId, offset, bytes: end - offset });
    }
    const rescue: RescueRecord = { name, bootstrap, members, shards };
    yield Buffer.from(
      `\n${JSON.stringify({ format: FORMAT, checksum: digestOf([FORMAT, rescue]), rescue })}`,
    );
  }
  // Unlike other drafts, this one is not written again if a clean-up of `*.tmp` deletes it.
  await publishChunks(content(), `${rescuePath(dir)}-draft`, rescuePath(dir), async () => {
    if (!includesEarlier) await keepEarlier(dir);
    return true;
  });
}

/** Writes the private file `draft`, and durably renames it to `path` if it `isValid`. Resolves to whether it was. */
export async function publishChunks(
  chunks: Chunks,
  draft: string,
  path: string,
  isValid = async (_draft: string) => true,
): Promise<boolean> {
  try {
    await ofFile(draft, () => writeChunks(chunks, draft));
    if (!(await isValid(draft))) return false;
    await ofFile(path, () => rename(draft, path).then(() => fsyncDirectory(dirname(path))));
    return true;
  } finally {
    attempt(() => removeLeftover(draft));
  }
}

async function writeChunks(chunks: Chunks, path: string): Promise<void> {
  removeLeftover(path);
  const file = await openPrivate(path, 'w');
  try {
    let unsyncedBytes = 0;
    for await (const chunk of chunks) {
      await file.writeFile(chunk);
      unsyncedBytes += chunk.length;
      if (unsyncedBytes < SYNC_BYTES) continue;
      unsyncedBytes = 0;
      await file.sync();
    }
    await file.sync();
  } finally {
    await file.close();
  }
}
