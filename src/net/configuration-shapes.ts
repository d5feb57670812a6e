/** The shapes of the Raft types that several JSON messages contain. */
import {
  boolean,
  count,
  type Fields,
  listOf,
  number,
  objectOf,
  oneOf,
  optional,
  shapeOf,
  string,
} from '../base/json-shape.ts';
import type {
  Configuration,
  Departure,
  FirstShardRecovery,
  Member,
  ShardRecovery,
} from '../raft/configuration.ts';
import { isAddress } from './address.ts';

/** `host:port`, or empty. */
export const ADDRESS = shapeOf<string>((value) => typeof value === 'string' && isAddress(value));

export const MEMBER = objectOf<Member>({
  name: string,
  address: ADDRESS,
  id: count,
  hasLeft: optional(oneOf(true)),
  zone: optional(string),
  isLeaving: optional(oneOf(true)),
});

export const DEPARTURE_FIELDS: Fields<Departure> = { id: count, runId: string, isDurable: boolean };

export const SHARD_RECOVERY_FIELDS: Fields<ShardRecovery> = {
  shard: count,
  generation: count,
  id: count,
  name: string,
  isEmpty: boolean,
};

export const FIRST_SHARD_RECOVERY = objectOf<FirstShardRecovery>({
  id: count,
  generation: count,
  surveyed: listOf(count),
  joinable: count,
});

export const CONFIGURATION = objectOf<Configuration>({
  members: listOf(MEMBER),
  outgoing: listOf(count),
  version: optional(
    objectOf({
      current: count,
      next: optional(objectOf({ version: count, groupMs: number, wallMs: number })),
    }),
  ),
  revision: optional(count),
  departures: optional(listOf(objectOf(DEPARTURE_FIELDS))),
  copies: optional(count),
  placement: optional(listOf(listOf(string))),
  recoveries: optional(listOf(objectOf(SHARD_RECOVERY_FIELDS))),
});
