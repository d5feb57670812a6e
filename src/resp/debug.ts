/** `LOLWUT`, and the subcommands of `DEBUG` that change nothing and delay no other client. */
import { setTimeout as sleep } from 'node:timers/promises';
import { digest } from '../rdb/index.js';
import type { Client, ServerContext } from './client.js';
import { type CommandTable, excerpt } from './command.js';
import * as encode from './encode.js';
import { REDIS_VERSION } from './info.js';

const SLEEP_SECONDS_MAX = 86_400;
/** Tools expect the length of a SHA-1. */
const DIGEST_DIGITS = 40;

const KELP = String.raw`
   )  (  )
  (   ) (
   \  | /
  __\\|//__
 /_________\ `;

/** Runs `LOLWUT`. A holdfast attaches kelp to a rock. */
export function lolwut(_: readonly Buffer[], { protocol }: Client): string {
  return encode.verbatim(`${KELP}\n\nholdfast, compatible with Redis ver. ${REDIS_VERSION}\n`, protocol);
}

async function delay(
  argv: readonly Buffer[],
  _: Client,
  __: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const seconds = Math.min(Number(excerpt(argv[2])), SLEEP_SECONDS_MAX);
  // A timer can end up to a millisecond early.
  if (signal && seconds > 0) await sleep(seconds * 1000 + 1, undefined, { signal }).catch(() => {});
  return encode.OK;
}

async function digestOfShards(
  _: readonly Buffer[],
  __: Client,
  { keyspaces }: ServerContext,
): Promise<string> {
  let total = 0n;
  for (const id of keyspaces) total += BigInt(`0x${await digest(id)}`);
  return encode.status(total.toString(16).padStart(DIGEST_DIGITS, '0'));
}

/** The subcommands of `DEBUG`. */
export const DEBUG: CommandTable = {
  DIGEST: { arity: 2, run: digestOfShards },
  ERROR: { arity: 3, run: ([, , text]) => encode.error(String(text)) },
  SLEEP: { arity: 3, run: delay },
};
