/** A short run of `npm run torture -- --disasters`, and proof that its checks can fail. */

import { afterEach, describe, expect, test, vi } from 'vitest';
import { names } from '../../src/cluster/archive/layout.ts';
import type { SeriesArchive } from '../chaos/disasters/archive.ts';
import { Ledger } from '../chaos/disasters/ledger.ts';
import { KINDS } from '../chaos/disasters/run.ts';
import { type Disaster, runSeries } from '../chaos/disasters/series.ts';
import { IS_LONG, repetitions } from '../support/effort.ts';
import { hasS3, S3_ENV, S3Server } from '../support/s3.ts';

const LONG = { timeout: 600_000 };
const PLAIN: Disaster = { faults: [], isWarm: true, awaitsFaults: false, afterMs: 300, ending: 'kill' };

afterEach(() => void vi.unstubAllEnvs());

test.skipIf(IS_LONG && !hasS3())(
  'a cluster restores a prefix of each shard, whatever its predecessor does',
  LONG,
  async () => {
    await using s3 = IS_LONG ? await S3Server.start() : undefined;
    for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
    const disasters = repetitions<Disaster[]>(
      [PLAIN],
      [
        { ...PLAIN, ending: 'return' },
        { ...PLAIN, faults: ['kills of a leader', 'outages of the archive'], ending: 'resumed restore' },
      ],
    );
    // A busy host can leave the two intervals undecided. What the status has reported must be there in any case.
    const { violations, counts, journal } = await runSeries({
      kind: KINDS['three peers with everysec'],
      disasters,
      seed: 1,
      s3,
    });
    expect(violations, journal.join('\n')).toEqual([]);
    expect(counts).toMatchObject(
      repetitions<object>({ disasters: 1 }, { disasters: 2, 'returns of an old cluster': 1 }),
    );
    expect(counts['writes that had to survive']).toBeGreaterThan(0);
  },
);

describe('the check', () => {
  test.runIf(IS_LONG)('detects a restore that silently rolls back', LONG, async () => {
    // With only its status 0, the archive looks like that of a cluster which was killed before its first upload.
    const sabotage = async (archive: SeriesArchive) => {
      const storage = await archive.storage;
      await storage.delete(await archive.survey());
      await storage.put(names.manifest(1, 0), new Uint8Array());
    };
    const kind = KINDS['a single store with everysec'];
    const { violations } = await runSeries({ kind, disasters: [PLAIN], seed: 1, s3: undefined, sabotage });
    expect(violations).toEqual([expect.stringMatching(/lacks a1:1, .* a status has reported as archived/)]);
  });

  /** After `old`, the writes `x`, `y` and `z` are acknowledged at 10, 20 and 30 ms. `open`, before `z`, gets no reply. */
  function ledger(): Ledger {
    const result = new Ledger(['old']);
    result.begin('x').acknowledged = { atMs: 10, length: 2 };
    result.begin('y').acknowledged = { atMs: 20, length: 3 };
    result.begin('open');
    result.begin('z').acknowledged = { atMs: 30, length: 5 };
    return result;
  }

  test.each([
    ['old', 'x y z'],
    ['old x y open', 'z'],
    ['old x y open z', ''],
  ])('accepts the prefix "%s", which is missing "%s"', (restored, lost) => {
    expect(ledger().whyNoPrefix(restored.split(' '))).toBeUndefined();
    expect(
      ledger()
        .lostBy(restored.split(' '))
        .map(({ id }) => id)
        .join(' '),
    ).toBe(lost);
  });

  test.each([
    ['x y', 'the previous restore had old'],
    ['old y', 'x was acknowledged at place 2, but is missing'],
    ['old y x', 'x was acknowledged at place 2, but is at place 3'],
    ['old x y z', 'z was acknowledged at place 5, but is at place 4'],
    ['old x y open z open', 'open is there twice'],
    ['old x y other', 'other is no write of this cluster'],
  ])('rejects "%s"', (restored, reason) => {
    expect(ledger().whyNoPrefix(restored.split(' '))).toContain(reason);
  });

  test('uses the later of the times implied by the backup lag and the archived index', () => {
    const one = ledger();
    one.noteStatus(15, undefined, { hasLeaderLease: true, commit: 7, archivedIndex: 0 });
    one.noteStatus(25, undefined, { hasLeaderLease: false, commit: 7, archivedIndex: 0 });
    one.noteStatus(35, 30, { hasLeaderLease: true, commit: 9, archivedIndex: 7 });
    expect(one.reportedMs).toBe(15);
    one.noteStatus(45, 20, { hasLeaderLease: true, commit: 9, archivedIndex: 7 });
    expect(one.reportedMs).toBe(25);
  });
});
