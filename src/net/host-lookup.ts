/**
 * Looks up the host name of a peer. A slow name server can take longer than a connection attempt may, and a lookup
 * cannot be cancelled. So the next attempt takes over the running lookup, instead of queueing another one.
 */
import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/** Returns the option `lookup` for a series of connection attempts. Only the newest attempt receives the result. */
export function hostLookup(): LookupFunction {
  const waiting = new Map<string, Parameters<LookupFunction>[2]>();
  return (host, options, callback) => {
    const isRunning = waiting.has(host);
    waiting.set(host, callback);
    if (isRunning) return;
    dns.lookup(host, options, (...result) => {
      const newest = waiting.get(host);
      waiting.delete(host);
      newest?.(...result);
    });
  };
}
