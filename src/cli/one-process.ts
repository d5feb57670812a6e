/** Keeps a command that concerns one process from choosing a random one. */
import { lookup } from 'node:dns/promises';
import { rethrowBug } from '../base/bugs.ts';
import { formatAddress, parseAddress } from '../net/address.ts';
import { UsageError } from './common/failure.ts';

/**
 * Throws a `UsageError` if `address` has a DNS name with several IP addresses of one family, as the option `peers` can.
 * `command` is what needs a single process. A name that does not resolve passes, and fails when the command connects.
 */
export async function requireOneProcess(address: string, command: string): Promise<void> {
  const { host, port } = parseAddress(address);
  const found = (await lookup(host, { all: true }).catch(rethrowBug)) ?? [];
  for (const family of [4, 6]) {
    const ips = new Set(found.filter((one) => one.family === family).map((one) => one.address));
    if (ips.size < 2) continue;
    const choices = Array.from(ips, (ip) => formatAddress({ host: ip, port })).sort();
    throw new UsageError(
      `${command} needs a single process, but ${host} has several addresses; set --peer to one of ${choices.join(', ')}`,
    );
  }
}
