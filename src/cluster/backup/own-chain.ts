import type { Chain, Target } from '../../archive/archive.js';
import type { SnapshotFacts } from '../../archive/layout.js';
import type { Milliseconds, Term } from '../../raft/types.js';
import type { Failure } from '../protocol.js';
import type { LateObjects } from './late-objects.js';
import type { SnapshotUpload } from './snapshot-upload.js';
import type { Task } from './task.js';

/** The chain that this process continues. It is read again in each term, because others may have uploaded meanwhile. */
export interface OwnChain {
  readonly target: Target;
  readonly term: Term;
  /** Reads the chain, stores log objects and publishes snapshots, one at a time. So no object lacks its predecessor. */
  readonly links: Task;
  /** Stores the parts of a snapshot meanwhile. */
  readonly parts: Task;
  /** Checks that the chain can be restored. */
  readonly audits: Task;
  state?: Chain;
  lateObjects?: LateObjects;
  /** The number of snapshots that were published. */
  snapshots: number;
  /** Set from when an object is found missing, damaged or foreign, until a snapshot repairs the chain. */
  damage?: Failure | undefined;
  /** Whether a large log object is being stored. */
  isLarge?: boolean;
  snapshot?: SnapshotUpload | undefined;
  /** A snapshot whose parts are stored, and when it was begun. It is published when the log has reached it. */
  stored?:
    | { readonly upload: SnapshotUpload; readonly facts: SnapshotFacts; readonly beganAtMs: Milliseconds }
    | undefined;
}
