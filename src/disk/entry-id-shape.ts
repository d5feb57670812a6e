import { count, objectOf } from '../base/json-shape.ts';
import type { EntryId } from '../raft/types.ts';

/** The shape of an {@link EntryId} in JSON from another process or from an archive. */
export const ENTRY_ID = objectOf<EntryId>({ index: count, term: count });
