import { count, objectOf } from '../base/json-shape.js';
import type { SnapshotMark } from '../raft/types.js';

/** The shape of a {@link SnapshotMark} in JSON from another process or from an archive. */
export const MARK = objectOf<SnapshotMark>({ index: count, term: count });
