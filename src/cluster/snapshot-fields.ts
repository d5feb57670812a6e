/** What other code needs to read the AUX fields of a snapshot without loading it. `snapshot/snapshot-store.ts` writes them. */
import { rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { count, listOf, objectOf, optional, type Shape } from '../base/json-shape.ts';
import { messageOf } from '../base/kinds.ts';
import type { TermStart } from '../disk/log-history.ts';
import { decodeJson } from '../net/codec/json-body.ts';

/** The AUX field that marks the empty snapshot written when a process stops hosting a shard. */
export const DROPPED_FIELD = 'holdfast-dropped';
/** The AUX field with the configuration as JSON. */
export const MEMBERS_FIELD = 'holdfast-members';
/** The AUX field with the terms as JSON (rule P5). */
export const TERMS_FIELD = 'holdfast-terms';

export const TERM_STARTS = listOf(objectOf<TermStart>({ index: count, term: count, crc: optional(count) }));

/** Parses the JSON in an AUX field of the snapshot `source`. Throws `CORRUPT` if it does not have this shape. */
export function parseField<T>(source: string, name: string, text: string, shape: Shape<T>): T {
  try {
    return decodeJson(Buffer.from(text), shape, `field ${name}`);
  } catch (error) {
    rethrowBug(error);
    throw new HoldfastError('CORRUPT', `${source}: ${messageOf(error)}`);
  }
}
