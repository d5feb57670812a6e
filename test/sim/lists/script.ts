/** The steps of rollouts and scenarios with a list of peers. */

import type { Message } from '../../../src/raft/types.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { checkConnectedMajority, checkStoringMajority } from '../checkers/stops.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import type { Deployment, Spec } from './deployment.ts';

/** The longest time that a cluster may need to open, close or heal, after the faults have ended. */
const PATIENCE_MS = 40_000;

/** Begins when all first processes are open. The usual final checks follow. */
export type Play = (script: Script) => Promise<void>;

/** Runs the world step by step. */
export class Script {
  readonly world: World;
  readonly deployment: Deployment;

  constructor(world: World, deployment: Deployment) {
    this.world = world;
    this.deployment = deployment;
  }

  /** Waits for `ms`, or only until `stop` returns true. */
  wait(ms: number, stop?: () => boolean): Promise<void> {
    return this.world.run(this.world.scheduler.now + ms, stop);
  }

  /** Waits until `missing` names nothing any more. It is a violation if that takes too long. */
  async require(missing: () => string | undefined): Promise<void> {
    for (let ms = 0; ms < PATIENCE_MS && missing() !== undefined; ms += 20) await this.wait(20);
    check(missing() === undefined, 'liveness', () => `${missing()}`);
  }

  /** Waits until `open()` has resolved in these processes. */
  opened(peers: readonly Peer[]): Promise<void> {
    return this.require(() => {
      const late = peers.find(({ process }) => !process?.isOpen);
      return late && `${late.id} does not open`;
    });
  }

  /** Starts processes together, and waits until all are open. */
  async open(count: number, spec?: Spec): Promise<Peer[]> {
    const peers = Array.from({ length: count }, () => this.deployment.add(spec));
    await this.opened(peers);
    return peers;
  }

  /** Asks a process whether it is safe to stop, and checks a yes. */
  async isSafe(peer: Peer): Promise<boolean> {
    let isSafe = false;
    const ask = async () => {
      isSafe ||= (await peer.process?.safeToStop()) === true;
    };
    peer.process?.after(0, 'io', () => void ask().catch((error) => this.world.failed(error)));
    await this.wait(20);
    if (!isSafe) return false;
    checkConnectedMajority(this.world, peer, 'safeToStop()');
    checkStoringMajority(this.world, peer);
    return true;
  }

  /** Waits until a process says that it is safe to stop, as the hook of a StatefulSet does. */
  async untilSafe(peer: Peer): Promise<void> {
    const untilMs = this.world.scheduler.now + PATIENCE_MS;
    while (!(await this.isSafe(peer)))
      check(this.world.scheduler.now < untilMs, 'liveness', () => `${peer.id} is not safe to stop`);
  }

  /** Closes a process, and starts the next one with its name and its directory. Does not wait until that one is open. */
  async restart(peer: Peer): Promise<Peer> {
    await this.#stop([peer]);
    return this.deployment.replace(peer);
  }

  /** Closes processes together, and waits until all have ended. Their directories never return. */
  async close(peers: readonly Peer[]): Promise<void> {
    await this.#stop(peers);
    for (const peer of peers) peer.isGone = true;
  }

  async #stop(peers: readonly Peer[]): Promise<void> {
    for (const peer of peers) this.deployment.close(peer).catch((error) => this.world.failed(error));
    await this.require(() =>
      peers.map(({ id, isAlive }) => (isAlive ? `${id} does not close` : undefined)).find(Boolean),
    );
  }

  /** Kills processes together. */
  crash(...peers: Peer[]): void {
    for (const peer of peers) this.deployment.crash(peer);
  }

  /** Begins writes to shard 0, with enough time between them for one entry each. */
  async write({ process }: Peer, count: number): Promise<void> {
    const write = () =>
      void process?.clients[0]?.request(['RPUSH', 'filler', 'x'], decodeText).catch(() => {});
    for (let i = 0; i < count; i++) {
      process?.after(0, 'io', write);
      await this.wait(5);
    }
  }

  /** From now on, only these Raft messages arrive. All other frames still do, also those of a roll call. */
  allow(arrives: (message: Message, shard: number) => boolean): void {
    this.world.extraDelayMs = (message, shard) => (arrives(message, shard) ? 0 : Number.POSITIVE_INFINITY);
  }

  /** Delays the frames from one process to these others. */
  stall(from: Peer, others: readonly Peer[], ms: number): void {
    for (const { id } of others) this.world.network.stall(from.id, id, ms);
  }

  /** Returns the listed processes, the leader of shard 0 first. */
  get byRole(): Peer[] {
    const rank = (peer: Peer) => (peer.driver(0)?.leads ? 0 : peer.votes(0) ? 1 : 2);
    return this.deployment.listed.toSorted((one, other) => rank(one) - rank(other));
  }
}
