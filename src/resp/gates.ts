/** The checks that every request of a client has to pass before it runs or is queued. */

import { ACL_GATE } from './acl/gate.js';
import type { Client, ServerContext } from './client.js';

/** A request for a known command with a valid number of arguments. */
export interface GatedRequest {
  /** The name of the command in upper case. */
  readonly name: string;
  readonly argv: readonly Buffer[];
  /** The earlier requests since `MULTI`. */
  readonly queued: readonly (readonly Buffer[])[];
}

/** A check of requests. */
export interface Gate {
  /** Whether all requests of the client pass at present. Native pipelines only run while all gates are open. */
  isOpen(client: Client, server: ServerContext): boolean;
  /** Returns an error reply, or `undefined` if the request passes. Only called if the gate is not open. */
  refusalOf(request: GatedRequest, client: Client, server: ServerContext): string | undefined;
}

/** The gates, in the order of their checks. */
export const GATES: readonly Gate[] = [ACL_GATE];
