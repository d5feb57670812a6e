/** The native log of a shard, as its driver uses it. */

import { protocolError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { checkEntryVersions, type VersionRange } from '../../disk/entry-version.ts';
import type { NativeShardLog } from '../../native/addon.ts';
import { decodeJson } from '../../net/codec/json-body.ts';
import { CONFIGURATION } from '../../net/configuration-shapes.ts';
import { entryOf, type Log } from '../../raft/log.ts';
import type { Append, AppendReply, Term } from '../../raft/types.ts';

/** The log shared with the Raft core, plus the native methods for requests, clocks and the state machine. */
export type ReplicatedLog = Log<NativeShardLog>;

/** Runs a native call that parses a peer's bytes. Malformed input closes only that connection, without a fault. */
export function parsing<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw codeOf(error) === 'PROTOCOL' ? protocolError(messageOf(error)) : error;
  }
}

/**
 * Validates a message that the native log has passed up to the driver, before the Raft core adopts the message's term.
 * `term` is the current term.
 *
 * @throws HoldfastError `PROTOCOL` if the message is malformed; `VERSION` if it has an entry that this release must not
 * store (rule V3).
 */
export function checkMessage(
  log: ReplicatedLog,
  message: Append | AppendReply,
  term: Term,
  versions: VersionRange,
): void {
  const entries = parsing(() => log.native.inspect(message.body)).map(entryOf);
  for (const { kind, index, data } of entries)
    if (kind === 'configuration') decodeJson(data, CONFIGURATION, `configuration in entry ${index}`);
  if (message.term >= term) checkEntryVersions(entries, versions, "the leader's log");
}
