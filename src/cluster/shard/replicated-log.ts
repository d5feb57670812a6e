/** The native log of a shard, as its host uses it. */

import { codeOf, messageOf } from '../../base/kinds.js';
import { protocolError } from '../../errors.js';
import { checkEntryVersions, type VersionRange } from '../../log/entry-version.js';
import type { NativeShardLog } from '../../native/addon-log.js';
import { decodeJson } from '../../net/codec/json-body.js';
import { CONFIGURATION } from '../../net/configuration-shapes.js';
import { entryOf, type Log } from '../../raft/log.js';
import type { Append, AppendReply, Term } from '../../raft/types.js';

/** The log that the Raft core also has, with the commands about requests, clocks and the state machine. */
export type ReplicatedLog = Log<NativeShardLog>;

/** Runs a native call that parses bytes of a peer. If they are malformed, the error closes only their connection. */
export function parsing<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw codeOf(error) === 'PROTOCOL' ? protocolError(messageOf(error)) : error;
  }
}

/**
 * Checks a message that the log has left to the host, before the Raft core adopts its term. `term` is the current one.
 *
 * @throws HoldfastError `PROTOCOL` if it is malformed; `VERSION` if this release must not store one of its entries (rule V3).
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
  if (message.term >= term) checkEntryVersions(entries, versions, 'the log of the leader');
}
