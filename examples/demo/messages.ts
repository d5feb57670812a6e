/** Messages between the demo and its peer processes. */

import type { OpenOptions, ShardStatus } from 'holdfast';
import type { AckSpan } from './ack-spans.ts';
import type { Trace } from './check.ts';

/** The shard status fields that the demo uses. */
export type ShardView = Pick<ShardStatus, 'shard' | 'role' | 'leader' | 'term' | 'commit' | 'applied'>;

/** The `open()` options that the live demo overrides. */
export type PeerSettings = Pick<OpenOptions, 'openTimeoutMs' | 'snapshotLogBytes'>;

/** Configures a writer. */
export interface WriterOptions {
  writer: string;
  /** Number of concurrent writes. */
  inFlight: number;
  /** Set in the live demo, which writes at a moderate rate, and also publishes messages. */
  round?: { number: number; writesMax: number };
}

/** Options of a peer process. */
export interface PeerOptions {
  name: string;
  peers: Record<string, string>;
  secret: string;
  shards: number;
  dir: string;
  /** Additional `open()` options. */
  settings: PeerSettings;
  /** The peer removes this directory if the demo exits without cleaning up. */
  orphanedDir: string | undefined;
}

/** Requests to a peer process, and their results. */
export interface PeerCalls {
  /** Resolves when the peer has caught up. */
  open: { params: PeerOptions; answer: null };
  /** Restores an RDB file. */
  load: { params: { path: string }; answer: { keys: number } };
  /** Resets the keys of the workload. */
  prepare: { params: null; answer: null };
  /** Starts a writer. */
  write: { params: WriterOptions; answer: null };
  /** Subscribes to the messages of the live demo. */
  subscribe: { params: null; answer: null };
  /** Stops the oldest writer after its pending writes, and returns the number of writes. */
  stop: { params: null; answer: { writer: string; issued: number } };
  /** Returns the CPU time that the process has used, in microseconds. */
  cpu: { params: null; answer: number };
  status: { params: null; answer: ShardView[] };
  digest: { params: null; answer: string };
  /** Reads the workload's keys, or one round's keys in the live demo. */
  trace: { params: { round?: number }; answer: Trace };
}

export type PeerCall = keyof PeerCalls;

/** Messages to a peer process. */
export type ToPeer = {
  [C in PeerCall]: { id: number; call: C; params: PeerCalls[C]['params'] };
}[PeerCall];

/** Events of a peer process. */
export type PeerEvent =
  /** The process has started its threads, and has reached its first peer. */
  | { type: 'started' }
  /** Sequence numbers below `below` may be used from now on. */
  | { type: 'issuing'; writer: string; below: number }
  | { type: 'written'; writer: string; acknowledged: number[]; refused: number[]; spans: AckSpan[] }
  /** The process `by` has received a message that the page shows. */
  | { type: 'received'; text: string; by: string }
  | { type: 'restored'; keys: number; totalKeys: number }
  | { type: 'status'; shards: ShardView[] };

/** The events that the ledger records. */
export type WriterEvent = Extract<PeerEvent, { writer: string }>;

/** Messages from a peer process. */
export type FromPeer =
  | PeerEvent
  | { type: 'answer'; id: number; answer: unknown }
  | { type: 'failed'; id: number; code: string; message: string };
