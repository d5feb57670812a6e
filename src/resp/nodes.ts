/** The peers as masters and replicas. `topology/view.ts` derives them from the status of the store. */

import type { Address } from '../net/address.js';
import type { StoreStatus } from '../status/status.js';

/** A member or replica. Without a port that the clients of this peer can use, `port` is 0. */
export interface Node extends Address {
  readonly name: string;
  /** 40 hex digits, the same on all peers and after a restart. */
  readonly id: string;
  /** Its port for other peers, or 0. */
  readonly peerPort: number;
  readonly isMember: boolean;
  readonly up: boolean;
  /** Its position in the log of shard 0. */
  readonly offset: number;
  /** The shards of which it is the master. */
  readonly shards: number[];
  /** Set if it is a replica, and there is a master. With spread data, it needs a copy of each shard of that master. */
  master?: Node | undefined;
}

/** The view of one peer. */
export interface Topology {
  readonly self: Node;
  /** All peers, ordered by name. */
  readonly peers: readonly Node[];
  /** The peers with a port. */
  readonly nodes: readonly Node[];
  /** The master of each shard, or `undefined` if it has none. */
  readonly masters: readonly (Node | undefined)[];
  /** The numbers of the connected members, and of the members that form a majority. */
  readonly reached: number;
  readonly quorum: number;
  readonly status: StoreStatus;
  /** Whether a node has a copy of a shard. Without the option `cluster`, each node serves all shards and counts as one. */
  hasCopy(node: Node, shard: number): boolean;
  /** Set while the watcher reads the status again, if redirections have to wait for that. */
  readonly isOutdated?: boolean;
}

/** Consecutive slots with the same master. */
export interface SlotRange {
  readonly first: number;
  last: number;
  readonly master: Node;
  /** The shard of the first slot. */
  readonly shard: number;
}

/** A range as `CLUSTER SLOTS` lists it. */
export interface ListedRange extends SlotRange {
  readonly replicas: readonly Node[];
  /** Further metadata of its nodes, with encoded values. */
  readonly fields?: Readonly<Record<string, string>>;
}
