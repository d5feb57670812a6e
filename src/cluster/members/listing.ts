/**
 * Decides whether the peer list (the addresses that the `peers` option yields) allows a process to vote (rule C8).
 *
 * The election that bootstraps a cluster or restarts it after quorum loss (the roll call) assumes that every process
 * missing from the list is dead. Suppose that d and e were voters although a, b and c do not list them. If a, b and c
 * restarted while d and e were paused, they would bootstrap a second cluster. So wherever the list is trusted to be
 * complete, only listed processes become voters.
 */

import type { Milliseconds } from '../../raft/types.ts';
import type { PeerList } from '../discovery/peer-list.ts';
import type { Listing, Network, Unlisted } from '../transport.ts';

/** Extra time, on top of `listLagMs`, for a process to find itself by probing the listed addresses. */
const OWN_ADDRESS_MS = 5_000;

/** The options that determine what a process expects of its peer list. */
export interface ListOptions {
  readonly autoHeal: boolean;
  readonly dir?: string | undefined;
  readonly listLagMs: Milliseconds;
  readonly voters?: number | undefined;
}

/** A process, with the description of its peer list if it has reported one. */
export interface ListedProcess {
  readonly name: string;
  readonly address: string;
  readonly listing?: Listing | undefined;
}

/**
 * Describes the peer list of this process, for its reports. Named peers with directories never resume automatically
 * after a majority loss, and their votes are tied to names. They only use the list to find members, so it is not
 * trusted to be complete.
 */
export function listingOf(
  list: PeerList,
  { autoHeal, dir, voters }: ListOptions,
  connected: Network['connected'],
): Listing {
  const { fixed, constant, ownAddress } = list;
  const isTrusted = autoHeal && (dir === undefined || fixed === undefined);
  const listing = { address: ownAddress, isTrusted, addresses: undefined, voters };
  if (dir !== undefined || constant === undefined) return listing;
  // A roll call waits for the process at a listed address, however that process spells it. So its spelling is listed too.
  const aliases = constant.flatMap(
    (address) => connected.get(list.processAt(address)?.id ?? 0)?.address || [],
  );
  const addresses = [...new Set([...constant, ...aliases])];
  return { ...listing, addresses, ...(!list.isProbed && { isProbing: true }) };
}

/** Returns the time by which the peer list reflects the state at `sinceMs` and its addresses have been probed. */
export function caughtUpByMs({ listLagMs }: ListOptions, sinceMs: Milliseconds): Milliseconds {
  return sinceMs + listLagMs + OWN_ADDRESS_MS;
}

/** Returns why the peer lists keep `process` from joining `voters`, or undefined if they allow it. */
export function whyUnlisted(process: ListedProcess, voters: readonly ListedProcess[]): Unlisted | undefined {
  const lister = voters.find((voter) => !lists(voter, process));
  if (lister !== undefined)
    return { reason: notListed(lister, process), ...(lister.listing?.isProbing && { isPending: true }) };
  const lacked = process.listing?.addresses && voters.find((voter) => !lists(process, voter));
  return (
    lacked && {
      reason: notListed(process, lacked),
      ...(process.listing?.isProbing ? { isPending: true } : { lacksVoter: true }),
    }
  );
}

function lists({ listing }: ListedProcess, { address }: ListedProcess): boolean {
  return !listing?.isTrusted || (listing.addresses?.includes(address) ?? address !== '');
}

function notListed(lister: ListedProcess, { name, address }: ListedProcess): string {
  if (address === '') return `${name} has not found its own address in peers`;
  return `the peers option of ${lister.name} is missing ${address}, the address of ${name}`;
}
