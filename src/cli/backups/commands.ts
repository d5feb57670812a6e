/** `holdfast backups export`, `verify`, `rewind` and `take-over`. */
import { PUT_BACK_OR_REWIND } from '../../archive/objects.js';
import { archiveArguments } from '../../archive/options.js';
import type { Timelines } from '../../archive/timelines.js';
import { messageOf } from '../../base/kinds.js';
import { ArchivedShard } from '../../cluster/backup/tools/archived-shard.js';
import { exportFile } from '../../cluster/backup/tools/export.js';
import {
  intact,
  type Moment,
  type Position,
  positionsAt,
  timeText,
} from '../../cluster/backup/tools/moments.js';
import { Verification } from '../../cluster/backup/tools/verify.js';
import { systemIo } from '../../cluster/shard/platform.js';
import { EXIT } from '../common/failure.js';
import { printLine } from '../common/output.js';
import { printable } from '../common/printable.js';
import { tableOf } from '../common/table.js';
import { counted } from '../rdb/run.js';
import { type ArchiveFlags, mayRun, withArchive } from './run.js';

/** The flags that name a moment. */
export interface MomentFlags extends ArchiveFlags {
  at?: number;
  before?: ReadonlyMap<number, number>;
}

function momentOf({ at, before }: MomentFlags): Moment | undefined {
  return at === undefined ? before && { before } : { atMs: at };
}

/** Shows where each shard ends, and the next write, so that the operator can check the moment. */
async function positionTable(positions: readonly Position[]): Promise<string> {
  const rows: (string | number)[][] = [];
  for (const { shard, point, wallMs } of positions) {
    const next = await shard.firstAfter(point);
    const nextText = next && [
      `${next.shard}:${next.index} at ${next.writtenAt.toISOString()}`,
      ...next.examples,
    ];
    const written = wallMs === undefined ? '' : timeText(wallMs);
    rows.push([shard.shard, point.timeline, point.index, written, nextText?.join('\n') ?? '']);
  }
  return tableOf(rows, {
    head: ['shard', 'timeline', 'last entry', 'written', 'first entry that is left out'],
  });
}

/** Writes a moment as an RDB file. */
export async function exportCommand(
  archive: string | undefined,
  file: string,
  flags: MomentFlags,
): Promise<void> {
  const lines = await withArchive('exporting', archive, flags, async (timelines, watched) => {
    const positions = await positionsAt(
      ArchivedShard.allOf(timelines, flags.timeline),
      momentOf(flags) ?? 'newest',
    );
    const table = await positionTable(positions);
    const get = (name: string) => timelines.objects.get(name);
    const { keys, bytes, version } = await exportFile(positions, file, { io: systemIo, get }, watched);
    return [
      table,
      `Wrote ${counted(keys, 'key')} to ${file}: ${counted(bytes, 'byte')} of RDB version ${version}.`,
    ];
  });
  printLine(lines.join('\n'));
}

/** Prints each problem of the archive on a line of its own. Resolves to the exit code. */
export async function verifyCommand(archive: string | undefined, flags: ArchiveFlags): Promise<number> {
  const { objects, snapshots, problems } = await withArchive(
    'verifying',
    archive,
    flags,
    (timelines, watched) =>
      new Verification(timelines, systemIo, watched).run(ArchivedShard.allOf(timelines, flags.timeline)),
  );
  for (const problem of problems) printLine(printable(problem));
  const verdict = problems.length === 0 ? 'sound' : `damaged, with ${counted(problems.length, 'problem')}`;
  printLine(
    `${verdict}: ${counted(objects, 'object')} with a valid checksum, ${counted(snapshots, 'snapshot')} matching the log`,
  );
  return problems.length === 0 ? EXIT.fine : EXIT.failed;
}

/** Returns the line that tells the operator which loss a command has accepted, without the remedy in the error. */
function damageOf({ damage }: Timelines): string[] {
  return damage === undefined ? [] : [`Ignored: ${messageOf(damage).replace(PUT_BACK_OR_REWIND, '').trim()}`];
}

/** Begins a timeline at a moment, and prints what is given up. */
export async function rewindCommand(archive: string | undefined, flags: MomentFlags): Promise<void> {
  const lines = await withArchive(
    'rewinding',
    archive,
    { ...flags, acceptsLoss: momentOf(flags) === undefined },
    async (timelines, { signal }) => {
      const moment = momentOf(flags) ?? 'latest';
      const positions: Position[] = [];
      for (const position of await positionsAt(ArchivedShard.allOf(timelines, flags.timeline), moment))
        positions.push(await intact(position, moment === 'latest', signal));
      const table = await positionTable(positions);
      signal.throwIfAborted();
      const { number } = await timelines.rewind(positions.map(({ point }) => point));
      const running =
        'The cluster that wrote this archive may still be running. From now on, its writes are not archived.';
      return [
        ...damageOf(timelines),
        table,
        `Timeline ${number} begins with this state. A restore will not include any later write.`,
        `To undo this before the old backups expire, run: holdfast backups rewind ${archiveArguments({ ...flags, to: timelines.objects.to })} --timeline ${timelines.present.timeline.number} --latest`,
        ...(mayRun(timelines.present) ? [running] : []),
        'Now stop all peers, and then start them with empty directories. They will restore this state.',
      ];
    },
  );
  printLine(lines.join('\n'));
}

/** Allows a cluster to begin the next timeline. */
export async function takeOverCommand(
  archive: string | undefined,
  flags: ArchiveFlags & { cluster: string },
): Promise<void> {
  const lines = await withArchive('reading', archive, { ...flags, acceptsLoss: true }, async (timelines) => {
    if (timelines.present.timeline.owner?.clusterId === flags.cluster)
      return [`Cluster ${flags.cluster} already owns the archive.`];
    const number = await timelines.grant(flags.cluster);
    const { name } = timelines.present.status ?? timelines.present.timeline.owner ?? {};
    const displaced = `Peer ${name} may still be running. Its writes will no longer be archived.`;
    return [
      ...damageOf(timelines),
      `Cluster ${flags.cluster} may now upload its data to this archive, as timeline ${number}.`,
      ...(mayRun(timelines.present) ? [displaced] : []),
      'If it is running, its uploads begin within three upload intervals. Check that with `holdfast backups list`.',
    ];
  });
  printLine(lines.join('\n'));
}
