/** An operator who calls `store.members.recover()` on a survivor (section 2.17, rules H11, H13 and B6). */

import { HoldfastError } from '../../../src/base/errors.ts';
import { codeOf, messageOf } from '../../../src/base/kinds.ts';
import { delay } from '../../../src/base/wait.ts';
import type { MemberRequest } from '../../../src/engine/member-requests.ts';
import { recoverOn } from '../../../src/engine/members.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import type { ArchiveWatch } from './watch.ts';

const ASK_EVERY_MS = 200;
/** The operator gives up after this time. A process needs up to 4 s to notice that the others are gone. */
const PATIENCE_MS = 10_000;
/** With `everysec`, a power failure can undo a recovery for this long. */
const DURABLE_MS = 1_500;

/** One attempt to recover a cluster. */
export class Recovery {
  readonly #world: World;
  readonly #watch: ArchiveWatch;
  readonly #survivor: Peer;
  readonly #process: Process;
  readonly #untilMs: number;
  #result: 'recovered' | 'refused' | undefined;

  /** @param onEnd - Called once, with whether the recovery has succeeded and is durable. */
  constructor(world: World, watch: ArchiveWatch, survivor: Peer, onEnd: (isRecovered: boolean) => void) {
    this.#world = world;
    this.#watch = watch;
    this.#survivor = survivor;
    this.#process = survivor.process as Process;
    this.#untilMs = world.scheduler.now + PATIENCE_MS;
    this.#process.after(0, 'io', () => void this.#run().catch((error) => world.failed(error)));
    this.#await(onEnd);
  }

  /** Polls outside of the process, because none of its callbacks runs after a crash. */
  #await(onEnd: (isRecovered: boolean) => void): void {
    const { scheduler } = this.#world;
    if (this.#result === 'recovered') scheduler.after(DURABLE_MS, () => onEnd(!this.#process.hasEnded));
    else if (this.#result === 'refused' || this.#isOver) onEnd(false);
    else scheduler.after(ASK_EVERY_MS, () => this.#await(onEnd));
  }

  get #isOver(): boolean {
    return this.#process.hasEnded || this.#process.isClosing || this.#world.scheduler.now > this.#untilMs;
  }

  /** If the archive has newer writes, or cannot be read, half of the operators accept the loss. */
  async #run(): Promise<void> {
    const { id, name } = this.#survivor;
    for (let ignoreArchive = false; !this.#isOver; await delay(this.#process.clock, ASK_EVERY_MS)) {
      try {
        await recoverOn(name, (request) => this.#complete(request), { ignoreArchive });
        this.#world.trace(() => `${id} recovers its cluster`);
        this.#result = 'recovered';
        this.#watch.recoveries++;
        return;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        this.#world.trace(() => `${id} refuses the recovery: ${messageOf(error)}`);
        if (codeOf(error) === 'HAS_QUORUM') continue;
        if (codeOf(error) !== 'ARCHIVE' || this.#world.random.chance(0.5)) break;
        this.#watch.ignoresArchive.add(this.#process);
        ignoreArchive = true;
      }
    }
    this.#result = 'refused';
  }

  /** Repeats a request until it is done, as the application's thread does. */
  async #complete(request: MemberRequest) {
    for (; !this.#isOver; await delay(this.#process.clock, ASK_EVERY_MS)) {
      const reply = await this.#process.run?.network.service.request(request);
      if (reply?.done) return reply;
    }
    throw new HoldfastError('TIMEOUT', `${request.action} has not finished`);
  }
}
