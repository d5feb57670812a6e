/** Common code of the commands for an archive. */

import { performance } from '../../base/timers.ts';
import { Archive } from '../../cluster/archive/archive.ts';
import { silenceLeftMs } from '../../cluster/archive/one-writer.ts';
import { openStorage } from '../../cluster/archive/storage/index.ts';
import { withRetries } from '../../cluster/archive/storage/retrying.ts';
import type { ObjectStorage } from '../../cluster/archive/storage/storage.ts';
import { type StoredTimeline, Timelines } from '../../cluster/archive/timelines.ts';
import { refuseNewer } from '../../disk/entry-version.ts';
import { native } from '../../native/addon.ts';
import type { StorageOptions } from '../../options/backup.ts';
import { BACKUP_OPTIONS } from '../../options/backup-rows.ts';
import { variableOf } from '../../options/flags.ts';
import { asUsage, UsageError } from '../common/failure.ts';
import { runTool, type WorkOptions } from '../rdb/run.ts';

/** The flags that select the server of an archive, and the timeline in it. */
export interface ArchiveFlags {
  endpoint?: string | undefined;
  region?: string | undefined;
  timeline?: number;
  /** Whether the command works without knowing the newest state, because it gives that up or reports the damage itself. */
  acceptsLoss?: boolean;
}

/** Checks the location as `open()` does. An empty variable counts as missing. */
function storageOptionsOf(archive: string | undefined, { endpoint, region }: ArchiveFlags): StorageOptions {
  const variable = variableOf(BACKUP_OPTIONS.archive.flag);
  const location = archive ?? (process.env[variable] || undefined);
  if (location === undefined)
    throw new UsageError(
      `name the archive as the first argument, or in ${variable} (see holdfast backups --help)`,
    );
  return {
    archive: BACKUP_OPTIONS.archive.kind.check(location, 'the archive', 'data'),
    endpoint: endpoint ? BACKUP_OPTIONS.endpoint.kind.check(endpoint, '--endpoint', 'data') : undefined,
    region: region ? BACKUP_OPTIONS.region.kind.check(region, '--region', 'data') : undefined,
  };
}

/**
 * Throws `VERSION` if a later release has written the present timeline, even if the cluster upgraded after it began. This
 * must precede reading any entry: one in a later layout would look damaged, and `rewind --latest` would discard it.
 */
async function refuseNewerArchive(timelines: Timelines): Promise<void> {
  const { timeline } = timelines.present;
  const versions = await Promise.all(
    timelines.historiesOf(timeline).map((history) => history.newestVersion(timeline.number)),
  );
  refuseNewer(Math.max(timeline.version, ...versions), native.clusterVersions, timelines.objects.location);
}

/** Runs a command on the storage of an archive. A signal also aborts in-flight requests. */
export async function withStorage<T>(
  verb: string,
  archive: string | undefined,
  flags: ArchiveFlags,
  work: (storage: ObjectStorage, options: StorageOptions, watched: WorkOptions) => Promise<T>,
): Promise<T> {
  const options = await asUsage(() => storageOptionsOf(archive, flags));
  return runTool({ verb, path: options.archive }, async (watched) => {
    const storage = withRetries(await openStorage(options), watched.signal, performance);
    watched.signal.addEventListener('abort', () => storage.close());
    try {
      watched.signal.throwIfAborted();
      return await work(storage, options, watched);
    } finally {
      storage.close();
    }
  });
}

/** Like {@link withStorage}, for an archive that must exist. */
export function withArchive<T>(
  verb: string,
  archive: string | undefined,
  flags: ArchiveFlags,
  work: (timelines: Timelines, watched: WorkOptions) => Promise<T>,
): Promise<T> {
  return withStorage(verb, archive, flags, async (storage, options, watched) => {
    const objects = await new Archive(storage, { ...options, mustExist: true, readOnly: false }).open();
    const timelines = await Timelines.read(objects);
    await refuseNewerArchive(timelines);
    if (timelines.damage !== undefined && !flags.acceptsLoss) throw timelines.damage;
    return work(timelines, watched);
  });
}

/** Whether the owner wrote a manifest recently. Uses the local clock, because reading the archive's takes a write. */
export function mayRun({ timeline, manifest, storedAtMs }: StoredTimeline): boolean {
  const silentMs = native.wallMs() - (manifest?.storedAtMs ?? storedAtMs);
  return !manifest?.isClosed && silenceLeftMs({ newest: timeline, manifest }, silentMs) > 0;
}
