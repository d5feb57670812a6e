/** Creates and validates the `BootstrapRecord`: the cluster id, initial members and settings fixed at bootstrap. */
import { HoldfastError } from '../../base/errors.ts';
import {
  boolean,
  count,
  listOf,
  number,
  objectOf,
  optional,
  recordOf,
  string,
} from '../../base/json-shape.ts';
import { type ArchiveOrigin, RESTORED_START } from '../../disk/archive-origin.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { decodeJson } from '../../net/codec/json-body.ts';
import { FIRST_SHARD_RECOVERY, MEMBER } from '../../net/configuration-shapes.ts';
import { firstConfiguration, type Member, votersOf } from '../../raft/configuration.ts';
import type { MemberId, Timers } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { processClock } from '../clock.ts';

/** Caps the ancestor cluster ids in a `BootstrapRecord`, because they are sent in the size-limited handshake. */
const ANCESTORS_MAX = 8;

/** Returns 128 random bits as a hex string. */
export function newId(clock = processClock): string {
  return Array.from({ length: 4 }, () => clock.random32().toString(16).padStart(8, '0')).join('');
}

/** Creates the bootstrap record of a new cluster, with a fresh cluster id. */
export function bootstrapOf(
  members: readonly Member[],
  settings: Pick<BootstrapRecord, 'shards' | 'timers' | 'limits' | 'version' | 'isDurable'>,
  clock = processClock,
): BootstrapRecord {
  const clusterId = newId(clock);
  const bootstrappedAtMs = Math.floor(clock.wall());
  return { clusterId, logId: clusterId, hashSecret: newId(clock), bootstrappedAtMs, members, ...settings };
}

/**
 * Returns the bootstrap record for a cluster rebuilt from one peer's logs after quorum loss (section 2.17). It gets a
 * new cluster id.
 */
export function recoveredBootstrap(
  previous: BootstrapRecord,
  members: readonly Member[],
  clusterId = newId(),
): BootstrapRecord {
  const { recovery: _, ...kept } = previous;
  return { ...kept, clusterId, ancestors: ancestorsAfter(previous), members };
}

/** Returns the ancestors of a cluster recovered from this one: the ids of the clusters it replaces, newest first. */
export function ancestorsAfter({ clusterId, ancestors = [] }: BootstrapRecord): string[] {
  return [clusterId, ...ancestors].slice(0, ANCESTORS_MAX);
}

/**
 * Returns the shards for which `self` campaigns immediately after bootstrap. The initial voters share the shards
 * round-robin. Otherwise every shard would wait for an election timeout, and leaders would be distributed at random.
 */
export function firstLedBy(self: MemberId, bootstrap: BootstrapRecord): ShardId[] {
  const led = new Map<MemberId, ShardId[]>();
  const ledBy = (id: MemberId) => led.get(id) ?? [];
  for (let shard = 0; shard < bootstrap.shards; shard++) {
    const voters = votersOf(firstConfiguration(bootstrap, shard));
    const [leader = 0] = voters.sort((a, b) => ledBy(a).length - ledBy(b).length);
    led.set(leader, [...ledBy(leader), shard]);
  }
  return ledBy(self);
}

/** Throws `FOREIGN` if the application has set a timer to a different value than the cluster was created with. */
export function checkTimers({ timers }: BootstrapRecord, given: Partial<Timers>): void {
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
  claim: optional(objectOf({ timeline: count, afterManifest: number })),
});

export const BOOTSTRAP = objectOf<BootstrapRecord>({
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
  bootstrappedAtMs: optional(count),
  isDurable: optional(boolean),
  ancestors: optional(listOf(string)),
  origin: optional(ORIGIN),
  recovery: optional(FIRST_SHARD_RECOVERY),
});

/** Decodes a record sent by a peer, preserving fields from newer releases. Throws `PROTOCOL` if it is malformed. */
export function decodeBootstrap(body: Uint8Array): BootstrapRecord {
  return decodeJson(body, BOOTSTRAP, 'description of the cluster');
}
