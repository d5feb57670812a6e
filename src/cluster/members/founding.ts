/** Creates founding records, and checks those that other peers send. */
import { randomBytes } from 'node:crypto';
import {
  boolean,
  count,
  listOf,
  number,
  objectOf,
  optional,
  recordOf,
  string,
} from '../../base/json-shape.js';
import type { ShardId } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { type ArchiveOrigin, RESTORED_START } from '../../log/archive-origin.js';
import type { FoundingRecord } from '../../log/identity.js';
import { decodeJson } from '../../net/codec/json-body.js';
import { FIRST_SHARD_RECOVERY, MEMBER } from '../../net/configuration-shapes.js';
import { firstConfiguration, type Member, votersOf } from '../../raft/configuration.js';
import type { MemberId, Timers } from '../../raft/types.js';
import { processClock } from '../clock.js';

/** The most ancestors in a founding record. They are part of each hello, whose size is limited. */
const ANCESTORS_MAX = 8;

/** Returns 128 random bits in hexadecimal digits. */
export function newId(): string {
  return randomBytes(16).toString('hex');
}

/** Creates the founding record of a new cluster. */
export function foundingOf(
  members: readonly Member[],
  settings: Pick<FoundingRecord, 'shards' | 'timers' | 'limits' | 'version' | 'isDurable'>,
): FoundingRecord {
  const clusterId = newId();
  const foundedAtMs = Math.floor(processClock.wall());
  return { clusterId, logId: clusterId, hashSecret: newId(), foundedAtMs, members, ...settings };
}

/** Returns the record of the cluster that continues with the logs of a survivor (section 2.17). */
export function recoveredFounding(
  previous: FoundingRecord,
  members: readonly Member[],
  clusterId = newId(),
): FoundingRecord {
  const { recovery: _, ...kept } = previous;
  return { ...kept, clusterId, ancestors: ancestorsAfter(previous), members };
}

/** Returns the ancestors of the cluster that follows a recovery. */
export function ancestorsAfter({ clusterId, ancestors = [] }: FoundingRecord): string[] {
  return [clusterId, ...ancestors].slice(0, ANCESTORS_MAX);
}

/**
 * Returns the shards of a new cluster for which a founder campaigns at once. The founders take them in turn. Otherwise the
 * first leaders would wait for an election timeout, and be spread by chance.
 */
export function firstLedBy(self: MemberId, founding: FoundingRecord): ShardId[] {
  const led = new Map<MemberId, ShardId[]>();
  const ledBy = (id: MemberId) => led.get(id) ?? [];
  for (let shard = 0; shard < founding.shards; shard++) {
    const voters = votersOf(firstConfiguration(founding, shard));
    const [leader = 0] = voters.sort((a, b) => ledBy(a).length - ledBy(b).length);
    led.set(leader, [...ledBy(leader), shard]);
  }
  return ledBy(self);
}

/** Throws `FOREIGN` if the application has set a timer that differs from the one of the cluster. */
export function checkTimers({ timers }: FoundingRecord, given: Partial<Timers>): void {
  const own = Object.entries({ ...timers, ...given });
  const differing = own.find(([name, value]) => timers[name as keyof Timers] !== value);
  if (differing === undefined) return;
  const [name, value] = differing;
  const text = `the cluster was created with timers.${name}: ${timers[name as keyof Timers]}`;
  throw new HoldfastError('FOREIGN', `${text}, which cannot be changed to ${value}`);
}

const ORIGIN = objectOf<ArchiveOrigin>({
  archiveId: string,
  restored: optional(RESTORED_START),
  claim: optional(objectOf({ timeline: count, afterStatus: number })),
});

const FOUNDING = objectOf<FoundingRecord>({
  clusterId: string,
  logId: string,
  hashSecret: string,
  historyId: optional(string),
  members: listOf(MEMBER),
  shards: count,
  copies: optional(count),
  placement: optional(listOf(listOf(string))),
  timers: objectOf({
    heartbeatMs: number,
    leaseMs: number,
    electionTimeoutMs: number,
    stepDownMs: number,
    drift: number,
  }),
  limits: recordOf(number),
  version: count,
  foundedAtMs: optional(count),
  isDurable: optional(boolean),
  ancestors: optional(listOf(string)),
  origin: optional(ORIGIN),
  recovery: optional(FIRST_SHARD_RECOVERY),
});

/** Decodes a record from another peer, and keeps the fields of later releases. Throws `PROTOCOL` if it is malformed. */
export function decodeFounding(body: Uint8Array): FoundingRecord {
  return decodeJson(body, FOUNDING, 'description of the cluster');
}
