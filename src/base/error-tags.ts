/**
 * Tells errors with the same public `code` apart, so that no code has to read a message. Tags are internal: they cross threads
 * and refused handshakes, but an application does not see them.
 */
import { isError } from './kinds.ts';

/** What an error proves, beyond its code. */
export type ErrorTag =
  /** An archive has answered, and an object is missing or invalid. Denied access proves neither. */
  | 'damaged'
  /** An archive's storage has answered, and there is no archive: its location is empty, or does not exist. */
  | 'noArchive'
  /** The other side has accepted the connection, but does not reply. */
  | 'noHandshake'
  /** We have a secret, and the other side replies in plain text. It may not be a peer at all. */
  | 'noSecret'
  /** We have a certificate, and the other side has none. */
  | 'noTls'
  /** The path to write is a directory or a device. */
  | 'notAFile'
  /** The other side is a peer, and its secret differs or only one side has one. */
  | 'otherSecret'
  /** A RESP reply exceeds the reader's limit. */
  | 'replyTooLong';

const TAG = Symbol.for('holdfast.errorTag');

/** Sets the tag of a new error, and returns the error. */
export function tagged<E extends Error>(tag: ErrorTag | undefined, error: E): E {
  return tag === undefined ? error : Object.defineProperty(error, TAG, { value: tag });
}

/** Returns the tag of an error, if it has one. */
export function tagOf(thrown: unknown): ErrorTag | undefined {
  return isError(thrown) ? Reflect.get(thrown, TAG) : undefined;
}

/** Whether a connection failed because the secrets differ, or only one side has a secret. */
export function isSecretMismatch(thrown: unknown): boolean {
  return tagOf(thrown) === 'otherSecret' || tagOf(thrown) === 'noSecret';
}

/** The advice for an error with the tag `otherSecret`, if the user is changing the secret. */
export const ROTATION_STEPS =
  'A process reads its secret only when it starts. To change the secret, restart all processes with ["old","new"], then with ["new","old"], then with only the new secret';
