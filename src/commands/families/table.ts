/** The complete client API, composed of the families of commands. */

import type { Variant } from '../variants.ts';
import { type BitmapReads, type BitmapWrites, bitmapReads, bitmapWrites } from './bitmaps.ts';
import { type GeoReads, type GeoWrites, geoReads, geoWrites } from './geo.ts';
import { type HashReads, type HashWrites, hashReads, hashWrites } from './hashes.ts';
import {
  type HyperloglogReads,
  type HyperloglogWrites,
  hyperloglogReads,
  hyperloglogWrites,
} from './hyperloglogs.ts';
import { type KeyReads, type KeyWrites, keyReads, keyWrites } from './keys.ts';
import { type ListReads, type ListWrites, listReads, listWrites } from './lists.ts';
import { type PubsubWrites, pubsubWrites } from './pubsub.ts';
import { type ScriptReads, type ScriptWrites, scriptReads, scriptWrites } from './scripts.ts';
import { type SetReads, type SetWrites, setReads, setWrites } from './sets.ts';
import {
  type SortedSetAlgebraReads,
  type SortedSetAlgebraWrites,
  sortedSetAlgebraReads,
  sortedSetAlgebraWrites,
} from './sorted-set-algebra.ts';
import { type SortedSetReads, type SortedSetWrites, sortedSetReads, sortedSetWrites } from './sorted-sets.ts';
import { type SortReads, type SortWrites, sortReads, sortWrites } from './sorting.ts';
import {
  type StreamGroupReads,
  type StreamGroupWrites,
  streamGroupReads,
  streamGroupWrites,
} from './stream-groups.ts';
import { type StreamReads, type StreamWrites, streamReads, streamWrites } from './streams.ts';
import { type StringReads, type StringWrites, stringReads, stringWrites } from './strings.ts';

/** All commands that read. */
export interface ReadCommands<F extends Variant>
  extends StringReads<F>,
    BitmapReads<F>,
    HyperloglogReads<F>,
    GeoReads<F>,
    HashReads<F>,
    ListReads<F>,
    SetReads<F>,
    SortedSetReads<F>,
    SortedSetAlgebraReads<F>,
    SortReads<F>,
    ScriptReads<F>,
    StreamReads<F>,
    StreamGroupReads<F>,
    KeyReads<F> {}

/** All commands that write. */
export interface WriteCommands<F extends Variant>
  extends StringWrites<F>,
    BitmapWrites<F>,
    HyperloglogWrites<F>,
    GeoWrites<F>,
    PubsubWrites<F>,
    HashWrites<F>,
    ListWrites<F>,
    SetWrites<F>,
    SortedSetWrites<F>,
    SortedSetAlgebraWrites<F>,
    SortWrites<F>,
    ScriptWrites<F>,
    StreamWrites<F>,
    StreamGroupWrites<F>,
    KeyWrites<F> {}

/** All commands. */
export interface Commands<F extends Variant> extends ReadCommands<F>, WriteCommands<F> {}

/** The definitions of {@link ReadCommands}. */
export const reads = {
  ...stringReads,
  ...bitmapReads,
  ...hyperloglogReads,
  ...geoReads,
  ...hashReads,
  ...listReads,
  ...setReads,
  ...sortedSetReads,
  ...sortedSetAlgebraReads,
  ...sortReads,
  ...scriptReads,
  ...streamReads,
  ...streamGroupReads,
  ...keyReads,
};

/** The definitions of {@link WriteCommands}. */
export const writes = {
  ...stringWrites,
  ...bitmapWrites,
  ...hyperloglogWrites,
  ...geoWrites,
  ...pubsubWrites,
  ...hashWrites,
  ...listWrites,
  ...setWrites,
  ...sortedSetWrites,
  ...sortedSetAlgebraWrites,
  ...sortWrites,
  ...scriptWrites,
  ...streamWrites,
  ...streamGroupWrites,
  ...keyWrites,
};
