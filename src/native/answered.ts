import { HoldfastError } from '../base/errors.ts';

/**
 * Checks the result of a native call that returns `undefined` only while its worker thread is being terminated.
 *
 * Node-API then refuses to read arrays, build replies or even throw, but JavaScript keeps running until V8's next
 * interrupt check. If the caller took `undefined` for a missing key or a successful write, its next call could
 * overwrite or delete data in a keyspace that other threads still use.
 */
export function answered<T>(reply: T | undefined): T {
  if (reply === undefined) throw new HoldfastError('CLOSED', 'this thread is being terminated');
  return reply;
}
