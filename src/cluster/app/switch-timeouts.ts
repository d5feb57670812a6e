/**
 * Times out calls during a promotion or a handover (rule W4). The shard worker normally does that, but it has no running
 * shard then, and a hung disk can block its thread.
 */

import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { ShardClient } from './client.ts';

/** How often the pending calls are noted within one timeout. A call times out up to one such interval late. */
const ROUNDS = 4;

/** Rejects each call that waits for `timeoutMs` with `TIMEOUT` and `reason`, until the returned function is called. */
export function timeOutCalls(
  clients: readonly ShardClient[],
  clock: Pick<Clock, 'after'>,
  timeoutMs: Milliseconds,
  reason: string,
): () => void {
  const rounds: ((reason: string) => void)[][] = [];
  let cancel: () => void;
  const round = (): void => {
    rounds.push(clients.map((client) => client.notePending()));
    if (rounds.length > ROUNDS) for (const timeOut of rounds.shift() ?? []) timeOut(reason);
    cancel = clock.after(timeoutMs / ROUNDS, round);
  };
  round();
  return () => cancel();
}
