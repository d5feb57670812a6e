/**
 * Selects the shard of a request by its keys. As in Redis Cluster, all keys of a request must belong to the
 * same one.
 */

import { HoldfastError } from '../base/errors.ts';
import type { Request } from '../commands/executor.ts';
import { type Argument, type CommandFact, native } from '../native/addon.ts';
import { errorOfLine } from '../resp/codec/reply.ts';

/** The number of a shard, starting at 0. */
export type ShardId = number;

/** Number of hash slots, as in Redis Cluster. */
export const SLOTS = 16_384;

/** A shard. `any`: the request has no key. `all`: it can use every key. */
export type Route = ShardId | 'any' | 'all';

/** Returns the shard of a slot. Each shard has a contiguous range of slots. */
export function shardOfSlot(slot: number, shards: number): ShardId {
  return Math.floor((slot * shards) / SLOTS);
}

/** Returns the first slot of a shard, and {@link SLOTS} for `shard === shards`. */
export function firstSlotOf(shard: ShardId, shards: number): number {
  return Math.ceil((shard * SLOTS) / shards);
}

/** Returns the shard of a command. Throws `CROSSSLOT` if its keys belong to several shards. */
export function routeOf(argv: readonly Argument[], command: CommandFact, shards: number): Route {
  if (shards > 1 && command.name === 'swapdb') {
    throw errorOfLine('ERR SWAPDB is not allowed with several shards: it would not be atomic');
  }
  if (command.keys === 'all') return shards === 1 ? 0 : 'all';
  if (command.keys === 'none') return 'any';
  if (shards === 1) return 0;
  let route: ShardId | undefined;
  for (const slot of slotsOf(argv, command.keys)) {
    const shard = shardOfSlot(slot, shards);
    if (route !== undefined && route !== shard) throw crossSlot();
    route = shard;
  }
  return route ?? 'any';
}

/** Returns the shard of a transaction. Throws `CROSSSLOT` if its keys belong to several shards. */
export function routeOfAll(requests: readonly Request[], shards: number): ShardId {
  const routes = requests.map(({ argv, command }) => routeOf(argv, command, shards));
  const [only = 0, ...others] = new Set(routes.filter((route) => route !== 'any'));
  if (others.length > 0 || only === 'all') throw crossSlot();
  return only;
}

function slotsOf(argv: readonly Argument[], keys: Exclude<CommandFact['keys'], 'all' | 'none'>): number[] {
  if (keys !== 'found') {
    return keysOf(argv, keys).map((key) => native.slotOf(typeof key === 'object' ? key : String(key)));
  }
  const slots = native.slotsOf(argv);
  if (slots === null) throw anySlot();
  return slots;
}

function keysOf(argv: readonly Argument[], keys: Exclude<CommandFact['keys'], string>): readonly Argument[] {
  if ('counted' in keys) {
    const first = keys.counted + 1;
    return argv.slice(first, first + Number(argv[keys.counted]));
  }
  const last = keys.last < 0 ? argv.length + keys.last : keys.last;
  return argv.filter((_, i) => i >= keys.first && i <= last && (i - keys.first) % keys.step === 0);
}

function crossSlot(): HoldfastError {
  const text = "CROSSSLOT Keys in request don't hash to the same slot";
  return new HoldfastError('CROSSSLOT', `${text}: with several shards they need a common {hash tag}`);
}

function anySlot(): HoldfastError {
  const text = 'CROSSSLOT A pattern in request may name keys of any slot';
  return new HoldfastError('CROSSSLOT', `${text}: with several shards it needs a {hash tag} before its *`);
}
