/**
 * Three kinds of errors. Misuse throws a `TypeError` or `RangeError` at once. A condition that can occur in a
 * correct program is a `HoldfastError` with a stable `code`. A broken invariant faults the store (`FAULTED`),
 * which ends the process unless the application handles the fault.
 */
import { isBug } from './bugs.ts';
import { codeOf, isError, messageOf } from './kinds.ts';

/** Error codes specific to holdfast. */
type StoreErrorCode =
  /** The store or keyspace is closed. */
  | 'CLOSED'
  /** `store.leased`: this process does not lead the key's shard, or its lease has expired. */
  | 'NOT_LEASED'
  /** `store.local` with `copies`: the key's hash tag is not in `localKeys`, or the command reads all keys. */
  | 'NOT_LOCAL'
  /** `store.local`, `recover`: this peer has not caught up yet. */
  | 'NOT_READY'
  /** The store was opened with `connect`, so this process has no copy of the data. */
  | 'NOT_PEER'
  /** This store type, server or runtime does not support the feature, or a store or RDB version cannot hold a value. */
  | 'NOT_SUPPORTED'
  /** No such member, shard, store in the directory, or restore point in the archive. Check the name. */
  | 'NOT_FOUND'
  /** The request is invalid in the current state, such as removing the last member. The message says what to change. */
  | 'NOT_ALLOWED'
  /** `recover`: a majority is reachable, so recovery is unnecessary and could lose writes. */
  | 'HAS_QUORUM'
  /** A majority of peers could not be reached in time. See {@link HoldfastError.mayTakeEffect}. */
  | 'NO_QUORUM'
  /** The call took too long, although a majority is available. */
  | 'TIMEOUT'
  /** Too many calls are pending. The call was not sent. */
  | 'BUSY'
  /** Full disks block all writes. The call was not sent. */
  | 'DISK_FULL'
  /** Messages were dropped because a subscriber fell behind or its pattern is too slow to match. */
  | 'OVERFLOW'
  /** `changes`: the position is no longer in the change history. Re-read the keys. */
  | 'POSITION_LOST'
  /** `transaction`: in every attempt, a key changed after it was read. Nothing was written. */
  | 'CONFLICT'
  /** `lock`: the lock was still held after `waitMs`. */
  | 'LOCKED'
  /** `json`: the value is not valid JSON or fails validation. `cause` holds the schema's issues. */
  | 'INVALID_VALUE'
  /** The request was retried after its session had expired. It may have taken effect. */
  | 'SESSION_EXPIRED'
  /** An invariant was violated. The store rejects all further calls. */
  | 'FAULTED'
  /** The call failed because of a bug in holdfast. The store keeps running. */
  | 'INTERNAL'
  /** A file is damaged. The message contains its path and the offset. */
  | 'CORRUPT'
  /**
   * The file or log was written by a newer release, or a command is newer than the cluster version in use. The message
   * says what to do.
   */
  | 'VERSION'
  /**
   * A value in an RDB file exceeds the reader's size limit, or a value exceeds the maximum length of a JavaScript
   * string. In the second case, `cause` contains its bytes.
   */
  | 'TOO_LARGE'
  /** A file or address cannot be used. The message contains the reason. */
  | 'IO'
  /** The backup archive is unusable until an operator intervenes. The message says how to fix it. */
  | 'ARCHIVE'
  /** The directory, the peers or the secret belong to another cluster. */
  | 'FOREIGN'
  /** A certificate or key cannot be used or was refused, or only one side of a connection uses TLS. */
  | 'TLS'
  /** The other process does not speak the peer protocol, or a server sent an unexpected reply. */
  | 'PROTOCOL'
  /** `upstream.follow`, `recover --rdb` or an incomplete save would replace other data. */
  | 'NOT_EMPTY'
  /** A command replicated from the upstream server failed in the store, so a full resync is required. */
  | 'DIVERGED'
  /** `upstream.cutOver`: this process does not follow the server, so writes may be missing. */
  | 'DETACHED'
  /**
   * A restore was aborted by its signal or `onProgress`, or a later call superseded `upstream.follow` or a membership
   * change.
   */
  | 'ABORTED'
  /** An optional package or the native addon is missing. The message says what to install. */
  | 'NEEDS_PACKAGE'
  /** This peer may have lost writes that it acknowledged, so it must not vote. */
  | 'LOST_STATE';

/** Redis error prefixes that commands can fail with. */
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

/** A holdfast error code such as `NO_QUORUM`, or a Redis one such as `WRONGTYPE`. See {@link hasErrorCode}. */
export type KnownErrorCode = StoreErrorCode | RedisErrorCode;

/** A stable error code: a {@link KnownErrorCode}, or the first word of an error returned by a script. */
export type ErrorCode = KnownErrorCode | (string & {});

/** The optional properties of a {@link HoldfastError}. */
type ErrorDetails = Partial<Pick<HoldfastError, 'mayTakeEffect' | 'cause' | 'command' | 'key'>>;

/** An operational error, which even a correct program can encounter. Match on {@link code}, not on the message. */
export class HoldfastError extends Error {
  /** Makes `instanceof` work across multiple copies of this package loaded in one process. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this function.
    if (this !== HoldfastError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return Error.isError(value) && value.name === 'HoldfastError';
  }

  override readonly name = 'HoldfastError';
  /** A stable error code. Test it with {@link hasErrorCode} so that TypeScript catches typos. */
  readonly code: ErrorCode;
  /** For writes: whether the write may still take effect although the call has failed. */
  readonly mayTakeEffect: boolean;
  /** The lowercase name of the store command that failed, or `exec` for a whole transaction. */
  declare readonly command?: string | undefined;
  /** The failed command's first key, if any, truncated to 200 bytes and decoded as UTF-8. */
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
  { code, message, cause, mayTakeEffect, command, key }: HoldfastError,
  options: { mayTakeEffect?: boolean } = {},
): HoldfastError {
  return new HoldfastError(code, message, { mayTakeEffect, cause, command, key, ...options });
}

/**
 * Returns a copy of any error with another message, and with the same class, `code` and other properties. The original
 * may belong to the application or to several calls, and the `message` of a `DOMException` cannot be assigned.
 */
export function reworded<E extends Error>(original: E, message: string): E {
  const { name, code, stack } = original as NodeJS.ErrnoException;
  const hidden = (value: unknown) => ({ value, writable: true, configurable: true });
  const copy = Object.setPrototypeOf(new Error(), Object.getPrototypeOf(original));
  // The getters of a `DOMException` only work on the original.
  const inherited = { name: hidden(name), ...(code !== undefined && { code: hidden(code) }) };
  return Object.defineProperties(Object.defineProperties(copy, inherited), {
    ...Object.getOwnPropertyDescriptors(original),
    message: hidden(message),
    stack: hidden(stack?.replace(`: ${original.message}`, () => `: ${message}`)),
  });
}

/** Returns the error for a call to a store after its `close()`. Code `CLOSED`. */
export function storeClosed(): HoldfastError {
  return new HoldfastError('CLOSED', 'the store is closed');
}

/** Returns the error for a call that has hit a bug. Code `INTERNAL`. Its `cause` has the stack, and `isBug` recognizes it. */
export function internalError(bug: unknown): HoldfastError {
  if (hasErrorCode(bug, 'INTERNAL')) return bug;
  return new HoldfastError('INTERNAL', `internal error: ${messageOf(bug)}`, { cause: bug ?? null });
}

/** Converts an error of a file or a connection to `IO`, and a bug to `INTERNAL`. `place` names the file or connection. */
export function ioError(cause: unknown, place: string): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  if (isBug(cause)) return internalError(cause);
  return new HoldfastError('IO', `${place}: ${messageOf(cause)}`, { cause });
}

/** Codes of native errors, which are not instances of `HoldfastError`. */
export const NATIVE_CODES: ReadonlySet<unknown> = new Set(['CLOSED', 'CORRUPT', 'FAULTED', 'OOM', 'VERSION']);

/** Like {@link ioError}, for a call that may have failed anywhere. Keeps the message, and the code of a native error. */
export function toHoldfastError(cause: unknown): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  if (isBug(cause)) return internalError(cause);
  const code = codeOf(cause) ?? '';
  return new HoldfastError(NATIVE_CODES.has(code) ? code : 'IO', messageOf(cause), { cause });
}

/** Copies the message and the stack of a bug for another thread. Posting the original throws if its `cause` cannot be cloned. */
export function postableBug(bug: unknown): Error {
  const original = hasErrorCode(bug, 'INTERNAL') ? (bug.cause ?? bug) : bug;
  const copy = new Error(messageOf(original));
  if (isError(original)) copy.stack = String(original.stack);
  return copy;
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
  const colon = text.indexOf(':');
  const end = text.lastIndexOf('@');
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
