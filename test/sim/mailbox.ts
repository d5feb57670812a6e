import { Mailbox } from '../../src/cluster/app/mailbox.ts';
import type { Process } from './process.ts';

/** An intent that was stored this long ago has lapsed. */
const LAPSED_MS = 500;

/** The native queues of a process, with wake-ups in virtual time. */
export class VirtualMailbox extends Mailbox {
  readonly #process: Process;

  constructor(process: Process, ...parts: ConstructorParameters<typeof Mailbox>) {
    super(...parts);
    this.#process = process;
  }

  /** The process takes the replies after each of its steps. */
  override listen(): void {}

  override submit(...request: Parameters<Mailbox['submit']>): void {
    const { machines, now, world } = this.#process;
    const [shard] = request;
    if (this.#process.hasCommitPage(shard))
      machines[shard]?.setClock(world.pages?.swarm.losesIntents ? now - LAPSED_MS : now);
    super.submit(...request);
  }

  protected override wake(): void {
    const { borrowers } = this.#process;
    if (borrowers?.isLent) borrowers.wakeDisk();
    else this.#process.wakeWorker();
  }

  override now(): number {
    return this.#process.now;
  }

  override after(delayMs: number, work: () => void): void {
    this.#process.clock.after(delayMs, work);
  }

  override defer(work: () => void): void {
    this.#process.clock.defer(work);
  }
}
