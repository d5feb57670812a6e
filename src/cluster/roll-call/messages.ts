/**
 * Messages of a roll call, the unanimous election that bootstraps a cluster or restarts it after quorum loss. They are
 * rare, so they are encoded as JSON and share one frame kind.
 */
import {
  boolean,
  count,
  either,
  listOf,
  objectOf,
  oneOf,
  optional,
  string,
  unionOf,
} from '../../base/json-shape.ts';
import { ENTRY_ID } from '../../disk/entry-id-shape.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import { decodeJson, encodeJson } from '../../net/codec/json-body.ts';
import type { MemberId, Position, Term } from '../../raft/types.ts';

/** What the election chooses: the leader of the shard with this number, or the process that bootstraps the cluster. */
export type Subject = number | 'bootstrap';

/**
 * The state that a process reports when polled before a roll call, the unanimous election that bootstraps a cluster or
 * restarts it after quorum loss (rule L1).
 */
export interface Answer {
  /** Whether the process belongs to a cluster. */
  readonly hasRecord: boolean;
  /** Whether the process has opened its shards and can vote in them. Until then, it reports empty logs. */
  readonly isOpen: boolean;
  /** False for a replica, which must vote like any process in `peers` but can never be the candidate. */
  readonly mayLead: boolean;
  /** The process's term in bootstrap elections. `null` if it will not bootstrap, as when it already has a cluster. */
  readonly bootstrap: Position | null;
  /** Per shard, the term and last log position. `null` if the process abstains, as when the shard has a leader. */
  readonly shards: readonly (Position | null)[];
  /** With a fixed peer list: its addresses, plus those of the voters in the logs. All of them must answer too. */
  readonly addresses: readonly string[];
  /**
   * The cluster's highest term when it admitted this process. Undefined if the cluster had never resumed after a
   * majority loss by then.
   */
  readonly admittedInTerm?: Term | undefined;
}

/** Vote request (rule L3). `position` echoes the receiver's answer, and `roll` lists the processes in the round. */
export interface Call {
  readonly type: 'call';
  readonly subject: Subject;
  readonly term: Term;
  readonly position: Position;
  readonly roll: readonly MemberId[];
}

/** Any message of a roll call (a unanimous election). `round` numbers the polling process's attempts. */
export type RollCallMessage =
  | { readonly type: 'ask'; readonly round: number }
  | { readonly type: 'answer'; readonly round: number; readonly answer: Answer }
  | { readonly type: 'admission'; readonly term: Term }
  | Call
  | { readonly type: 'vote'; readonly subject: Subject; readonly term: Term };

/** Encodes a message as a frame. */
export function encodeRollCall(message: RollCallMessage): Buffer {
  return encodeJson(FrameKind.rollCall, message);
}

const POSITION = objectOf<Position>({ term: count, last: ENTRY_ID });
const POSITION_OR_NULL = either(oneOf(null), POSITION);
const SUBJECT = either(oneOf('bootstrap'), count);

const ANSWER = objectOf<Answer>({
  hasRecord: boolean,
  isOpen: boolean,
  mayLead: boolean,
  bootstrap: POSITION_OR_NULL,
  shards: listOf(POSITION_OR_NULL),
  addresses: listOf(string),
  admittedInTerm: optional(count),
});

export const MESSAGE = unionOf<RollCallMessage, 'type'>('type', {
  ask: { round: count },
  answer: { round: count, answer: ANSWER },
  admission: { term: count },
  call: { subject: SUBJECT, term: count, position: POSITION, roll: listOf(count) },
  vote: { subject: SUBJECT, term: count },
});

/** Decodes the body of a frame. Throws `PROTOCOL` if it is malformed. */
export function decodeRollCall(body: Uint8Array): RollCallMessage {
  return decodeJson(body, MESSAGE, 'election message');
}
