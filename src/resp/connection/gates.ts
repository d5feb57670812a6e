/** The checks that every request of a client has to pass before it runs or is queued. */

import { ACL_GATE } from '../acl/gate.js';
import type { Client, ServerContext } from '../client.js';
import { type DEFERRED, REDIRECT_GATE } from '../topology/redirect.js';
import { DEBUGGER_GATE } from './debugger-gate.js';

/** A request for a known command with a valid number of arguments. */
export interface GatedRequest {
  /** The name of the command in upper case. */
  readonly name: string;
  readonly argv: readonly Buffer[];
  /** The earlier requests since `MULTI`. */
  readonly queued: readonly (readonly Buffer[])[];
}

/** An error reply, `undefined` if the request passes, or the order to check it again later. */
export type Refusal = string | undefined | typeof DEFERRED;

/** A check of requests. */
export interface Gate {
  /** Set if native pipelines make the check by themselves. They only run while all other gates are open. */
  readonly isInPipelines?: true;
  /** Whether all requests of the client pass at present. */
  isOpen(client: Client, server: ServerContext): boolean;
  /** Only called if the gate is not open. */
  refusalOf(request: GatedRequest, client: Client, server: ServerContext): Refusal;
}

/** The gates, in the order of their checks. */
export const GATES: readonly Gate[] = [ACL_GATE, REDIRECT_GATE, DEBUGGER_GATE];
