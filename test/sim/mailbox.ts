import { Mailbox } from '../../src/cluster/app/mailbox.js';
import { CallerId } from '../../src/cluster/protocol.js';
import { SpreadClient } from '../../src/cluster/spread/app/read-path.js';
import type { Process } from './process.js';

/** The native queues of a process, with wake-ups in virtual time. The process takes the replies after each of its steps. */
export class VirtualMailbox extends Mailbox {
  readonly #process: Process;

  constructor(process: Process, replicas: readonly number[], isSpread: boolean) {
    super(
      replicas,
      CallerId.application,
      (message) => process.after(0, 'io', () => process.application(message)),
      isSpread ? SpreadClient : undefined,
    );
    this.#process = process;
  }

  protected override wake(): void {
    this.#process.after(0, 'io', () => this.#process.worker.driver.wake());
  }

  override now(): number {
    return this.#process.now;
  }

  override defer(work: () => void): void {
    this.#process.clock.defer(work);
  }
}
