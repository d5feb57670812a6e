/**
 * The last message to a light client before the server closes the connection. All later requests were ignored, so the client can
 * send them to another peer.
 */
export const GOODBYE = '(-1\r\n';

/** Replaces {@link GOODBYE} if the store has faulted, so that the light client does not log a planned disconnect. */
export const GOODBYE_AFTER_FAULT = '(-2\r\n';

/** {@link GOODBYE} for a connection that speaks RESP2 or RESP3. It is a push, because a script can return any other type. */
export const GOODBYE_PUSH = '>1\r\n+HOLDFAST.GOODBYE\r\n';
