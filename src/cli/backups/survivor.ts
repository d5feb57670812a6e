/** Keeps `holdfast recover` from silently going back behind the archive (rule B6). */

import { HoldfastError } from '../../base/errors.ts';
import { hasRequired, judge, requiredEntryId, supersededBy } from '../../cluster/archive/one-writer.ts';
import type { Timelines } from '../../cluster/archive/timelines.ts';
import { howToChoose, whoHasContinued } from '../../cluster/backup/ownership-messages.ts';
import { ArchivedShard } from '../../cluster/backup/tools/archived-shard.ts';
import { timeText } from '../../cluster/backup/tools/moments.ts';
import type { RecoveredShard, RecoverOptions } from '../../cluster/offline/recover.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { mayHaveArchive, readKnownArchive } from '../../disk/known-archive.ts';
import type { StorageOptions } from '../../options/backup.ts';
import { withArchive } from './run.ts';

const IGNORE_ARCHIVE = 'To recover this peer regardless of the archive, retry with --ignore-archive';

/** The flags of `holdfast recover` that name the archive. */
export interface SurvivorArchiveFlags {
  backupArchive?: string;
  backupEndpoint?: string;
  backupRegion?: string;
  ignoreArchive?: boolean;
}

/**
 * Returns the check of the survivor in `dir` against its archive, which the directory knows unless the flags name it. An
 * archive that cannot be read also fails the check.
 */
export function survivorCheck(dir: string, flags: SurvivorArchiveFlags): RecoverOptions['check'] {
  if (flags.ignoreArchive) return undefined;
  return async (bootstrap, shards) => {
    const storage = storageOf(dir, bootstrap, flags);
    if (storage === undefined) return;
    await withArchive('reading', storage.archive, storage, (timelines) => {
      refuseSuperseded(timelines, bootstrap);
      return refuseOlder(timelines, bootstrap, shards);
    }).catch((error) => {
      if (!(error instanceof HoldfastError)) throw error;
      const moved = flags.backupArchive ? '' : ' If the archive has moved, name it with --backup-archive.';
      throw new HoldfastError(error.code, `${error.message}.${moved} ${IGNORE_ARCHIVE}`, { cause: error });
    });
  };
}

/** Returns undefined for a store without an archive. Throws `ARCHIVE` if it has one at an unknown location. */
function storageOf(
  dir: string,
  bootstrap: BootstrapRecord,
  { backupArchive: archive, backupEndpoint: endpoint, backupRegion: region }: SurvivorArchiveFlags,
): StorageOptions | undefined {
  if (archive) return { archive, endpoint, region };
  const known = readKnownArchive(dir);
  if (known?.logId === bootstrap.logId)
    return { archive: known.archive, endpoint: endpoint || known.endpoint, region: region || known.region };
  if (!mayHaveArchive(dir, bootstrap)) return undefined;
  const text = `the store in ${dir} has had backups, and would replace them even if this is an old copy of its directory`;
  const remedy = 'To check that first, retry with --backup-archive and the value of backup.archive';
  throw new HoldfastError('ARCHIVE', `${text}. ${remedy}. ${IGNORE_ARCHIVE}`);
}

/** B5: the recovered peer would refuse to start, so the operator has to learn that before the directory changes. */
function refuseSuperseded({ objects, present }: Timelines, bootstrap: BootstrapRecord): void {
  const state = {
    archiveId: objects.id,
    newest: present.timeline,
    manifest: present.manifest,
    isGranted: false,
  };
  const verdict = judge(state, {
    bootstrap,
    directoryId: undefined,
    knowsRun: () => false,
    descendsFrom: () => undefined,
    silentMs: 0,
    renewals: 0,
  });
  const why = supersededBy(verdict);
  if (why === undefined) return;
  const text = `${objects.location} no longer continues the data in this directory, because ${whoHasContinued(state, why)}`;
  throw new HoldfastError('ARCHIVE', `${text}. ${howToChoose(why)}`);
}

async function refuseOlder(
  timelines: Timelines,
  { clusterId, ancestors = [] }: BootstrapRecord,
  ends: readonly RecoveredShard[],
): Promise<void> {
  const { timeline, manifest } = timelines.present;
  if (manifest === undefined || ![clusterId, ...ancestors].includes(timeline.owner?.clusterId ?? '')) return;
  for (const { shard, history } of ends) {
    const progress = manifest.shards[shard];
    if (progress === undefined || hasRequired(history, progress, manifest.isClosed)) continue;
    const due = requiredEntryId(progress, manifest.isClosed);
    const [newest] = (await ArchivedShard.allOf(timelines, undefined)[shard]?.spans()) ?? [];
    const text = `the log of shard ${shard} ends at entry ${history.last.index}, but its cluster has committed entry ${due.index} of term ${due.term}, which that log does not have`;
    const until =
      newest?.untilMs === undefined
        ? 'has none of its writes'
        : `is complete until ${timeText(newest.untilMs)}`;
    const remedy =
      'If the archive is newer than every survivor, restore it instead: stop all peers, move their directories aside, and start them again';
    throw new HoldfastError(
      'ARCHIVE',
      `${text}. The archive ${timelines.objects.location} ${until}. ${remedy}`,
    );
  }
}
