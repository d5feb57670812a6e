/** Limits the memory for the replies to the pending reads of a client. They run even if the client reads no replies. */

import { limits } from '../../base/limits.ts';
import { addressedArgv, type EncodedExecutor, type Request } from '../../commands/executor.ts';
import type { Encoded } from '../../native/addon.ts';

/** The budget of one connection. The size of a reply is estimated from the value in the memory of this process. */
export class ReplyBudget {
  readonly #executor: EncodedExecutor;
  /** The estimated size of the replies to reads since no request was pending. */
  protected reservedBytes = 0;

  constructor(executor: EncodedExecutor) {
    this.#executor = executor;
  }

  /** Returns whether a read may start while other requests are pending. */
  reserve(request: Request): boolean {
    if (this.reservedBytes >= limits.respPendingBytesMax) return false;
    this.reservedBytes += this.#executor.handle.expectedBytes(addressedArgv(request));
    return true;
  }

  /** Takes the reply to a pending request. */
  received(_reply: Encoded): void {}

  /** Must be called when the last pending request has ended. */
  release(): void {
    this.reservedBytes = 0;
  }
}
