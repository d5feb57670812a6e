/** Decides what happens to a caller's next request. This file has no state and no side effects. */

import type { Request } from '../commands/executor.ts';
import type { Route } from './route.ts';

/**
 * Where a request goes unless memory has answered it.
 *
 * - `log`: into the log of its shard, and so behind the caller's earlier writes.
 * - `barrier`: it asks the leader how far the log is committed, and reads memory once that is applied. Barriers end in order.
 * - `forward`: with `copies`, the leader runs the read instead, in the order of arrival.
 * - `refuse`: full disks block the log (rule X7). The write has no effect, so it takes no place in the caller's order.
 */
export type Step = 'log' | 'barrier' | 'forward' | 'refuse';

export interface Plan {
  /** Whether the request is answered now, from memory, if a lease or a commit page allows it. */
  readonly triesMemory: boolean;
  readonly step: Step;
}

/** What the plan depends on in a command, a transaction or a pipeline. */
export interface Facts extends Pick<Request, 'keepsOrder'> {
  /** Whether memory must not answer it without a barrier, even under a lease. */
  readonly skipsMemory: boolean;
  readonly route: Route;
  /** Whether any of its commands writes. */
  readonly writes: boolean;
  /** Whether it is a read of all keys, which the log of a shard cannot contain. */
  readonly readsAllKeys: boolean;
}

/** The state of the shards that a route addresses. */
export interface Shards {
  /** Whether the store has the option `copies`. */
  readonly forwards: boolean;
  /** Whether full disks block their logs. */
  refuses(route: Route): boolean;
  /** Whether this process is missing one of them. */
  lacks(route: Route): boolean;
}

/** The requests of a caller that have no reply yet. */
export interface Pending {
  /** Their step, which they all share. `undefined` if there are none. */
  readonly step: Step | undefined;
  /** Whether later writes of the caller already have their intents (rule F12). */
  readonly hasAnnouncedWrites: boolean;
}

/** For a caller whose requests promise no order, such as the methods of a store. */
export const UNORDERED: Pending = { step: undefined, hasAnnouncedWrites: false };

/** Returns the plan for a request. Its step may differ from that of the pending requests: see {@link mayFollow}. */
export function planOf(request: Facts, pending: Pending, shards: Shards): Plan {
  if (request.writes) return { triesMemory: false, step: shards.refuses(request.route) ? 'refuse' : 'log' };
  const triesMemory = pending.step === undefined && !request.skipsMemory;
  // A barrier could wait for the intent of an announced write, while that write waits for this very read.
  const prefersLog = pending.step === 'log' || pending.hasAnnouncedWrites || request.keepsOrder;
  if (prefersLog && mayLogRead(request, shards)) return { triesMemory, step: 'log' };
  return { triesMemory, step: shards.forwards ? 'forward' : 'barrier' };
}

/** If this process is missing the shard, it cannot tell the size of the reply that each copy would build. */
function mayLogRead({ route, readsAllKeys, keepsOrder }: Facts, shards: Shards): boolean {
  return !readsAllKeys && !shards.refuses(route) && (keepsOrder === true || !shards.lacks(route));
}

/** Each step keeps its requests in order, but one step can overtake another. So a change of the step has to wait. */
export function mayFollow({ step }: Plan, pending: Pending): boolean {
  return pending.step === undefined || pending.step === step;
}
