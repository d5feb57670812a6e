/**
 * Commands that cluster clients send to each master. Their rows have the flag `PerNode`. With the option
 * `resp.cluster`, they only use the shards of this master. Otherwise each key would appear several times, and a second
 * `FUNCTION LOAD` would fail. The same holds for keyspace events, to which cluster clients subscribe on each master.
 */

import { requestOf } from '../../commands/client-api.js';
import { addressedArgv, type ReadStrategy } from '../../commands/executor.js';
import { subcommandOf } from '../../commands/facts.js';
import { shardOfSlot } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { type Encoded, native } from '../../native/addon.js';
import * as encode from '../../resp-codec/encode.js';
import { decodeReplies, decodeReply } from '../../resp-codec/reply.js';
import { nextTurn } from '../../timers.js';
import type { Client, ServerContext } from '../client.js';
import type { ClientRequest } from '../connection/blocked.js';
import { lacksMajority, readableShards, whyNoMaster } from './view.js';

/** The cursor at which the scan of one shard begins and ends. */
const FIRST_CURSOR = '0';
/** The `COUNT` of each step of {@link keysInSlot}. */
const STEP_KEYS = 1_000;
const EVENT_CHANNEL = /^__key(space|event)@\d+__:/;
const NO_SHARDS = encode.error(
  "READONLY You can't write against a read only replica. This peer leads no shard",
);

/** Runs a request on the shards of this master. After `READONLY`, a replica reads the shards of its master. */
export function executeOnOwnShards(
  request: ClientRequest,
  strategy: ReadStrategy,
  client: Client,
  server: ServerContext,
): Encoded | Promise<Encoded> {
  const { argv, command } = request;
  const run = (changes = {}) =>
    server.executor.execute({ ...request, ...changes }, client.protocol, strategy);
  const topology = server.recentTopology?.();
  if (topology === undefined || topology.self.shards.length === topology.masters.length) return run();
  const { self, masters, status } = topology;
  // No master would include the keys of a shard without a leader.
  if (masters.includes(undefined)) {
    const lost = masters.findIndex((master, shard) => master === undefined && lacksMajority(status, shard));
    const reason = whyNoMaster(topology, lost < 0 ? masters.indexOf(undefined) : lost);
    return encode.error(`${lost < 0 ? 'TRYAGAIN' : 'CLUSTERDOWN'} ${reason}`);
  }
  if (command.write) {
    if (self.shards.length > 0) return run({ shards: self.shards });
    // `FUNCTION` goes through the log, but a master without shards can run its subcommands that only read.
    const changes = command.subcommands.length === 0 || subcommandOf(command, argv[1])?.write;
    return changes ? NO_SHARDS : run();
  }
  const shards = readableShards(topology, client);
  if (shards.length === masters.length) return run();
  if (command.name !== 'scan') return readShards(request, shards, client, server);
  const cursor = nextCursor(argv[1]?.toString('latin1', 0, 32) ?? '', shards);
  if (cursor === undefined) return encode.array([encode.bulk('0'), encode.array([])]);
  return run({ argv: [argv[0], cursor, ...argv.slice(2)] });
}

/**
 * Removes the keyspace events of other masters from encoded messages for a cluster client. As in Redis Cluster, a replica
 * has the events of its master. The events of a shard without a master stay, because no peer would send them otherwise.
 */
export function withOwnEvents(messages: Buffer, client: Client, server: ServerContext): Encoded {
  const topology = client.cluster.isEnabled ? server.recentTopology?.() : undefined;
  if (topology === undefined || !messages.includes('\n__key')) return messages;
  const { self, masters } = topology;
  const isOwn = (parts: readonly Buffer[]): boolean => {
    const key = keyOfEvent(parts);
    const master = key && masters[shardOfSlot(native.slotOf(key), masters.length)];
    return master === undefined || master === (self.master ?? self);
  };
  const own = (decodeReplies(messages, true) as Buffer[][]).filter(isOwn);
  return own.map((parts) => encode.push(parts.map(encode.bulk), client.protocol)).join('');
}

/** Returns the key of a keyspace event, and `undefined` for other messages. A message ends with its channel and text. */
function keyOfEvent(parts: readonly Buffer[]): Buffer | undefined {
  const [channel, text] = parts.slice(-2);
  const [prefix, form] = EVENT_CHANNEL.exec(channel?.toString('latin1', 0, 32) ?? '') ?? [];
  if (prefix === undefined || String(parts[0]) === 'smessage') return undefined;
  return form === 'event' ? text : channel?.subarray(prefix.length);
}

/** Skips the shards of other masters, but completes a shard that the scan has begun. Returns `undefined` at the end. */
function nextCursor(cursor: string, shards: readonly number[]): string | undefined {
  const position = native.splitScanCursor(Buffer.from(cursor, 'latin1'));
  if (position?.cursor !== FIRST_CURSOR) return cursor;
  const shard = shards.find((own) => own >= position.shard);
  return shard === undefined ? undefined : native.joinScanCursor({ shard, cursor: FIRST_CURSOR });
}

async function readShards(
  request: ClientRequest,
  shards: readonly number[],
  { protocol }: Client,
  { executor, keyspaces }: ServerContext,
): Promise<Encoded> {
  if (shards.length === 0) {
    const { name } = request.command;
    return name === 'keys' ? encode.array([]) : name === 'dbsize' ? encode.integer(0) : encode.nil(protocol);
  }
  if (executor.leaderReads !== undefined)
    return executor.execute({ ...request, shards }, protocol, 'barrier');
  const barrier = await executor.execute(requestOf(['DBSIZE']), protocol, 'barrier');
  if (String(barrier).startsWith('-')) return barrier;
  const handle = native.attach(
    keyspaces.filter((_, shard) => shards.includes(shard)),
    'local',
    false,
  );
  try {
    const reply = handle.callEncoded(addressedArgv(request), protocol);
    if (reply === undefined) throw new HoldfastError('NOT_READY', 'this peer is not ready for reads');
    return reply;
  } finally {
    handle.release();
  }
}

/** Iterates over the keys of a slot. There is no index of slots, so it scans the shard in short steps. */
export async function* keysInSlot(
  slot: number,
  client: Client,
  server: ServerContext,
): AsyncIterable<Buffer> {
  const { executor, keyspaces, clients } = server;
  const shard = shardOfSlot(slot, keyspaces.length);
  const first = native.joinScanCursor({ shard, cursor: FIRST_CURSOR });
  for (let cursor = first; clients.has(client.id); await nextTurn()) {
    const request = { ...requestOf(['SCAN', cursor, 'COUNT', STEP_KEYS]), database: client.database };
    const reply = await executor.execute(request, 2, 'quickest');
    const page = decodeReply(typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply, true);
    if (page instanceof HoldfastError) throw page;
    const [next, keys] = page as [Buffer, Buffer[]];
    yield* keys.filter((key) => native.slotOf(key) === slot);
    cursor = String(next);
    // The cursor of a store with one shard contains no number of a shard.
    if ((keyspaces.length === 1 ? cursor : native.splitScanCursor(next)?.cursor) === FIRST_CURSOR) return;
  }
}
