/** An entry that has woken a blocked `XREAD`, but could not be copied, so that the command has to read it (rule Q6). */

import { isMap } from 'node:util/types';
import { HoldfastError } from '../../base/errors.ts';
import type { ReplyValue } from '../../native/addon.ts';

const firstOf = (value: ReplyValue | undefined): ReplyValue | undefined =>
  Array.isArray(value) ? value[0] : undefined;

/** Whether the entries of a stream begin with `id` in a reply of `XREAD`, in either protocol. */
export function beginsWithEntry(reply: ReplyValue, id: string): boolean {
  const streams = isMap(reply) || Array.isArray(reply) ? [...reply] : [];
  return streams.some((stream) => Array.isArray(stream) && String(firstOf(firstOf(stream[1]))) === id);
}

/** The error for a reader whose command came too late. */
export function missedEntry(id: string): HoldfastError {
  const text = `XREAD has missed the entry ${id}, because it was removed right after a write of over 16 MiB, or during a change of the leader`;
  return new HoldfastError('OVERFLOW', `${text}; trim or delete the stream later`);
}
