/** The messages of a roll call. They are rare, so they are JSON in frames of one kind. */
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
} from '../../base/json-shape.js';
import { MARK } from '../../log/mark-shape.js';
import { FrameKind } from '../../net/codec/frame.js';
import { decodeJson, encodeJson } from '../../net/codec/json-body.js';
import type { MemberId, Position, Term } from '../../raft/types.js';

/** What a roll call elects: the leader of the shard with this number, or the founder of a cluster. */
export type Subject = number | 'founding';

/** What a process states about itself in a roll call (rule L1). */
export interface Answer {
  /** Whether the process belongs to a cluster. */
  readonly hasRecord: boolean;
  /** Whether its shards are open, so that it can vote in them. Until then, its logs are empty. */
  readonly isOpen: boolean;
  /** False for a replica. It must vote like any listed process, but its log does not count. */
  readonly mayLead: boolean;
  /** Its term in roll calls for a founding. `null` if it takes part in none, for example because it has a record. */
  readonly founding: Position | null;
  /** For each shard, its term and the end of its log. `null` if it takes no part, for example because it has a leader. */
  readonly shards: readonly (Position | null)[];
  /** With a fixed list: its addresses, and those of the voters in its logs. The round needs their answers, too. */
  readonly addresses: readonly string[];
  /** The highest term of the cluster when it admitted this process. Missing if no roll call had been held by then. */
  readonly admittedInTerm?: Term | undefined;
}

/** Asks for the vote of a process that has answered with `position` (rule L3). `roll` has the processes of the round. */
export interface Call {
  readonly type: 'call';
  readonly subject: Subject;
  readonly term: Term;
  readonly position: Position;
  readonly roll: readonly MemberId[];
}

/** Any message of a roll call. `round` counts the rounds of the process that asks. */
export type RollCallMessage =
  | { readonly type: 'ask'; readonly round: number }
  | { readonly type: 'answer'; readonly round: number; readonly answer: Answer }
  | { readonly type: 'admission'; readonly term: Term }
  | Call
  | { readonly type: 'vote'; readonly subject: Subject; readonly term: Term };

/** Returns the frame of a message. */
export function encodeRollCall(message: RollCallMessage): Buffer {
  return encodeJson(FrameKind.rollCall, message);
}

const POSITION = objectOf<Position>({ term: count, last: MARK });
const POSITION_OR_NULL = either(oneOf(null), POSITION);
const SUBJECT = either(oneOf('founding'), count);

const ANSWER = objectOf<Answer>({
  hasRecord: boolean,
  isOpen: boolean,
  mayLead: boolean,
  founding: POSITION_OR_NULL,
  shards: listOf(POSITION_OR_NULL),
  addresses: listOf(string),
  admittedInTerm: optional(count),
});

const MESSAGE = unionOf<RollCallMessage, 'type'>('type', {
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
