/** Validators for the JSON of membership requests and their replies. */

import {
  boolean,
  count,
  either,
  type Fields,
  listOf,
  number,
  objectOf,
  oneOf,
  optional,
  string,
  unionOf,
} from '../../base/json-shape.ts';
import { ENTRY_ID } from '../../disk/entry-id-shape.ts';
import type { Done, MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import type { Connections, PlannedRecovery, ShardCopy, Survey } from '../../engine/partial-requests.ts';
import { checkJson } from '../../net/codec/json-body.ts';
import { ADDRESS, DEPARTURE_FIELDS, SHARD_RECOVERY_FIELDS } from '../../net/configuration-shapes.ts';
import type { StatusClient } from '../../net/status-client.ts';
import { WORK } from './report-shape.ts';

const IDS = listOf(count);
const CONNECTIONS_FIELDS: Fields<Connections> = { id: count, name: string, connected: IDS };
const SURVIVORS = optional(listOf(objectOf<Connections>(CONNECTIONS_FIELDS)));
const CHANGE_FIELDS = { name: string, hasBegun: optional(boolean) };

const PLAN = listOf(
  objectOf<PlannedRecovery>({
    ...SHARD_RECOVERY_FIELDS,
    stalenessMs: optional(number),
    warning: optional(string),
    replaces: count,
  }),
);

export const MEMBER_REQUEST = unionOf<MemberRequest, 'action'>('action', {
  add: { ...CHANGE_FIELDS, address: optional(ADDRESS) },
  promote: CHANGE_FIELDS,
  remove: CHANGE_FIELDS,
  replace: { ...CHANGE_FIELDS, by: string },
  stop: { ...CHANGE_FIELDS, isStopping: optional(boolean), reserves: optional(boolean) },
  leave: { ...DEPARTURE_FIELDS, connected: IDS },
  recover: { ignoreArchive: optional(boolean), emptyShards: optional(IDS), survivors: SURVIVORS },
  survey: {},
  recoverShards: { plan: PLAN },
  upgrade: { without: listOf(string) },
  transfer: { name: string },
});

const SHARD_COPY = objectOf<ShardCopy>({
  shard: count,
  term: count,
  stalenessMs: optional(number),
  hasCopy: boolean,
  isComplete: boolean,
  isInContact: boolean,
  last: ENTRY_ID,
  voters: IDS,
  outgoing: IDS,
});

const DONE = objectOf<Done>({
  done: oneOf(true),
  version: optional(count),
  revision: optional(count),
  stalenessMs: optional(number),
  plan: optional(PLAN),
  survivors: SURVIVORS,
  recorded: optional(listOf(objectOf(SHARD_RECOVERY_FIELDS))),
  survey: optional(objectOf<Survey>({ ...CONNECTIONS_FIELDS, mayVote: boolean, shards: listOf(SHARD_COPY) })),
});

const WAITING = objectOf<Exclude<MemberReply, Done>>({
  done: oneOf(false),
  reason: string,
  hasBegun: optional(boolean),
  work: optional(listOf(WORK)),
  moves: optional(
    objectOf({
      left: optional(number),
      transfer: optional(string),
      sentBytes: optional(number),
      lag: optional(number),
    }),
  ),
});

export const MEMBER_REPLY = either(WAITING, DONE);

/** Sends a request to a peer as a status client. Rejects with `PROTOCOL` if the reply is malformed. */
export async function askPeer(
  client: Pick<StatusClient, 'status'>,
  members: MemberRequest,
): Promise<MemberReply> {
  return checkJson(await client.status({ members }), MEMBER_REPLY, 'member reply');
}
