/**
 * Decides whether a process may have a vote, as far as the list of peers is concerned (rule C8).
 *
 * A roll call takes each process outside the list for dead. Suppose that d and e had votes, although the lists of a, b and c
 * lack them. When a, b and c start again while d and e pause, they found a second cluster. So where the list is trusted,
 * only a listed process gets a vote.
 */

import type { Milliseconds } from '../../raft/types.js';
import type { PeerList } from '../discovery/peer-list.js';
import type { Listing, Unlisted } from '../transport.js';

/** The time that a process gets to reach itself at a listed address, beyond the lag of the list. */
const OWN_ADDRESS_MS = 5_000;

/** The options that determine what a process expects of its list. */
export interface ListOptions {
  readonly recovery: 'automatic' | 'manual';
  readonly dir?: string | undefined;
  readonly listLagMs: Milliseconds;
  readonly voters?: number | undefined;
}

/** A process, with its listing if it has reported one. */
export interface ListedProcess {
  readonly name: string;
  readonly address: string;
  readonly listing?: Listing | undefined;
}

/**
 * Returns the listing of this process. Named peers with directories hold no roll call, and their votes follow the names. Their
 * list only helps to find the members, so it is not trusted to be complete.
 */
export function listingOf(
  { fixed, constant, ownAddress }: PeerList,
  { recovery, dir, voters }: ListOptions,
): Listing {
  const isTrusted = recovery === 'automatic' && (dir === undefined || fixed === undefined);
  return { address: ownAddress, isTrusted, addresses: dir === undefined ? constant : undefined, voters };
}

/** Returns the time by which the list shows what was true at `sinceMs`, and its addresses have been probed. */
export function caughtUpByMs({ listLagMs }: ListOptions, sinceMs: Milliseconds): Milliseconds {
  return sinceMs + listLagMs + OWN_ADDRESS_MS;
}

/** Returns why `process` cannot vote beside `voters`, or undefined if it can. */
export function whyUnlisted(process: ListedProcess, voters: readonly ListedProcess[]): Unlisted | undefined {
  const lister = voters.find((voter) => !lists(voter, process));
  if (lister !== undefined) return { reason: notListed(lister, process) };
  const lacked = process.listing?.addresses && voters.find((voter) => !lists(process, voter));
  return lacked && { reason: notListed(process, lacked), lacksVoter: true };
}

function lists({ listing }: ListedProcess, { address }: ListedProcess): boolean {
  return !listing?.isTrusted || (listing.addresses?.includes(address) ?? address !== '');
}

function notListed(lister: ListedProcess, { name, address }: ListedProcess): string {
  if (address === '') return `${name} has not found its own address in peers`;
  return `the option peers of ${lister.name} lacks ${address}, the address of ${name}`;
}
