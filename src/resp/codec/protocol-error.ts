/** An invalid request of a Redis client. The next request cannot be found, so the connection must be closed. */
export class ProtocolError extends Error {
  readonly code = 'PROTOCOL';

  constructor(reason: string) {
    super(`Protocol error: ${reason}`);
  }
}
