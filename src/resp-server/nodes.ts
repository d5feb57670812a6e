/** The peers as masters and replicas. `topology/view.ts` derives them from the status of the store. */

import type { Address } from '../net/address.ts';
import type { StoreStatus } from '../status/status.ts';

/** A member or replica. Without a port that the clients of this peer can use, `port` is 0. */
export interface Node extends Address {
  readonly name: string;
  /** 40 hex digits, the same on all peers and after a restart. */
  readonly id: string;
  /** Its port for other peers, or 0. */
  readonly peerPort: number;
  readonly isMember: boolean;
  readonly isConnected: boolean;
  /** Its position in the log of shard 0. */
  readonly offset: number;
  /** The shards of which it is the master. */
  readonly shards: number[];
  /** Set if it is a replica, and there is a master. */
  master?: Node | undefined;
}

/** The numbers of the voters that this peer reaches, and of those that form a majority. */
export interface Votes {
  readonly reached: number;
  readonly quorum: number;
  /** Why this peer cannot serve requests, if it reaches too few. */
  readonly lackText: string;
}

/** The view of one peer. Its votes are those of shard 0. */
export interface Topology extends Votes {
  readonly self: Node;
  /** All peers, ordered by name. */
  readonly peers: readonly Node[];
  /** The peers with a RESP port. */
  readonly nodes: readonly Node[];
  /** The master of each shard, or `undefined` if it has none. */
  readonly masters: readonly (Node | undefined)[];
  readonly status: StoreStatus;
  votesOf(shard: number): Votes;
}

/** Consecutive slots with the same master. */
export interface SlotRange {
  readonly first: number;
  last: number;
  readonly master: Node;
}
