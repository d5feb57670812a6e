import { Mailbox } from '../../src/cluster/app/mailbox.js';
import { PartialModeClient } from '../../src/cluster/partial/app/read-path.js';
import { CallerId } from '../../src/cluster/protocol.js';
import type { Process } from './process.js';

/** The native queues of a process, with wake-ups in virtual time. The process takes the replies after each of its steps. */
export class VirtualMailbox extends Mailbox {
  readonly #process: Process;

  constructor(process: Process, machines: readonly number[], isPartialMode: boolean) {
    super(
      machines,
      CallerId.application,
      (message) => process.after(0, 'io', () => process.application(message)),
      isPartialMode ? PartialModeClient : undefined,
    );
    this.#process = process;
  }

  protected override wake(): void {
    this.#process.after(0, 'io', () => this.#process.worker.logDriver.wake());
  }

  override now(): number {
    return this.#process.now;
  }

  override defer(work: () => void): void {
    this.#process.clock.defer(work);
  }
}
