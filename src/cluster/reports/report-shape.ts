/** The validator for the JSON of a `Report`. */

import { isIP } from 'node:net';
import {
  boolean,
  count,
  listOf,
  number,
  objectOf,
  oneOf,
  optional,
  pairOf,
  type Shape,
  shapeOf,
  string,
} from '../../base/json-shape.ts';
import { ENTRY_ID } from '../../disk/entry-id-shape.ts';
import type { MaxMemoryPolicy } from '../../native/addon.ts';
import { ADDRESS, CONFIGURATION } from '../../net/configuration-shapes.ts';
import { DISK_WAIT_TEXTS, type DiskWait } from '../../status/disk-stall.ts';
import { STEPS, type Work } from '../../status/progress.ts';
import { APPLIED } from '../archive/shapes.ts';
import type { Copying } from '../partial-protocol.ts';
import type { BackupReport, ShardBackup, ShardReport } from '../protocol.ts';
import type { Listing, Report } from '../transport.ts';

const AMOUNT = shapeOf<number>((value) => Number.isFinite(value) && (value as number) >= 0);
const IDS = listOf(count);
const NON_EMPTY_ADDRESS = shapeOf<string>((value) => value !== '' && ADDRESS(value) === undefined);
const IP_ADDRESS = shapeOf<string>((value) => typeof value === 'string' && isIP(value) !== 0);
/** Accepts any string, because a newer release may add policies. */
const POLICY = string as Shape<MaxMemoryPolicy>;

const COPYING = objectOf<Copying>({
  id: count,
  transfer: optional(number),
  sentBytes: optional(number),
  totalBytes: optional(number),
  lag: optional(number),
  failure: optional(string),
});

const SHARD_BACKUP = objectOf<ShardBackup>({
  target: optional(objectOf({ archiveId: string, timeline: count })),
  applied: APPLIED,
  archived: ENTRY_ID,
  lagMs: optional(number),
  wallMs: number,
  problem: optional(objectOf({ code: string, message: string })),
});

const SHARD_REPORT = objectOf<ShardReport>({
  shard: count,
  term: count,
  voters: IDS,
  joint: optional(pairOf(IDS)),
  current: IDS,
  matches: optional(listOf(pairOf(count))),
  durable: optional(count),
  revision: count,
  commit: optional(count),
  isResigning: optional(boolean),
  copies: optional(listOf(string)),
  usedBytes: optional(number),
  memoryLimit: optional(objectOf({ maxMemory: number, policy: POLICY })),
  copying: optional(listOf(COPYING)),
  backup: optional(SHARD_BACKUP),
  version: objectOf({ current: count }),
});

const LISTING = objectOf<Listing>({
  address: ADDRESS,
  isTrusted: boolean,
  isProbing: optional(boolean),
  addresses: optional(listOf(string)),
  voters: optional(count),
});

const BACKUP_REPORT = objectOf<BackupReport>({
  archiveId: optional(string),
  clusterId: optional(string),
  runId: optional(string),
  writer: optional(string),
  timeline: optional(count),
  manifestNumber: optional(count),
  progress: optional(string),
  closing: optional(oneOf('begun', 'uploading', 'uploaded')),
  outdated: optional(objectOf({ code: string, message: string, clusterId: string })),
});

export const WORK = objectOf<Work>({
  step: oneOf(...(Object.keys(STEPS) as Work['step'][])),
  peer: optional(string),
  shard: optional(count),
  done: AMOUNT,
  total: AMOUNT,
  position: optional(number),
  endsByItself: optional(boolean),
});

export const REPORT = objectOf<Report>({
  clusterId: string,
  historyId: optional(string),
  hasJoined: optional(boolean),
  reach: count,
  isClosing: optional(boolean),
  diskWait: optional(oneOf(...(Object.keys(DISK_WAIT_TEXTS) as DiskWait[]))),
  links: optional(listOf(objectOf({ id: count, host: optional(IP_ADDRESS) }))),
  voters: optional(count),
  shards: listOf(SHARD_REPORT),
  resp: optional(objectOf({ address: NON_EMPTY_ADDRESS, isTls: boolean })),
  isStopping: optional(boolean),
  members: optional(CONFIGURATION),
  listing: optional(LISTING),
  listedEmpty: optional(IDS),
  givenUp: optional(listOf(string)),
  backup: optional(BACKUP_REPORT),
  processes: optional(listOf(objectOf({ pid: count, hasLock: boolean }))),
  liveStandbys: optional(count),
  work: optional(listOf(WORK)),
  feedReadAtMs: optional(number),
});
