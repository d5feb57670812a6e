/** The blocked clients of a simulated process. They run the production code, in virtual time. */

import { requestOf } from '../../../src/commands/client-api.ts';
import { valueRunner } from '../../../src/commands/executor.ts';
import { type Argument, native, type ReplyValue } from '../../../src/native/addon.ts';
import { BlockedClients } from '../../../src/requests/blocking/blocked-clients.ts';
import { MethodExecutor } from '../../../src/requests/method-executor.ts';
import { requestPathOf } from '../connections/request-path.ts';
import { VirtualWakeUps } from '../events/wake-ups.ts';
import type { Process } from '../process.ts';

/** Sends requests as the methods of a store do. */
export class BlockingCallers {
  readonly wakeUps: VirtualWakeUps;
  readonly #process: Process;
  readonly #blockedClients: BlockedClients;
  /** Created by the first call, because the process has no shard clients yet when it creates its callers. */
  #executor: MethodExecutor | undefined;

  constructor(process: Process) {
    const { clock } = process;
    this.#process = process;
    this.wakeUps = new VirtualWakeUps(process);
    const timeouts = { startTimer: (ms: number, work: () => void) => ({ clear: clock.after(ms, work) }) };
    this.#blockedClients = new BlockedClients(timeouts, { ...clock, wakeUps: this.wakeUps });
    // The cron thread runs in real time, and a waiter that meets one of its locks tries again later.
    for (const { id } of process.machines) native.setActiveExpire(id, false);
  }

  /** Runs a command, which may block. */
  call(argv: readonly Argument[], signal?: AbortSignal): Promise<ReplyValue> {
    this.#executor ??= new MethodExecutor(requestPathOf(this.#process, this.#blockedClients), false);
    const executor = this.#executor;
    const runner = valueRunner(executor.reads, false, (request) => executor.execute(request));
    return this.#blockedClients.wait(requestOf(argv), runner, { signal });
  }
}
