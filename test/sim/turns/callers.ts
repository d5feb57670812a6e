/** The blocked clients of a simulated process. They run the production code, in virtual time. */

import { requestOf } from '../../../src/commands/client-api.ts';
import type { Request } from '../../../src/commands/executor.ts';
import { valueRunner } from '../../../src/commands/executor.ts';
import { type Argument, native, type ReplyValue } from '../../../src/native/addon.ts';
import { BlockedClients } from '../../../src/requests/blocking/blocked-clients.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { VirtualWakeUps } from '../events/wake-ups.ts';
import type { Process } from '../process.ts';

/** Sends requests to shard 0, as `ReplicatedExecutor` does. */
export class BlockingCallers {
  readonly wakeUps: VirtualWakeUps;
  readonly #process: Process;
  readonly #blockedClients: BlockedClients;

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
    const runner = valueRunner(this.#process.reads[0], false, (request) => this.#send(request));
    return this.#blockedClients.wait(requestOf(argv), runner, { signal });
  }

  #send(request: Request): Promise<ReplyValue> {
    const [client] = this.#process.clients;
    if (client === undefined) throw new RangeError('there is no shard 0');
    const reply = client.request(request.argv, decodeText, request.attempt);
    this.#blockedClients.follow([request]);
    return reply;
  }
}
