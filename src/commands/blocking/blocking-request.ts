/**
 * Describes blocking requests: their keys, their timeout, and the request to run when a key may have elements. Native code
 * parses them with the functions that the commands use.
 */

import { isUint8Array } from 'node:util/types';
import { keptArguments } from '../../base/kept-bytes.ts';
import {
  type Argument,
  type NativeWait,
  native,
  type ReplyValue,
  type WaiterKind,
} from '../../native/addon.ts';
import type { Request } from '../executor.ts';

/** Runs another command for the blocked client. */
export type RunArgv = (argv: readonly Argument[]) => ReplyValue | Promise<ReplyValue>;

/** A parsed blocking request. */
export interface BlockingRequest {
  readonly kind: WaiterKind;
  /** The keys to wait for. */
  readonly keys: readonly Argument[];
  /**
   * The command and its other arguments, without keys and timeout. Two blocked clients with the same keys and
   * the same signature can exchange their replies.
   */
  readonly signature: string;
  /** The consumer group of `XREADGROUP`. Its blocked clients take turns, and never exchange replies. */
  readonly group?: string | Uint8Array | undefined;
  /** Whether an id of `XREAD` is `+`. */
  readonly readsLast?: boolean;
  /** `undefined`: no timeout. */
  readonly timeoutMs: number | undefined;
  /** Set if the passing of time alone can let the command succeed: the pause after which it is attempted again. */
  readonly repeatMs?: number | undefined;
  /** Returns the request for some of the keys, by their indexes in `keys`. */
  requestFor(positions: readonly number[]): Request;
  /**
   * Replaces each `$` of `XREAD` by an id. It means the last entry at the time of the call, so later attempts
   * need its id.
   */
  resolveIds?(run: RunArgv): BlockingRequest | Promise<BlockingRequest>;
}

const CLAIM_PAUSES = { minMs: 100, maxMs: 1_000 };

const text = (argument: Argument | undefined): string =>
  isUint8Array(argument) ? Buffer.from(argument).toString('latin1') : String(argument ?? '');

/** Returns {@link BlockingRequest.signature}. */
function signatureOf({ command }: Request, others: readonly Argument[]): string {
  const marked = others.map((argument) =>
    isUint8Array(argument) ? { bytes: text(argument) } : String(argument),
  );
  return JSON.stringify([command.name, ...marked]);
}

/** `NAME key [key ...] [options] timeout`, or `NAME timeout numkeys key [key ...] options`. */
function popRequest(request: Request, [kind, keysStart, keysEnd, timeoutMs]: NativeWait): BlockingRequest {
  const { argv, command } = request;
  const keys = argv.slice(keysStart, keysEnd);
  const others = argv.slice(keysEnd);
  const isCounted = keysStart > 1;
  const signature = signatureOf(request, isCounted ? others : others.slice(0, -1));
  const requestFor = (positions: readonly number[]): Request => {
    const head = argv.slice(0, keysStart);
    if (isCounted) head[keysStart - 1] = positions.length;
    return { argv: [...head, ...positions.map((at) => keys[at] ?? ''), ...others], command };
  };
  return { kind, keys, signature, timeoutMs: timeoutMs || undefined, requestFor };
}

/**
 * No write announces that a pending entry has become idle, so `XREADGROUP CLAIM` repeats its attempt. Each attempt is a
 * log entry. An entry is therefore claimed up to a tenth of its idle time late, within these limits.
 */
function claimPauseMs(minIdleMs: number): number {
  return Math.min(Math.max(minIdleMs / 10, CLAIM_PAUSES.minMs), CLAIM_PAUSES.maxMs);
}

/** `NAME [options] BLOCK milliseconds [options] STREAMS key [key ...] id [id ...]`. */
function streamRequest(request: Request, wait: NativeWait): BlockingRequest {
  const [kind, keysStart, keysEnd, timeoutMs, groupAt, minIdleMs] = wait;
  const { argv } = request;
  const ids = argv.slice(keysEnd);
  const group = groupAt === undefined ? undefined : argv[groupAt];
  const hasId = (symbol: string) => kind === 'stream' && ids.some((id) => text(id) === symbol);
  const blocking = {
    kind,
    keys: argv.slice(keysStart, keysEnd),
    signature: signatureOf(request, [...argv.slice(1, keysStart - 1), ...ids]),
    group: group === undefined || isUint8Array(group) ? group : String(group),
    readsLast: hasId('+'),
    timeoutMs: timeoutMs || undefined,
    repeatMs: minIdleMs === undefined ? undefined : claimPauseMs(minIdleMs),
    requestFor: () => request,
  };
  return hasId('$') ? { ...blocking, resolveIds: (run) => withLastIds(blocking, request, run) } : blocking;
}

/** Replaces each `$` by the id of the stream's last entry. Returns a promise only if `run` does. */
function withLastIds(
  blocking: BlockingRequest,
  { argv, command }: Request,
  run: RunArgv,
): BlockingRequest | Promise<BlockingRequest> {
  const ids = argv.length - blocking.keys.length;
  const resolved = argv.map((argument, at) => {
    const key = blocking.keys[at - ids];
    return key !== undefined && text(argument) === '$' ? lastIdOf(key, run) : argument;
  });
  const withArgv = (all: readonly Argument[]) => ({
    ...blocking,
    requestFor: () => ({ argv: all, command }),
  });
  return resolved.every(isArgument) ? withArgv(resolved) : Promise.all(resolved).then(withArgv);
}

const isArgument = (value: Argument | Promise<Argument>): value is Argument => !(value instanceof Promise);

/**
 * Returns the id of the last entry. The stream's last generated id may be greater, but no entry lies between
 * them.
 */
function lastIdOf(key: Argument, run: RunArgv): Argument | Promise<Argument> {
  try {
    const entries = run(['XREVRANGE', key, '+', '-', 'COUNT', 1]);
    return entries instanceof Promise ? entries.then(firstIdOf) : firstIdOf(entries);
  } catch (error) {
    // Catch-all: `Promise.all` passes it on, and also handles the rejections for the other keys.
    return Promise.reject(error);
  }
}

function firstIdOf(entries: ReplyValue): Argument {
  const [first] = Array.isArray(entries) ? entries : [];
  const [id] = Array.isArray(first) ? first : [];
  return typeof id === 'string' || Buffer.isBuffer(id) ? id : '0-0';
}

/** Whether the command can block. */
export function mayBlock({ flags }: Request['command']): boolean {
  return flags.includes('blocking');
}

/**
 * Parses a blocking request. Returns `undefined` if the command does not block, or if its arguments are
 * invalid: running it returns the error.
 */
export function parseBlocking(request: Request): BlockingRequest | undefined {
  if (!mayBlock(request.command)) return undefined;
  // The caller may reuse its Buffers while the request waits.
  return inspectBlocking({ ...request, argv: keptArguments(request.argv) });
}

/** Like {@link parseBlocking}, but copies nothing, for a caller that does not keep the result. */
export function inspectBlocking(request: Request): BlockingRequest | undefined {
  const wait = mayBlock(request.command) ? native.waitOf(request.argv) : undefined;
  if (wait === undefined) return undefined;
  const [kind] = wait;
  return kind === 'list' || kind === 'zset' ? popRequest(request, wait) : streamRequest(request, wait);
}
