/** `WAIT` and `WAITAOF`. A majority already has each acknowledged write, so `WAIT` only adds safety for larger numbers. */

import * as encode from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import { countGoalOf, integerOf, NOT_INTEGER, poll, type Run, timeoutOf } from '../command.ts';
import type { Goal } from '../distribution.ts';

/** During a deployment, two processes can have the same name. */
export function connectedNames({ peers }: StoreStatus): string[] {
  return [...new Set(peers.filter(({ isConnected }) => isConnected).map(({ name }) => name))];
}

export function followersWith(indexes: readonly number[], status: StoreStatus): number {
  const counts = status.shards.map(({ shard, leader = status.name, followers, applied }) => {
    const indexOf = (name: string) =>
      name === status.name && !status.isStandby ? applied : (followers?.[name] ?? -1);
    return connectedNames(status).filter((name) => name !== leader && indexOf(name) >= (indexes[shard] ?? 0))
      .length;
  });
  return Math.min(...counts);
}

/** A peer only counts if it has synced all shards. */
export function disksWith(indexes: readonly number[], status: StoreStatus): [local: number, others: number] {
  const names = connectedNames(status).filter((name) =>
    status.shards.every(({ shard, synced }) => (synced?.[name] ?? -1) >= (indexes[shard] ?? 0)),
  );
  const local = Number(names.includes(status.name));
  return [local, names.length - local];
}

async function awaitGoal<T>(goal: Goal<T>, client: Client, server: ServerContext, signal?: AbortSignal) {
  const startMs = server.nowMs();
  const status = () => server.distribution.awaitedStatus(client, server);
  const first = await status();
  const indexes = await server.distribution.awaitedIndexes(goal, first, signal);
  const measure = async (isFirst: boolean) => goal.progressOf(indexes, isFirst ? first : await status());
  return poll(measure, goal, startMs, server, signal);
}

/** Runs `WAIT`. The earlier writes of the client must have their replies. */
export const wait: Run = async (argv, client, server, signal) => {
  const goal = countGoalOf(argv);
  if (typeof goal === 'string') return goal;
  const progressOf = server.distribution.followersWith;
  return encode.integer(await awaitGoal({ ...goal, progressOf }, client, server, signal));
};

/** Runs `WAITAOF`. As in Redis, the first number is about the disk of this peer, and the second counts the other peers. */
export const waitAof: Run = async (argv, client, server, signal) => {
  const local = integerOf(argv[1]);
  const wanted = integerOf(argv[2]);
  const timeoutMs = timeoutOf(argv[3]);
  if (local === undefined) return encode.error(NOT_INTEGER);
  if (local < 0 || local > 1) return encode.error('ERR value is out of range, value must between 0 and 1');
  if (wanted === undefined || wanted < 0) return encode.error('ERR value is out of range, must be positive');
  if (typeof timeoutMs === 'string') return timeoutMs;
  if (server.settings.get('appendfsync') === 'everysec')
    return encode.error(
      "ERR WAITAOF cannot be used with fsync: 'everysec'. Start this peer with fsync: 'always' (--fsync always)",
    );
  if (local > 0 && server.settings.get('appendonly') === 'no')
    return encode.error('ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.');
  const isEnough = ([own, others]: [number, number]) => own >= local && others >= wanted;
  const goal = { timeoutMs, progressOf: server.distribution.disksWith, isEnough };
  const counts = await awaitGoal(goal, client, server, signal);
  return encode.array(counts.map((count) => encode.integer(count)));
};
