/** The Redis connections of a schedule (rules O1 to O4). The production `RespServer` serves them in each process. */
import { BlockedClients } from '../../../src/requests/blocking/blocked-clients.ts';
import { routeOf } from '../../../src/requests/route.ts';
import type { StoreServices } from '../../../src/resp-server/client.ts';
import { sharedClientSettings } from '../../../src/resp-server/client-settings.ts';
import { RespServer } from '../../../src/resp-server/endpoint/server.ts';
import { SharedCounters } from '../../../src/resp-server/shared/shared-counters.ts';
import { ConnectionOrder } from '../checkers/order.ts';
import type { Process } from '../process.ts';
import { Random } from '../random.ts';
import type { World } from '../world.ts';
import { RedisClient } from './redis-client.ts';
import { requestPathOf } from './request-path.ts';
import type { ConnectionSwarm } from './swarm.ts';

export class Connections {
  readonly swarm: ConnectionSwarm;
  /** A separate generator, so that a schedule without connections does not depend on their draws. */
  readonly random: Random;
  readonly order = new ConnectionOrder();
  /** By shard: the keys of the lists that all connections share. */
  readonly keys: readonly (readonly string[])[];
  readonly #world: World;
  readonly #clients: RedisClient[] = [];

  constructor(world: World, swarm: ConnectionSwarm, seed: number) {
    const { shards } = world.swarm;
    this.#world = world;
    this.swarm = swarm;
    this.random = new Random(seed ^ 0x3c6ef372);
    this.keys = Array.from({ length: shards }, (_, shard) => keysOf(shard, shards, swarm.keysPerShard));
  }

  /** Connects the clients of a process. */
  start(process: Process): void {
    const server = serverOf(process);
    process.cleanups.defer(() => server.abandonClients());
    for (let i = 1; i <= this.swarm.perProcess; i++) {
      const client = new RedisClient(this, process, server, `${process.peer.id}.${process.pid}c${i}`);
      this.#clients.push(client);
      this.#world.clients.push(client);
      client.start();
    }
  }

  /** Called before the lists are read for the last time. A peer that stays in trouble could otherwise start further writes. */
  disconnect(): void {
    for (const client of this.#clients) client.disconnect();
  }
}

function keysOf(shard: number, shards: number, count: number): string[] {
  const keys: string[] = [];
  for (let i = 1; keys.length < count; i++)
    if (routeOf({ argv: ['LLEN', `list${i}`] }, shards) === shard) keys.push(`list${i}`);
  return keys;
}

function serverOf(process: Process): RespServer {
  return new RespServer({
    requestPath: requestPathOf(process, new BlockedClients()),
    keyspaces: process.machines.map(({ id }) => id),
    status: () => process.engine.status(),
    // Only administrative commands use these services.
    store: {} as StoreServices,
    counters: new SharedCounters(),
    clientSettings: sharedClientSettings(),
    settings: new Map(),
    startedAtMs: 0,
    acl: undefined,
    otherThread: undefined,
  });
}
