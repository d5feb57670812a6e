/**
 * Commands that cluster clients send to each master. Their rows have the flag `PerNode`. With the option
 * `resp.cluster`, they only use the shards of this master. Otherwise each key would appear several times, and a second
 * `FUNCTION LOAD` would fail. The same holds for keyspace events, to which cluster clients subscribe on each master.
 * `coverage.ts` explains which further shards are included after the masters have changed.
 */

import { nextTurn } from '../../base/timers.ts';
import { requestOf } from '../../commands/client-api.ts';
import { subcommandOf } from '../../commands/facts.ts';
import { type Encoded, native } from '../../native/addon.ts';
import type { Plan } from '../../requests/plan.ts';
import { RESP } from '../../requests/reply-format.ts';
import { shardOfSlot } from '../../requests/route.ts';
import * as encode from '../../resp/codec/encode.ts';
import { decodeMessages, decodeOrThrow, splitArray } from '../../resp/codec/reply.ts';
import type { Client, ServerContext } from '../client.ts';
import { type ClientRequest, excerpt, nameOf } from '../command.ts';
import type { Topology } from '../nodes.ts';
import {
  ALL_SHARDS_TAG,
  coveredShards,
  joinCursor,
  splitCursor,
  tagOf,
  takesReplicaForMaster,
} from './coverage.ts';
import { lacksMajority, passesBarrier, presentTopology, readableShards, whyNoMaster } from './view.ts';

/** The cursor at which the scan of one shard begins and ends. */
const FIRST_CURSOR = '0';
/** The `COUNT` of each step of {@link keysInSlot}. */
const STEP_KEYS = 1_000;
const EVENT_CHANNEL = /^__key(space|event)@\d+__:/;
const NO_SHARDS = encode.error(
  "READONLY You can't write against a read only replica. This peer leads no shard",
);
const MASTERS_CHANGED = encode.error(
  'TRYAGAIN the masters have changed; read the slots again, and send the command to all masters',
);
/** `TRYAGAIN` would promise that the write had no effect. */
const PARTLY_WRITTEN = encode.error(
  'ERR the masters have changed while the command ran, so it may have missed a shard; read the slots again, and repeat it',
);
const NO_MASTER_TO_COUNT = encode.error(
  'TRYAGAIN this peer is not a master; read the slots again, or send READONLY to count the keys of its master',
);

/** Runs a request on the shards of this master. After `READONLY`, a replica reads the shards of its master. */
export function executeOnOwnShards(
  request: ClientRequest,
  plan: Plan,
  client: Client,
  server: ServerContext,
): Encoded | Promise<Encoded> {
  const { argv, command } = request;
  const run = (changes = {}) =>
    server.requestPath.execute({ ...request, ...changes }, RESP[client.protocol], plan);
  const topology = server.recentTopology?.();
  if (topology === undefined) return run();
  const { self, masters } = topology;
  if (masters.length === 1 && masters[0] === self) return run();
  if (masters.includes(undefined)) return noMasterError(topology);
  if (command.write && self.shards.length === 0) {
    // `FUNCTION` goes through the log, but a master without shards can run its subcommands that only read.
    const changes = command.subcommands.length === 0 || subcommandOf(command, argv[1])?.write;
    return changes ? NO_SHARDS : run();
  }
  if (command.name === 'scan') {
    if (masters.length > 1) return scan(argv, run, topology, client, server);
    // The cursor of a single shard has no room for a tag. A scan that has begun is completed.
    if (excerpt(argv[1]) !== FIRST_CURSOR) return run();
  }
  const runOn = (shards: readonly number[]) => {
    if (shards.length === masters.length) return run();
    return shards.length > 0 ? run({ shards }) : replyWithoutShards(command.name, client);
  };
  if (!command.write && takesReplicaForMaster(topology, client)) {
    // The client adds the counts of its masters, so the count of all keys is only right if there is a single master.
    return command.name === 'dbsize' && new Set(masters).size > 1 ? NO_MASTER_TO_COUNT : run();
  }
  if (command.name === 'randomkey' || (command.name === 'function' && !overwritesLibraries(argv)))
    return runOn(readableShards(topology, client));
  return runOnCovered(command, runOn, topology, client, server);
}

/**
 * Whether a `FUNCTION` request is `FLUSH`, or has the option `REPLACE` or `FLUSH`. Two masters can both run such a request
 * on one shard, whereas the second `DELETE` or plain `LOAD` would fail.
 */
function overwritesLibraries([, subcommand, first, second]: readonly Buffer[]): boolean {
  const name = nameOf(subcommand);
  return ['FLUSH', 'REPLACE'].includes(
    nameOf(name === 'LOAD' ? first : name === 'RESTORE' ? second : subcommand),
  );
}

/** No master would include the keys of a shard without a leader. */
function noMasterError(topology: Topology): string {
  const { masters } = topology;
  const lost = masters.findIndex((master, shard) => master === undefined && lacksMajority(topology, shard));
  const reason = whyNoMaster(topology, lost < 0 ? masters.indexOf(undefined) : lost);
  return encode.error(`${lost < 0 ? 'TRYAGAIN' : 'CLUSTERDOWN'} ${reason}`);
}

/** Runs a command that must reach each shard through at least one master. */
async function runOnCovered(
  { name, write }: ClientRequest['command'],
  runOn: (shards: readonly number[]) => Encoded | Promise<Encoded>,
  topology: Topology,
  client: Client,
  server: ServerContext,
): Promise<Encoded> {
  const since = name === 'dbsize' ? topology : client.cluster.firstTopology;
  const shards = coveredShards(topology, client, since);
  if (name === 'dbsize') {
    // A sum is also wrong if two masters count a shard. So the client receives one error after a change instead.
    const hasChanged = coveredShards(topology, client, client.cluster.countedTopology).length > shards.length;
    client.cluster.countedTopology = topology;
    if (hasChanged) return MASTERS_CHANGED;
  }
  const reply = await runOn(shards);
  if (await stillCovers(shards, client, server, since)) return reply;
  return write ? PARTLY_WRITTEN : MASTERS_CHANGED;
}

/**
 * Returns whether `shards` are still all that this master must include. A client can notice the end of a master before
 * this peer does, so the topology is read again after a barrier.
 */
async function stillCovers(
  shards: readonly number[],
  client: Client,
  server: ServerContext,
  since?: Topology,
): Promise<boolean> {
  if (shards.length === server.keyspaces.length) return true;
  await passesBarrier(server, 'DBSIZE');
  const topology = await presentTopology(client, server);
  return coveredShards(topology, client, since).every((shard) => shards.includes(shard));
}

const pageOf = (cursor: string, keys: Encoded = encode.array([])): Buffer =>
  Buffer.concat([`*2\r\n${encode.bulk(cursor)}`, keys].map(encode.bytesOf));

/** Returns a page of `SCAN`. If a master changes before the last page, the scan begins again and includes all shards. */
async function scan(
  [name, given, ...options]: readonly Buffer[],
  run: (changes?: object) => Encoded | Promise<Encoded>,
  topology: Topology,
  client: Client,
  server: ServerContext,
): Promise<Encoded> {
  const position = splitCursor(given);
  // The store has the error for an invalid cursor.
  if (position === undefined) return run();
  const again = joinCursor({ shard: 0, cursor: FIRST_CURSOR, tag: ALL_SHARDS_TAG });
  const all = [...topology.masters.keys()];
  const shards = position.tag === ALL_SHARDS_TAG ? all : coveredShards(topology, client);
  const tag = position.tag === ALL_SHARDS_TAG ? ALL_SHARDS_TAG : tagOf(topology);
  if (position.tag !== tag && joinCursor(position) !== FIRST_CURSOR) return pageOf(again);
  const lastPage = async (keys?: Buffer) =>
    pageOf((await stillCovers(shards, client, server)) ? FIRST_CURSOR : again, keys);
  // A shard that the scan has begun is completed.
  const shard =
    position.cursor === FIRST_CURSOR ? shards.find((one) => one >= position.shard) : position.shard;
  if (shard === undefined) return lastPage();
  const cursor = native.joinScanCursor({ shard, cursor: position.cursor });
  const reply = encode.bytesOf(await run({ argv: [name, cursor, ...options] }));
  if (reply.toString('latin1', 0, 1) === '-') return reply;
  const [head, keys] = splitArray(reply) as [Buffer, Buffer];
  const next = splitCursor(decodeOrThrow(head) as Buffer);
  if (next === undefined || joinCursor(next) === FIRST_CURSOR) return lastPage(keys);
  return pageOf(joinCursor({ ...next, tag }), keys);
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
  const own = (decodeMessages(messages, true) as Buffer[][]).filter(isOwn);
  return own.map((parts) => encode.push(parts.map(encode.bulk), client.protocol)).join('');
}

/** Returns the key of a keyspace event, and `undefined` for other messages. A message ends with its channel and text. */
function keyOfEvent(parts: readonly Buffer[]): Buffer | undefined {
  const [channel, text] = parts.slice(-2);
  const [prefix, form] = EVENT_CHANNEL.exec(channel?.toString('latin1', 0, 32) ?? '') ?? [];
  if (prefix === undefined || String(parts[0]) === 'smessage') return undefined;
  return form === 'event' ? text : channel?.subarray(prefix.length);
}

/** Returns the reply to a read of all keys on a peer that covers no shard. */
function replyWithoutShards(name: string, client: Client): Encoded {
  if (name === 'scan') return pageOf(FIRST_CURSOR);
  return name === 'keys'
    ? encode.array([])
    : name === 'dbsize'
      ? encode.integer(0)
      : encode.nil(client.protocol);
}

/** Iterates over the keys of a slot. There is no index of slots, so it scans the shard in short steps. */
export async function* keysInSlot(
  slot: number,
  client: Client,
  server: ServerContext,
): AsyncIterable<Buffer> {
  const { requestPath, keyspaces, clients } = server;
  const shard = shardOfSlot(slot, keyspaces.length);
  const first = native.joinScanCursor({ shard, cursor: FIRST_CURSOR });
  for (let cursor = first; clients.has(client.id); await nextTurn()) {
    const request = { ...requestOf(['SCAN', cursor, 'COUNT', STEP_KEYS]), database: client.database };
    const reply = await requestPath.execute(request, RESP[2]);
    const [next, keys] = decodeOrThrow(reply) as [Buffer, Buffer[]];
    yield* keys.filter((key) => native.slotOf(key) === slot);
    cursor = String(next);
    // The cursor of a store with one shard contains no number of a shard.
    if ((keyspaces.length === 1 ? cursor : native.splitScanCursor(next)?.cursor) === FIRST_CURSOR) return;
  }
}
