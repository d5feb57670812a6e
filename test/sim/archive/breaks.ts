/** Deliberate defects in the uploads, the ownership, the restore and the retention. */
import { Archive, type Plan } from '../../../src/cluster/archive/archive.ts';
import { ShardHistory } from '../../../src/cluster/archive/history.ts';
import { archiveDamage, archiveError, Objects, unlessDamaged } from '../../../src/cluster/archive/objects.ts';
import { startAt } from '../../../src/cluster/archive/restore-plan.ts';
import { Expiry } from '../../../src/cluster/archive/retention.ts';
import { Admission } from '../../../src/cluster/backup/admission.ts';
import { Backups } from '../../../src/cluster/backup/backups.ts';
import { BootstrapCheck } from '../../../src/cluster/backup/bootstrap-check.ts';
import { Ownership } from '../../../src/cluster/backup/ownership.ts';
import { Restore } from '../../../src/cluster/backup/restore.ts';
import { SnapshotUpload } from '../../../src/cluster/backup/snapshot-upload.ts';
import { Uploader } from '../../../src/cluster/backup/uploader.ts';
import { type Defect, replace, together } from '../defect.ts';
import { Random } from '../random.ts';
import type { Swarm } from '../swarm.ts';
import { type ArchiveSwarm, backups } from './swarm.ts';

/** Returns schedules with these disasters and hardly any other fault, which find a defect soon. */
function narrowed(own: Partial<ArchiveSwarm>, shape: Parameters<typeof backups>[1]): Partial<Swarm> {
  const usual = { intervalMs: 300, retentionMs: 1e9, keptBytesMax: 1e9, latencyMs: 10, sites: 1 };
  return {
    ...backups(new Random(1), shape),
    archive: { ...usual, disasterEveryMs: 1_500, weights: {}, ...own },
    shards: 1,
    thinkMs: 50,
    snapshotLogBytes: 1e9,
    faultsMs: 15_000,
    faultEveryMs: 1e9,
    buggify: 0,
  };
}

const SINGLE = { hasDirectories: true, processes: 1 } as const;
const VOLATILE = { hasDirectories: false, processes: 3 } as const;
const BLACKOUTS = narrowed({ intervalMs: 200, weights: { blackout: 1, outage: 1 } }, SINGLE);
const LOSSES = narrowed({ disasterEveryMs: 5_000, weights: { loseSite: 1 } }, VOLATILE);
const COPIES = narrowed({ disasterEveryMs: 3_000, weights: { copyDirectory: 1 } }, SINGLE);
const RIVALS = narrowed({ sites: 2, weights: { siteOutage: 1 } }, SINGLE);

const EXPIRY = { ...narrowed({ retentionMs: 1_500, expiry: 'after' }, SINGLE), faultsMs: 1_000 };

const takesDenialForDamage = () =>
  replace(Objects.prototype, 'find', (original) => {
    return function (this: Objects, name) {
      return original.call(this, name).catch((error) => {
        throw error.code === 'ARCHIVE' ? archiveDamage(error.message) : error;
      });
    };
  });

/** Returns an `install` with which the retention also deletes the old objects in some timelines, whoever needs them. */
function prunesAll(isAffected: (timeline: number, owned: number) => boolean) {
  return () =>
    replace(Archive.prototype, 'prune', (original) => {
      return async function (this: Archive, target, retentionMs, nowMs) {
        await original.call(this, target, retentionMs, nowMs);
        const objects = await this.open();
        const cutoffMs = nowMs - retentionMs;
        const old = (await objects.storage.list('history/')).filter(({ name, storedAtMs }) => {
          const isChosen =
            name.includes('/shard-') && isAffected(Number(name.split('/')[1]), target.timeline);
          return isChosen && storedAtMs < cutoffMs;
        });
        await objects.storage.delete(old.map(({ name }) => name));
      };
    });
}

/** Plans a restore of whatever is left of the only shard. */
async function planOfRest(archive: Archive): Promise<Plan | undefined> {
  const { archiveId, newest: timeline, manifest } = await archive.readState();
  const point =
    timeline && (await new ShardHistory(await archive.open(), 0).newestRestorable(timeline.number));
  if (timeline === undefined || point === undefined) return undefined;
  const claim = { timeline: timeline.number + 1, afterManifest: manifest?.number ?? 0 };
  return { origin: { archiveId, restored: startAt([point], manifest), claim }, timeline };
}

export const ARCHIVE_DEFECTS = {
  'chain-continued-by-index': {
    text: 'B3: a process continues the newest object if its log has that index, whatever the term and the checksum',
    symptom: /real history/,
    install: () =>
      together(
        replace(Uploader.prototype, 'contains', () => {
          return function (this: Uploader, { index }) {
            return index <= this.status().applied.index;
          };
        }),
        replace(Archive.prototype, 'chain', (original) => {
          return async function (this: Archive, archiveId, place) {
            return { ...(await original.call(this, archiveId, place)), tipCrc: 0 };
          };
        }),
      ),
    swarm: BLACKOUTS,
  },
  'chain-with-highest-index': {
    text: 'B3: the history is the chain that ends at the highest index',
    symptom: /archived writes/,
    install: () =>
      replace(ShardHistory.prototype, 'tip', (original) => {
        return async function (this: ShardHistory, timeline) {
          const ends = (await this.all(timeline)).map(({ end }) => end);
          const end = ends.sort((left, right) => left.index - right.index).at(-1);
          return end ? { timeline, end, index: end.index } : original.call(this, timeline);
        };
      }),
    swarm: BLACKOUTS,
  },
  'claim-without-right': {
    text: 'B4: a cluster that has lost its archive begins the next timeline by itself',
    symptom: /living owner|own it first/,
    install: () =>
      replace(Ownership.prototype, 'judge', (original) => {
        return function (this: Ownership, state, claimant) {
          const isGranted = state.newest?.owner?.clusterId !== claimant.bootstrap?.clusterId;
          return original.call(this, { ...state, isGranted }, claimant);
        };
      }),
    swarm: RIVALS,
  },
  'claim-after-new-status': {
    text: 'B4: a restored cluster begins its timeline although the owner has stored a manifest since the bootstrap',
    symptom: /living owner/,
    install: () =>
      replace(Ownership.prototype, 'judge', (original) => {
        return function (this: Ownership, state, claimant) {
          const isNext = claimant.bootstrap?.origin?.claim?.timeline === (state.newest?.number ?? 0) + 1;
          const start = claimant.bootstrap?.origin?.restored ?? 'empty';
          return isNext ? { kind: 'begin', start, isForced: true } : original.call(this, state, claimant);
        };
      }),
    // The restore has to take long enough for the owner to return.
    swarm: { ...RIVALS, apply: { slowChance: 1, slowMs: 20 } },
  },
  'cluster-id-is-proof': {
    text: 'B4: a copy of a directory resumes the timeline of its cluster without waiting for the writer',
    symptom: /living owner/,
    install: () =>
      replace(Ownership.prototype, 'judge', (original) => {
        return function (this: Ownership, state, claimant) {
          const verdict = original.call(this, state, claimant);
          const isOwn = state.newest?.owner?.clusterId === claimant.bootstrap?.clusterId;
          return isOwn && verdict.kind === 'wait' && claimant.descendsFrom([], false)
            ? { kind: 'resume' }
            : verdict;
        };
      }),
    swarm: COPIES,
  },
  'old-copy-resumes': {
    text: 'B4: a copy of a directory resumes the timeline of a silent writer, whatever writes it is missing',
    symptom: /descent/,
    install: () =>
      together(
        replace(Admission.prototype, 'decide', (original) => {
          return function (this: Admission) {
            const decision = original.call(this);
            return decision === 'copy' ? 'serve' : decision;
          };
        }),
        replace(Uploader.prototype, 'descendsFrom', (original) => {
          return function (this: Uploader, _, isClosed) {
            return original.call(this, undefined, isClosed);
          };
        }),
      ),
    swarm: narrowed({ weights: { copyDirectory: 1, closeSite: 1, loseSite: 0.5 } }, SINGLE),
  },
  'start-despite-successor': {
    text: 'B5: a stopped store starts although another cluster has restored its data',
    symptom: /successor/,
    install: () =>
      replace(Admission.prototype, 'decide', (original) => {
        return function (this: Admission) {
          const decision = original.call(this);
          return decision === 'successor' ? 'serve' : decision;
        };
      }),
    swarm: narrowed({ sites: 2, weights: { siteOutage: 1, blackout: 1 }, outages: ['away'] }, SINGLE),
  },
  'serve-before-claim': {
    text: 'B5: a restored cluster serves before it owns its timeline',
    symptom: /own it first/,
    install: () => replace(Admission.prototype, 'decide', () => () => 'serve'),
    swarm: LOSSES,
  },
  'no-wait-for-silence': {
    text: 'B4: a bootstrap takes each owner for closed',
    symptom: /living owner/,
    install: () =>
      replace(Objects.prototype, 'newestManifest', (original) => {
        return async function (this: Objects, timeline) {
          const manifest = await original.call(this, timeline);
          return manifest && { ...manifest, isClosed: true, directoryId: undefined };
        };
      }),
    swarm: narrowed({ sites: 2, disasterEveryMs: 4_000, weights: { loseSite: 1 } }, SINGLE),
  },
  'roll-call-ignores-archive': {
    text: 'B6: a roll call continues with any log',
    symptom: /never back/,
    install: () => replace(BootstrapCheck.prototype, 'mayContinue', () => () => true),
    swarm: narrowed({ disasterEveryMs: 6_000, weights: { strand: 1 } }, VOLATILE),
  },
  'recovery-ignores-archive': {
    text: 'B6: a recovery continues with any log',
    symptom: /never back/,
    install: () => replace(Backups.prototype, 'allowsRecovery', () => () => true),
    swarm: narrowed({ cutOffMs: 9_000, weights: { recover: 1 } }, { hasDirectories: true, processes: 3 }),
  },
  'check-trusts-chain': {
    text: 'B6: the regular check of the owner treats every chain as restorable',
    symptom: /honest status/,
    install: () =>
      replace(Archive.prototype, 'chain', (original) => {
        return async function (this: Archive, archiveId, place, sample) {
          const chain = await original.call(this, archiveId, place, sample);
          return sample === undefined ? chain : { ...chain, isRestorable: true };
        };
      }),
    swarm: narrowed(
      { retentionMs: 24_000, latencyMs: 2, disasterEveryMs: 4_000, weights: { loseObject: 1 } },
      SINGLE,
    ),
  },
  'restore-stops-at-hole': {
    text: 'B6: a restore that is missing an object silently continues with the state before it',
    symptom: /no silent rollback/,
    install: () =>
      replace(Archive.prototype, 'plan', (original) => {
        return function (this: Archive, judged) {
          return original.call(this, judged).catch((error) => unlessDamaged(error) ?? planOfRest(this));
        };
      }),
    swarm: narrowed({ retentionMs: 64_000, weights: { loseObject: 1, loseSite: 0.4 } }, SINGLE),
  },
  'restore-needs-first-snapshots': {
    text: 'B6: a restore is refused while the present timeline is missing its first snapshots',
    symptom: /right refusal/,
    install: () =>
      replace(Archive.prototype, 'plan', (original) => {
        return async function (this: Archive, judged) {
          const plan = await original.call(this, judged);
          if (plan?.origin.restored?.skippedTimeline === undefined) return plan;
          throw archiveError('a shard has no complete snapshot');
        };
      }),
    swarm: narrowed({ weights: { takeOver: 1 } }, SINGLE),
  },
  'restore-without-fence': {
    text: 'B7: the processes of a restored cluster do not enter a new generation',
    symptom: /no log entry has a higher term than the stored term/,
    install: () => replace(Restore.prototype, 'fence', () => async (stored) => stored),
    swarm: LOSSES,
  },
  'empty-start': {
    text: 'B7: the initial members open their shards without loading the archive',
    symptom: /restored state/,
    install: () =>
      replace(Restore.prototype, 'prepare', () => async (empty) => ({
        stored: empty.stored,
        state: undefined,
      })),
    swarm: LOSSES,
  },
  'retention-ignores-chain': {
    text: 'B9: the retention deletes each old object',
    symptom: /complete archive/,
    install: prunesAll(() => true),
    swarm: narrowed({ retentionMs: 1_500, weights: { outage: 1 } }, SINGLE),
  },
  'retention-ignores-parents': {
    text: 'B9: the retention deletes each old object of the earlier timelines',
    symptom: /complete archive/,
    install: prunesAll((timeline, owned) => timeline < owned),
    swarm: narrowed({ retentionMs: 3_000, disasterEveryMs: 5_000, weights: { loseSite: 1 } }, SINGLE),
  },
  'retention-trusts-present-timeline': {
    text: 'B9: the retention deletes the previous timeline although the present one cannot be restored yet',
    symptom: /newest restorable state/,
    install: () => replace(Expiry.prototype, 'newestRestorableTimeline', () => async () => Number.MAX_VALUE),
    swarm: narrowed({ retentionMs: 1_500, weights: { takeOver: 1 } }, SINGLE),
  },
  'failed-snapshot-keeps-parts': {
    text: 'B9: a snapshot that has failed leaves its parts in the archive',
    symptom: /bounded parts/,
    install: () => replace(SnapshotUpload.prototype, 'discard', () => async () => {}),
    swarm: narrowed({ retentionMs: 1_500, weights: { outage: 1 }, outages: ['bodyLimit'] }, SINGLE),
  },
  'denied-read-is-repaired': {
    text: 'B10: the writer takes an object that it may not read for damaged',
    symptom: /no false alarm/,
    install: takesDenialForDamage,
    swarm: narrowed({ retentionMs: 4_000, weights: { outage: 1 }, outages: ['cold'] }, SINGLE),
  },
  'denied-read-advises-rewind': {
    text: 'B10: a restore takes an object that it may not read for damaged',
    symptom: /harmless advice/,
    install: takesDenialForDamage,
    swarm: narrowed({ weights: { outage: 1, loseSite: 0.5 }, outages: ['cold'] }, SINGLE),
  },
  'timeline-written-once': {
    text: 'B11: the writer does not renew the record of its timeline',
    symptom: /harmless expiry/,
    install: () => replace(Archive.prototype, 'renew', () => async () => {}),
    swarm: EXPIRY,
  },
  'idle-snapshot-grows-old': {
    text: 'B11: a shard without new entries does not renew its snapshot',
    symptom: /harmless expiry/,
    install: () =>
      replace(Uploader.prototype, 'isSnapshotDue', (original) => {
        return function (this: Uploader, chain) {
          return chain.logCount > 0 && original.call(this, chain);
        };
      }),
    swarm: EXPIRY,
  },
} as const satisfies Readonly<Record<string, Defect>>;
