import { describeBitmaps } from './bitmaps.ts';
import { describeCalls } from './calls.ts';
import { describeConditionalWrites } from './conditional.ts';
import { describeGeo } from './geo.ts';
import { describeHashes } from './hashes.ts';
import { describeHyperloglogs } from './hyperloglogs.ts';
import { describeKeys } from './keys.ts';
import { describeLists } from './lists.ts';
import { describeRedis8 } from './redis-8.ts';
import { describeScripts } from './scripts.ts';
import { describeSets } from './sets.ts';
import { describeSortedSetAlgebra } from './sorted-set-algebra.ts';
import { describeSortedSets } from './sorted-sets.ts';
import { describeSorting } from './sorting.ts';
import { describeStreams } from './streams.ts';
import { describeStrings } from './strings.ts';
import { type Open, sharedSubject } from './subject.ts';
import { describeTransactions } from './transactions.ts';

/** Every suite of the client API, on one subject: each test begins with `flushall`. */
export function describeCommands(openOnce: Open): void {
  const open = sharedSubject(openOnce);
  describeStrings(open);
  describeBitmaps(open);
  describeHyperloglogs(open);
  describeGeo(open);
  describeHashes(open);
  describeLists(open);
  describeSets(open);
  describeSortedSets(open);
  describeSortedSetAlgebra(open);
  describeSorting(open);
  describeStreams(open);
  describeKeys(open);
  describeTransactions(open);
  describeScripts(open);
  describeConditionalWrites(open);
  describeRedis8(open);
  describeCalls(open);
}
