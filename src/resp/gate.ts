/** A check that every request of a client has to pass before it runs or is queued. */
import type { Client, ServerContext } from './client.js';

/** The request waits until the topology is up to date. The watcher then resumes its connection. */
export const DEFERRED = Symbol('deferred');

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
