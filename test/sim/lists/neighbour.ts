/**
 * A second application on the same platform. It has the same secret, and takes addresses from the same pool. Its data is
 * not checked, only which cluster its processes join (rule I5), and which copy of a directory continues (rule I6).
 */
import type { Failure } from '../../../src/cluster/protocol.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { Deployment, type Spec } from './deployment.ts';
import { Script } from './script.ts';
import type { ListSwarm } from './swarm.ts';

/** Below this difference in served time, the wall clocks decide between two copies, and those can be wrong. */
const CLOSE_CASE_MS = 12_000;

export class Neighbour extends Deployment {
  /** The processes that were started from copies of one directory. */
  readonly #clones: Peer[] = [];
  readonly #world: World;

  constructor(world: World, swarm: ListSwarm, first: Deployment) {
    super(world, swarm, first);
    this.#world = world;
    this.onFault = (peer, failure) => this.#faulted(peer, failure);
  }

  /** Starts the application, and disturbs it until the faults end. */
  async start(): Promise<void> {
    if (this.swarm.isCloned) await this.#startClones();
    else for (let i = 0; i < this.swarm.processes; i++) this.add();
    for (let i = 0; i < this.swarm.replicas; i++) this.add({ peerKind: 'replica' });
    this.#disturb();
  }

  /** Runs a single store, stops it, and starts each process of the application from a copy of its directory. */
  async #startClones(): Promise<void> {
    const { random, scheduler } = this.#world;
    const slots = Array.from({ length: this.swarm.processes }, (_, at) => 11 + at);
    const [image] = await new Script(this.#world, this).open(1, this.#specFor(11, [11]));
    if (image === undefined) return;
    this.crash(image);
    for (const slot of slots) {
      const clone = this.clone(image, this.#specFor(slot, slots));
      // Some copies have served in an earlier life.
      clone.servedMs += random.pick([0, 0, 30_000, 60_000]);
      scheduler.after(random.between(0, random.pick([0, 5, 3_000])), () => this.replace(clone));
    }
  }

  #specFor(slot: number, slots: readonly number[]): Spec {
    return this.swarm.isFixed ? { slot, slots } : {};
  }

  override clone(original: Peer, spec?: Spec): Peer {
    const clone = super.clone(original, spec);
    this.#clones.push(clone);
    return clone;
  }

  #disturb(): void {
    const { random, scheduler, swarm } = this.#world;
    scheduler.after(random.around(swarm.faultEveryMs), () => {
      if (this.#world.isCalm) return;
      const [peer] = random.shuffle(this.running);
      if (peer !== undefined && this.swarm.isCloned && random.chance(0.5)) this.isolate(peer);
      else if (peer !== undefined) this.#restart(peer);
      this.#disturb();
    });
  }

  /** The address of the process stays free for a while, so that the other application can get it. */
  #restart(peer: Peer): void {
    const { random, scheduler } = this.#world;
    this.crash(peer);
    scheduler.after(random.between(0, random.pick([20, 1_000])), () => this.replace(peer));
  }

  #faulted(peer: Peer, { code, message }: Failure): void {
    const { process } = peer;
    const isClone = this.#clones.includes(peer);
    this.#world.trace(() => `${peer.id} is faulted: ${code}: ${message}`);
    const rivals = [...this.#clones, this.#world.peer(peer.memberId)].filter((other) => other !== peer);
    check(
      !isClone || rivals.some(({ servedMs }) => servedMs > peer.servedMs - CLOSE_CASE_MS),
      'the longest-serving copy continues',
      () => `${peer.id} stops: ${message}`,
    );
    this.#world.scheduler.after(0, () => {
      if (process?.hasEnded) return;
      this.crash(peer);
      if (!isClone) this.replace(peer);
    });
  }

  /** Returns what is not as it should be yet, after the faults have ended. */
  get unhealed(): string | undefined {
    const { running } = this;
    if (this.swarm.isCloned && running.length !== 1) return `${running.length} copies of one directory run`;
    const late = running.find(({ process }) => !process?.isOpen);
    return late && `${late.id} of the second application does not open`;
  }
}
