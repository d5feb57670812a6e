import { describeBitmaps } from './bitmaps.js';
import { describeCalls } from './calls.js';
import { describeConditionalWrites } from './conditional.js';
import { describeGeo } from './geo.js';
import { describeHashes } from './hashes.js';
import { describeHyperloglogs } from './hyperloglogs.js';
import { describeKeys } from './keys.js';
import { describeLists } from './lists.js';
import { describeRedis8 } from './redis-8.js';
import { describeScripts } from './scripts.js';
import { describeSets } from './sets.js';
import { describeSortedSetAlgebra } from './sorted-set-algebra.js';
import { describeSortedSets } from './sorted-sets.js';
import { describeSorting } from './sorting.js';
import { describeStreams } from './streams.js';
import { describeStrings } from './strings.js';
import { type Open, sharedSubject } from './subject.js';
import { describeTransactions } from './transactions.js';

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
