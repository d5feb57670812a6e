/**
 * Schedules without faults, in which processes open and close and the members change, in any timing (rules C12 to C14).
 * The only rule of the operator is that one open copy with a vote stays. Each operation must then end, no call may fail,
 * and the other checkers see to it that nothing is lost.
 */

import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../src/base/errors.ts';
import type { MemberChange, MemberReply, MemberRequest } from '../../src/engine/member-requests.ts';
import { check } from './checkers/violation.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import type { World } from './world.ts';

/**
 * `memory`: no process has a directory. `keptDirectories`: each directory returns some time after its process has closed.
 * `newDirectories`: one member after the other is deployed, each process with an empty directory.
 */
export type Storage = 'memory' | 'keptDirectories' | 'newDirectories';

const PROCESSES_MAX = 7;

/** The operator of a cluster, and the applications that call `open()` and `close()`. */
export class LifeCycles {
  readonly #world: World;
  readonly #storage: Storage;
  /** The peers that have a process, with the state of its store. */
  readonly #states = new Map<Peer, 'opening' | 'open' | 'closing'>();
  /** The names that a request in progress takes the vote from. */
  readonly #removing: string[] = [];
  /** Describes each operation that has not ended. */
  readonly pending = new Set<{ readonly what: string }>();

  constructor(world: World, storage: Storage) {
    this.#world = world;
    this.#storage = storage;
  }

  start(): void {
    for (const peer of this.#world.peers) this.#track(`open() of ${peer.id}`, this.#opened(peer));
    this.#track('the operator', this.#storage === 'newDirectories' ? this.#deploy() : this.#actAtRandom());
  }

  #track(what: string, operation: Promise<unknown>): void {
    const entry = { what };
    this.#world.trace(() => what);
    this.pending.add(entry);
    void operation.catch((error) => this.#world.failed(error)).finally(() => this.pending.delete(entry));
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.scheduler.after(ms, resolve));
  }

  /** A platform that only waits for `open()` and `close()`. */
  async #deploy(): Promise<void> {
    const { random, swarm } = this.#world;
    while ([...this.#states.values()].includes('opening')) await this.#sleep(1);
    while (!this.#world.isCalm) {
      const old = (await this.#beginMoves()) ?? random.pick([...this.#states.keys()]);
      // Two directories of three are a majority. Of fewer, none may be discarded before its successor runs.
      const isNewFirst = Math.min(swarm.peers, swarm.partialMode?.copies ?? 3) < 3 || random.chance(0.5);
      if (isNewFirst) await this.#open(this.#world.add(old.name));
      await this.#close(old);
      if (!isNewFirst) await this.#open(this.#world.add(old.name));
      this.#world.partialMode?.deployed(old, isNewFirst);
    }
  }

  /**
   * Adds or removes a member, if the schedule has moves and none is running. The platform does not wait for their end. Returns
   * a process that is about to lose a shard, because its successor then receives no vote there (rule C13).
   */
  async #beginMoves(): Promise<Peer | undefined> {
    const { partialMode, swarm, random } = this.#world;
    if (partialMode === undefined || !swarm.partialMode?.membersMax || partialMode.unfinished !== undefined)
      return undefined;
    const names = partialMode.decided.members.map(({ name }) => name);
    const request: MemberChange =
      names.length < swarm.partialMode.membersMax
        ? { action: 'add', name: await this.#spareBeside(names) }
        : { action: 'remove', name: random.pick(names) };
    const asker = random.pick([...this.#states.keys()]);
    const before = partialMode.decided.placement;
    // A change can end without a move, if the member needs no shard or has none.
    while (
      isDeepStrictEqual(partialMode.decided.placement, before) &&
      !(await this.#ask(asker, request)).done
    )
      await this.#sleep(10);
    return partialMode.sources.find((peer) => this.#states.has(peer));
  }

  /** Returns the name of an open process that is no member. Opens one if necessary. */
  async #spareBeside(members: readonly string[]): Promise<string> {
    const running = [...this.#states.keys()].find(({ name }) => !members.includes(name));
    const spare = running ?? this.#world.add(`p${this.#world.peers.length + 1}`);
    if (running === undefined) await this.#open(spare);
    return spare.name;
  }

  async #actAtRandom(): Promise<void> {
    const { random, swarm } = this.#world;
    while (!this.#world.isCalm) {
      const name = `p${random.int(1, swarm.peers + 1)}`;
      const [peer, what] = [random.pick([...this.#states.keys()]), random.next()];
      if (what < 0.45) this.#closeIfOthersStay(peer);
      else if (what > 0.85) this.#changeMembers(peer, name);
      else if (this.#world.ids.length < PROCESSES_MAX) {
        const added = this.#world.add(name);
        this.#track(`open() of ${added.id}`, this.#open(added));
      }
      await this.#sleep(random.chance(0.3) ? 0 : random.around(swarm.faultEveryMs));
    }
  }

  /** Returns the copies that are open, have a vote, and are not about to lose it. */
  #votingCopies(): Peer[] {
    return [...this.#states].flatMap(([peer, state]) => {
      const votes = this.#world
        .leader(0)
        ?.members(0)
        ?.configuration.members.some(({ id, isLeaving }) => id === peer.id && !isLeaving);
      return state === 'open' && votes && !this.#removing.includes(peer.name) ? [peer] : [];
    });
  }

  #closeIfOthersStay(peer: Peer): void {
    if (this.#states.get(peer) === 'closing' || this.#votingCopies().every((other) => other === peer)) return;
    const { random } = this.#world;
    const restart = async () => {
      await this.#close(peer);
      if (peer.isGone) return;
      await this.#sleep(random.around(random.pick([5, 300])));
      await this.#open(peer);
    };
    this.#track(`close() of ${peer.id}`, restart());
  }

  #changeMembers(asker: Peer, name: string): void {
    const { random } = this.#world;
    const by = random.pick([...this.#states.keys()]).name;
    const request = random.pick<MemberChange>([
      { action: 'add', name },
      { action: 'promote', name },
      { action: 'remove', name },
      { action: 'replace', name, by },
    ]);
    const removes = request.action === 'remove' || request.action === 'replace';
    if (removes && this.#votingCopies().every((other) => other.name === name)) return;
    if (removes) this.#removing.push(name);
    // The caller stops soon, because a request can wait for a process that is never started.
    const repeat = async () => {
      for (let i = 0; i < 10 && !(await this.#ask(asker, request)).done; i++) await this.#sleep(30);
    };
    const refused = (error: unknown) => {
      if (!(error instanceof HoldfastError)) throw error;
    };
    const ended = () => removes && this.#removing.splice(this.#removing.indexOf(name), 1);
    this.#track(JSON.stringify(request), repeat().catch(refused).finally(ended));
  }

  async #open(peer: Peer): Promise<void> {
    this.#world.start(peer);
    this.#world.network.started(peer.id);
    await this.#opened(peer);
  }

  /** Resolves when the store is open, or closes before. */
  async #opened(peer: Peer): Promise<void> {
    const process = peer.process as Process;
    this.#states.set(peer, 'opening');
    if ((await process.opened) === 'open') this.#states.set(peer, 'open');
  }

  async #close(peer: Peer): Promise<void> {
    const process = peer.process as Process;
    this.#states.set(peer, 'closing');
    const { threads } = process.engine.peer;
    const stop = threads.stop.bind(threads);
    let holds = false;
    // Stopping the worker ends a read lease without telling the leader.
    threads.stop = () => {
      holds = process.machines.some((_, shard) => process.hasReadLease(shard));
      return stop();
    };
    const unsafe = await process.close();
    check(unsafe === undefined, 'liveness', () => `${peer.id} cannot leave: ${unsafe}`);
    check(
      !holds,
      'returned read lease',
      () => `${peer.id} ends with a read lease, so the next write waits (F7)`,
    );
    this.#world.trace(() => `${peer.id} has closed`);
    this.#states.delete(peer);
    peer.end('kill');
    this.#world.network.ended(peer.id);
    peer.isGone = this.#storage !== 'keptDirectories';
  }

  async #ask({ process }: Peer, request: MemberRequest): Promise<MemberReply> {
    return process?.engine.changeMembers(request) ?? { done: false, reason: 'the process has ended' };
  }
}
