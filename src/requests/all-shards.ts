import { isBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';

/**
 * Waits for the replies of all shards, and rejects if any shard failed. Other errors take precedence over `ERR`.
 * Otherwise a retried `FUNCTION LOAD` would report that the library already exists, although a leaderless shard still
 * does not have it.
 *
 * A partial failure sets `mayTakeEffect`. For example, if one shard has no quorum, `FLUSHALL` has still emptied the
 * other shards, and the caller must not conclude that nothing happened.
 */
export async function afterAllShards(replies: readonly Promise<unknown>[], writes = true): Promise<void> {
  // Catch-all: one of the errors is rethrown below.
  const results = await Promise.allSettled(replies);
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  if (errors.length === 0) return;
  const error = errors.find(isBug) ?? errors.find((one) => one?.code !== 'ERR') ?? errors[0];
  const isPartial = writes && (errors.length < results.length || errors.some((one) => one?.mayTakeEffect));
  if (!isPartial || !(error instanceof HoldfastError) || error.code === 'ERR' || error.mayTakeEffect)
    throw error;
  const text = `${error.message} in one shard, but other shards may have executed it`;
  throw new HoldfastError(error.code, text, { mayTakeEffect: true, cause: error });
}
