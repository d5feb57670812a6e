import { parsing } from '../../src/cluster/shard/replicated-log.ts';
import {
  type NativeLogOptions,
  type NativeLogQueue,
  type NativeLogs,
  type NativeShardLog,
  native,
} from '../../src/native/addon.ts';
import { decodeMessage } from '../../src/net/codec/message-codec.ts';
import type { Configuration } from '../../src/raft/configuration.ts';
import { LIMITS, TIMERS } from '../../src/raft/limits.ts';
import { entryKindCode, entryOf, Log } from '../../src/raft/log.ts';
import { Field } from '../../src/raft/native-log.ts';
import type { Entry, HardState } from '../../src/raft/types.ts';
import { type FullMessage, unpackMessage } from '../support/log-messages.ts';

export const DEFAULTS: NativeLogOptions = {
  ...LIMITS,
  shard: 0,
  id: 1,
  baseIndex: 0,
  baseTerm: 0,
  heartbeatMs: TIMERS.heartbeatMs,
  timeoutMs: 5_000,
  isUnsynced: false,
  isNonHost: false,
  // The first two bytes of any text count as a cluster version. If it were unknown, the log would leave the frame to the core.
  oldestVersion: 0,
  newestVersion: 0xffff,
  seed: 1,
};

/** The native logs of a process, and the log of its only shard. */
export interface SteppedLog {
  readonly logs: NativeLogs;
  readonly log: Log<NativeShardLog>;
  /** What the log wants written. The test acts as the disk. */
  readonly queue: NativeLogQueue;
}

/** Opens a native log that reads no real time. It has no replica, so its entries may contain any bytes. */
export function steppedLog(
  options: Partial<NativeLogOptions> = {},
  configuration: Configuration = { members: [], outgoing: [] },
  entries: readonly Entry[] = [],
  queue = native.logQueueOpen(),
): SteppedLog {
  const logs = native.steppedLogsOpen();
  const log = new Log((fields) => logs.open({ ...DEFAULTS, ...options }, fields, queue), configuration);
  for (const { term, kind, data } of entries) log.native.recover(term, entryKindCode(kind), data);
  return { logs, queue, log };
}

/** The records that a log has queued in one step. */
export interface Write {
  /** The number of its last request. */
  readonly number: number;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

/** Takes all records from the queue, or returns undefined if it has none. */
export function takeWrite(queue: NativeLogQueue): Write | undefined {
  const records = queue.takeRecords();
  if (records.length === 0) return undefined;
  const { hardState } = records.findLast((record) => record.hardState !== undefined) ?? {};
  return {
    number: queue.added(),
    hardState,
    entries: records.flatMap(({ entry }) => (entry ? entryOf(entry) : [])),
  };
}

/** Decodes the body of a `message` frame. Native code first checks the fields that belong to it, as in production. */
export function decodeChecked(body: Uint8Array): FullMessage {
  const message = decodeMessage(body);
  // The release workflow runs this with the published addon, which has no stepped logs.
  const open = () => native.logsOpen().open(DEFAULTS, new Float64Array(Object.keys(Field).length));
  if ('body' in message) parsing(() => open().inspect(body));
  return unpackMessage(message);
}
