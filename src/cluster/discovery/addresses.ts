/** The interface and validation shared by all sources of peer addresses. */
import { HoldfastError } from '../../base/errors.ts';
import { isMisuse } from '../../base/kinds.ts';
import { type Address, formatAddress, isDialable, parseAddress } from '../../net/address.ts';
import { linkPeersMax } from '../../net/limits.ts';

/** Each process that can connect may be listed with an IPv4 and an IPv6 address. */
export const ADDRESSES_MAX = 2 * linkPeersMax;

/** The lookup succeeded but returned no address. DNS caches cause this for a while after the first processes start. */
export class EmptyListError extends HoldfastError {
  constructor(message: string) {
    super('IO', message);
  }
}

/** A source of the addresses of all processes. */
export interface AddressReader {
  /** Names the source in a sentence, such as `the DNS name orders.internal`. */
  readonly label: string;
  /** The addresses, if they are written in the `peers` option and so never change. */
  readonly constant?: readonly string[];
  /**
   * Resolves to the complete list, looked up after this call began, or rejects with the reason. An error without a code
   * counts as a bug. Also rejects as soon as `signal` is aborted. Calls never overlap.
   */
  read(signal: AbortSignal): Promise<readonly string[]>;
  close?(): void;
}

/**
 * Validates a lookup result, and returns its addresses sorted and deduplicated. Throws `IO` if any entry is invalid, because
 * skipping the entry would let the cluster bootstrap, or resume after quorum loss, without the process behind it, which
 * may still be serving.
 */
export function checkAddresses(answer: unknown): string[] {
  if (!Array.isArray(answer)) throw new HoldfastError('IO', 'the result is not an array of host:port');
  if (answer.length === 0) throw new EmptyListError('the result has no address');
  if (answer.length > ADDRESSES_MAX)
    throw new HoldfastError(
      'IO',
      `the result has ${answer.length} addresses, but at most ${ADDRESSES_MAX} are allowed`,
    );
  const addresses = Array.from(answer, (text) => {
    const address = parseListed(text);
    if (isDialable(address)) return formatAddress(address);
    throw new HoldfastError('IO', `no process can connect to ${text}`);
  });
  return [...new Set(addresses)].sort();
}

function parseListed(text: string): Address {
  try {
    return parseAddress(text);
  } catch (error) {
    throw isMisuse(error) ? new HoldfastError('IO', error.message) : error;
  }
}
