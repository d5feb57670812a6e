/** A check that every request of a client has to pass before it runs or is queued. */
import type { Client, ServerContext } from './client.ts';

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
  /** Set if native pipelines make the check by themselves. They only run while all other gates are open. */
  readonly isInPipelines?: true;
  /** Whether all requests of the client pass at present. */
  isOpen(client: Client, server: ServerContext): boolean;
  /** Returns an error reply, or `undefined` if the request passes. Only called if the gate is not open. */
  refusalOf(request: GatedRequest, client: Client, server: ServerContext): string | undefined;
}
