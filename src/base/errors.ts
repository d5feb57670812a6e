/**
 * Three kinds of errors. Misuse throws a `TypeError` or `RangeError` at once. A condition that can occur in a
 * correct program is a `HoldfastError` with a stable `code`. A broken invariant faults the store (`FAULTED`),
 * but not the process.
 */
import { types } from 'node:util';
import { messageOf } from './kinds.js';

/** The codes of holdfast itself. */
type StoreErrorCode =
  /** The store or keyspace is closed. */
  | 'CLOSED'
  /** `store.leased`: this process does not lead the key's shard, or its lease has ended. */
  | 'NOT_LEASED'
  /** `store.local` with the option `copies`: the key has no hash tag of the option `hold`, or the command reads all keys. */
  | 'NOT_HELD'
  /** `store.local`, `recover`: this peer has not caught up yet. */
  | 'NOT_READY'
  /** The store was opened with `connect`, so this process has no copy of the data. */
  | 'NOT_PEER'
  /** This kind of store, this server or this runtime lacks the feature, or a store or an RDB version cannot hold a value. */
  | 'NOT_SUPPORTED'
  /** A member, a shard, a store in a directory or a point in the archive does not exist. Correct its name. */
  | 'NOT_FOUND'
  /** The request does not fit the present state, such as the removal of the last member. The message says what to change. */
  | 'NOT_ALLOWED'
  /** `recover`: a majority can be reached, so a recovery is not needed and could lose writes. */
  | 'HAS_QUORUM'
  /** No majority of the peers was reached in time. See {@link HoldfastError.mayTakeEffect}. */
  | 'NO_QUORUM'
  /** The call took too long, although a majority is available. */
  | 'TIMEOUT'
  /** Too many calls are waiting. This one was not sent. */
  | 'BUSY'
  /** A subscriber has read too slowly, or its pattern is too slow, so messages are lost. */
  | 'OVERFLOW'
  /** `changes`: the changes after the position are no longer known. The caller has to read the keys again. */
  | 'POSITION_LOST'
  /** `transaction`: in every attempt, a key changed after it was read. Nothing was written. */
  | 'CONFLICT'
  /** `lock`: the lock was still held after `waitMs`. */
  | 'LOCKED'
  /** `json`: a string is no JSON, or the schema refuses a value. `cause` contains the issues of the schema. */
  | 'INVALID_VALUE'
  /** The request was repeated after its session had expired. It may have taken effect. */
  | 'SESSION_EXPIRED'
  /** An invariant is broken. The store refuses all further calls. */
  | 'FAULTED'
  /** A defect of holdfast has ended this call. The store continues. */
  | 'INTERNAL'
  /** A file is damaged. The message contains its path and the offset. */
  | 'CORRUPT'
  /**
   * The file or log was written by a later release, or a command is newer than the cluster version in use. The
   * message contains what to do.
   */
  | 'VERSION'
  /**
   * A value in an RDB file exceeds the limit of the reader, or a value exceeds the length of a JavaScript
   * string. In the second case, `cause` contains its bytes.
   */
  | 'TOO_LARGE'
  /** A file or address cannot be used. The message contains the reason. */
  | 'IO'
  /** The archive of the option `backup` cannot be used until an operator acts. The message contains the remedy. */
  | 'ARCHIVE'
  /** The directory, the peers or the secret belong to another cluster. */
  | 'FOREIGN'
  /** A certificate or key cannot be used or was refused, or only one side of a connection uses TLS. */
  | 'TLS'
  /** The other process does not use the protocol of the peers, or a server has sent an unexpected reply. */
  | 'PROTOCOL'
  /** `upstream.follow`, `recover --rdb` or an incomplete save would replace other data. */
  | 'NOT_EMPTY'
  /** A command of the followed server has failed in the store, so a new copy is necessary. */
  | 'DIVERGED'
  /** `upstream.takeOver`: this process does not follow the server, so writes may be missing. */
  | 'DETACHED'
  /** A restore was aborted by its signal or its `onProgress`, or `upstream.follow` or a change of the members by a later call. */
  | 'ABORTED'
  /** An optional package or the native addon is missing. The message says what to install. */
  | 'NEEDS_PACKAGE'
  /** This peer may have lost writes that it acknowledged, so it must not vote. */
  | 'LOST_STATE';

/** The first words of the Redis errors with which commands fail. */
type RedisErrorCode =
  | 'BUSYGROUP'
  | 'BUSYKEY'
  | 'CLUSTERDOWN'
  | 'CROSSSLOT'
  | 'DENIED'
  | 'ERR'
  | 'EXECABORT'
  | 'INVALIDOBJ'
  | 'LOADING'
  | 'MASTERDOWN'
  | 'MISCONF'
  | 'NOAUTH'
  | 'NOGROUP'
  | 'NOPERM'
  | 'NOREPLICAS'
  | 'NOSCRIPT'
  | 'NOTBUSY'
  | 'OOM'
  | 'READONLY'
  | 'TRYAGAIN'
  | 'UNBLOCKED'
  | 'UNKILLABLE'
  | 'WRONGPASS'
  | 'WRONGTYPE';

/** The codes of holdfast, such as `NO_QUORUM`, and of Redis commands, such as `WRONGTYPE`. See {@link hasErrorCode}. */
export type KnownErrorCode = StoreErrorCode | RedisErrorCode;

/** A stable error code. Besides a {@link KnownErrorCode}, it can be any first word of an error that a script returns. */
export type ErrorCode = KnownErrorCode | (string & {});

/** The optional properties of a {@link HoldfastError}. */
type ErrorDetails = Partial<Pick<HoldfastError, 'mayTakeEffect' | 'cause' | 'command' | 'key'>>;

/** A condition that can occur in a correct program. Compare {@link code}, not the message. */
export class HoldfastError extends Error {
  /**
   * A process can load this package more than once, each time with its own class. `instanceof` returns true
   * for errors of all of them.
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this function.
    if (this !== HoldfastError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return types.isNativeError(value) && value.name === 'HoldfastError';
  }

  override readonly name = 'HoldfastError';
  /** A stable code. {@link hasErrorCode} compares it, and lets TypeScript check the spelling. */
  readonly code: ErrorCode;
  /** For writes: whether the write may still take effect although the call has failed. */
  readonly mayTakeEffect: boolean;
  /** If a command of a store has failed: its name in lower case, or `exec` for a whole transaction. */
  declare readonly command?: string | undefined;
  /** The first key of this command, if it has one: its first 200 bytes as UTF-8. */
  declare readonly key?: string | undefined;

  constructor(code: ErrorCode, message: string, options: ErrorDetails = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.mayTakeEffect = options.mayTakeEffect ?? false;
    if (options.command !== undefined) this.command = options.command;
    if (options.key !== undefined) this.key = options.key;
  }
}

/**
 * Returns whether `error` is a {@link HoldfastError} with one of the codes, and narrows its type. Unlike in
 * `error.code === '...'`, a misspelled code does not compile.
 *
 * @example
 * const { hasErrorCode } = await import('holdfast');
 * try {
 *   await store.incr('visits');
 * } catch (error) {
 *   if (!hasErrorCode(error, 'NO_QUORUM', 'TIMEOUT')) throw error;
 *   console.log(error.mayTakeEffect ? 'the visit may be counted' : 'the visit is not counted');
 * }
 */
export function hasErrorCode<Code extends KnownErrorCode>(
  error: unknown,
  ...codes: [Code, ...Code[]]
): error is HoldfastError & { readonly code: Code } {
  return error instanceof HoldfastError && codes.includes(error.code as Code);
}

/** Returns a copy of an error for another call, with the stack of that call. */
export function copyError(
  { code, message, cause, mayTakeEffect }: HoldfastError,
  options: { mayTakeEffect?: boolean } = {},
): HoldfastError {
  return new HoldfastError(code, message, { mayTakeEffect, cause, ...options });
}

/** Returns the error for a call to a store after its `close()`. Code `CLOSED`. */
export function storeClosed(): HoldfastError {
  return new HoldfastError('CLOSED', 'the store is closed');
}

/** Converts an error of a file or a connection to `IO`. `place` names it. */
export function ioError(cause: unknown, place: string): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  return new HoldfastError('IO', `${place}: ${messageOf(cause)}`, { cause });
}

/** Returns an error for malformed data of another process. Its connection is closed. Code `PROTOCOL`. */
export function protocolError(reason: string, peer?: string): HoldfastError {
  return new HoldfastError('PROTOCOL', peer === undefined ? reason : `${peer}: ${reason}`);
}

/** Whether the error was created by {@link protocolError}. */
export function isProtocolError(error: unknown): error is HoldfastError {
  return error instanceof HoldfastError && error.code === 'PROTOCOL';
}

/** Replaces a password in replies, logs and errors. */
export const REDACTED = '(redacted)';

/** Removes user and password from addresses such as `redis://user:password@host`, even from malformed ones. */
export function withoutCredentials(text: string): string {
  const [colon, end] = [text.indexOf(':'), text.lastIndexOf('@')];
  const start = text.startsWith('://', colon) ? colon + '://'.length : colon + 1;
  return colon >= 0 && start < end ? text.slice(0, start) + REDACTED + text.slice(end) : text;
}

/** Removes the arguments that a server quotes in its error for an unknown command, such as a renamed `AUTH`. */
export function withoutArguments(reply: string): string {
  return reply.replace(/(?<=with args beginning with:).*/s, ` ${REDACTED}`);
}

/** Whether the arguments of a command can contain a password, so that errors must not quote them. */
export function takesPassword(command: string): boolean {
  return /^(auth|hello|acl|config|migrate|sentinel)$/i.test(command);
}
