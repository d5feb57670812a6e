/** Checks a status that has arrived over the network. */

import { HoldfastError } from '../base/errors.ts';
import { listOf, number, objectOf, optional, recordOf, string } from '../base/json-shape.ts';
import type { StoreStatus } from './status.ts';

/** An object with at least these fields. Unlike `objectOf`, it is not tied to a type. */
const partial = (fields: Readonly<Record<string, (value: unknown) => string | undefined>>) =>
  objectOf<unknown>(fields);

/** The fields on which the readers would fail if they had another type. Others pass unchecked, so a new one needs no entry. */
const CHECKED = partial({
  name: string,
  address: string,
  peers: listOf(
    partial({
      name: string,
      address: string,
      zone: optional(string),
      resp: optional(partial({ address: string })),
      processes: optional(listOf(partial({ pid: number }))),
    }),
  ),
  shards: listOf(
    partial({
      shard: number,
      role: string,
      term: number,
      commit: number,
      applied: number,
      silentMs: number,
      leader: optional(string),
      voters: optional(listOf(string)),
      connectedVoters: optional(listOf(string)),
    }),
  ),
  version: partial({ current: number, blockedBy: listOf(partial({ name: string })) }),
  optionDifferences: optional(listOf(string)),
  settings: optional(listOf(partial({ name: string, value: string, source: string }))),
  pendingOptions: optional(partial({ values: recordOf(string), remedy: string })),
  unusedArchive: optional(string),
  backup: optional(
    partial({ archive: string, intervalMs: number, error: optional(partial({ message: string })) }),
  ),
  placement: optional(
    partial({
      copies: number,
      moves: listOf(partial({ shard: number })),
      storedTable: optional(partial({ rows: listOf(listOf(string)) })),
    }),
  ),
});

/** Returns the reply of the peer at `address` as a status. Throws `IO` if it is none. */
export function readStatus(address: string, reply: unknown): StoreStatus {
  if (CHECKED(reply) === undefined) return reply as StoreStatus;
  throw new HoldfastError('IO', `the peer at ${address} has replied with something that is not a status`);
}
