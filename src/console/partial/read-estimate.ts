/** Refuses heavy reads in a cluster with partial replication. */
import { HoldfastError } from '../../base/errors.ts';
import type { Argument } from '../../native/addon.ts';
import { keysOf } from '../../resp-server/reference/requests.ts';
import type { Access } from '../access.ts';
import type { Connection } from '../connection.ts';
import {
  readCommandOf,
  refusalOfValues,
  refusalOfWords,
  remoteReadRefusal,
  type ValueSize,
} from '../keys/heavy-reads.ts';
import { READS } from '../keys/source.ts';
import type { KeyType } from '../protocol.ts';

/** Rejects with the first error reply, because a size that is unknown must not count as 0. */
async function repliesOf(connection: Connection, requests: readonly (readonly Argument[])[]) {
  const replies = await connection.pipeline(requests);
  const failure = replies.find((reply) => reply instanceof HoldfastError && reply.code !== 'WRONGTYPE');
  if (failure !== undefined) throw failure;
  return replies;
}

async function valueSizesOf(connection: Connection, names: readonly Buffer[]): Promise<ValueSize[]> {
  const types = await repliesOf(
    connection,
    names.map((name) => ['TYPE', name]),
  );
  const keys = names
    .map((name, at) => ({ name, typeName: String(types[at]) as KeyType | 'none' }))
    .flatMap(({ name, typeName }) => (typeName === 'none' ? [] : { name, typeName }));
  const sizes = await repliesOf(
    connection,
    keys.flatMap(({ name, typeName }) => [
      ['MEMORY', 'USAGE', name],
      [READS[typeName].length, name],
    ]),
  );
  return keys.map(({ typeName }, at) => ({
    typeName,
    memory: Number(sizes[2 * at]) || 0,
    length: Number(sizes[2 * at + 1]) || 0,
  }));
}

/**
 * As `heavyReadRefusal`. This process has only some of the keys, so it asks their shards for the
 * sizes. A heavy read of a shard that it lacks would stall the leader of that shard.
 */
export async function partialModeReadRefusal(
  keyspaces: readonly number[],
  argv: readonly Buffer[],
  databases: readonly number[],
  access: Access,
  signal: AbortSignal,
): Promise<string | undefined> {
  const command = readCommandOf(argv);
  // For a request that the ACL denies, the estimate would reveal the size of a foreign key.
  if (command === undefined || (await access.permissions())?.denialOf(argv)) return undefined;
  const names = keysOf(argv, command);
  const connect = () => access.connectTrusted(signal);
  for (const db of databases) {
    let refusal = refusalOfWords(command, argv, keyspaces) ?? (await remoteReadRefusal(argv, db, connect));
    if (refusal === undefined && names.length > 0) {
      const connection = await connect();
      await connection.select(db);
      refusal = refusalOfValues(command, argv, await valueSizesOf(connection, names));
    }
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}
