/** Three peers on the loopback interface, each in its own process. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Machines } from '../../test/chaos/machines.js';
import { freePeers } from '../../test/support/cluster.js';
import { forkScript } from '../fork.js';
import type { Driver } from '../trial.js';
import type { PeerAnswer, PeerCalls, PeerQuestion } from './peer-process.js';

/** The names of the peers. */
export const NAMES = ['a', 'b', 'c'] as const;
const POLL_MS = 5;

/** The peer that creates the load. */
export interface PlaceDriver extends Driver {
  peerOf(cluster: Cluster): Promise<PeerProcess>;
}

/** Load from the leader. */
export const leaderDriver: PlaceDriver = {
  name: 'leader',
  peerOf: (cluster) => cluster.leader(),
};

/** Load from a follower. */
export const followerDriver: PlaceDriver = {
  name: 'follower',
  async peerOf(cluster) {
    const [follower] = await cluster.followers();
    if (follower === undefined) throw new Error('there is no follower');
    return follower;
  },
};

/** One peer. */
export class PeerProcess {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  #questions = 0;

  constructor(name: string, prefix?: readonly string[]) {
    this.name = name;
    this.#child = forkScript(new URL('./peer-process.ts', import.meta.url), [], prefix);
    this.#child.on('message', ({ id, value, error }: PeerAnswer) => {
      if (error === undefined) this.#waiting.get(id)?.resolve(value);
      else this.#waiting.get(id)?.reject(new Error(`peer ${name}: ${error}`));
      this.#waiting.delete(id);
    });
    this.#child.on('exit', (code, signal) => {
      const ended = new Error(`peer ${name} ended (${signal ?? `exit code ${code}`})`);
      for (const { reject } of this.#waiting.values()) reject(ended);
    });
    const kill = () => this.#child.kill('SIGKILL');
    process.on('exit', kill);
    this.#child.on('exit', () => process.off('exit', kill));
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Calls a method of `peer-process.ts`. */
  ask<K extends keyof PeerCalls>(
    method: K,
    ...args: Parameters<PeerCalls[K]>
  ): Promise<Awaited<ReturnType<PeerCalls[K]>>> {
    const question: PeerQuestion = { id: ++this.#questions, method, args };
    return new Promise((resolve, reject) => {
      const settle = (value: unknown): void => resolve(value as Awaited<ReturnType<PeerCalls[K]>>);
      this.#waiting.set(question.id, { resolve: settle, reject });
      this.#child.send(question);
    });
  }

  /** Kills the process and waits for its end. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exit;
  }
}

/** A cluster with default settings. */
export class Cluster implements AsyncDisposable {
  readonly #peers: PeerProcess[];

  private constructor(peers: PeerProcess[]) {
    this.#peers = peers;
  }

  /** Starts all peers. Their directories are in `directory`. Without it, they use memory only. */
  static async open(directory: string | undefined, machines?: Machines): Promise<Cluster> {
    const peers = machines?.peers ?? (await freePeers(NAMES));
    const cluster = new Cluster(NAMES.map((name) => new PeerProcess(name, machines?.plainPrefix(name))));
    const open = (peer: PeerProcess): Promise<void> => {
      const durable =
        directory === undefined ? {} : { dir: join(directory, peer.name), fsync: 'always' as const };
      return peer.ask('open', { name: peer.name, peers, insecure: true, ...durable });
    };
    try {
      await Promise.all(cluster.#peers.map(open));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** Waits for a leader and returns it. */
  async leader(): Promise<PeerProcess> {
    for (;;) {
      for (const peer of this.#peers) if ((await peer.ask('leader')) === peer.name) return peer;
      await sleep(POLL_MS);
    }
  }

  async followers(): Promise<PeerProcess[]> {
    const leader = await this.leader();
    return this.#peers.filter((peer) => peer !== leader);
  }

  /** Microseconds of CPU time of all threads of all peers. */
  async cpuUs(): Promise<number> {
    const all = await Promise.all(this.#peers.map((peer) => peer.ask('cpuUs')));
    return all.reduce((sum, one) => sum + one, 0);
  }

  /** Waits until all peers have the same content, and returns its digest. */
  async settledDigest(): Promise<string> {
    for (;;) {
      const places = await Promise.all(this.#peers.map((peer) => peer.ask('reached')));
      if (new Set(places.flat()).size === 1) break;
      await sleep(POLL_MS);
    }
    const digests = new Set(await Promise.all(this.#peers.map((peer) => peer.ask('digest'))));
    if (digests.size > 1) throw new Error(`the peers differ: ${[...digests].join(', ')}`);
    return [...digests].join();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#peers.map((peer) => peer.kill()));
  }
}
