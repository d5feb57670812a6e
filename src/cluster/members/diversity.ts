/** Chooses voters so that the loss of one zone or one host costs as few votes as possible (rule C8). */
import { splitAddress } from '../../net/address.ts';
import type { Member } from '../../raft/configuration.ts';

/** Scores a set of members by its number of distinct zones, with the number of distinct hosts as the tie-breaker. */
export function diversityOf(members: readonly Member[]): number {
  const zones = new Set(members.flatMap(({ zone }) => zone ?? []));
  const hosts = new Set(members.flatMap(({ address }) => (address === '' ? [] : splitAddress(address).host)));
  return zones.size * (members.length + 1) + hosts.size;
}

/** Returns the member set that spans the most zones, and then the most hosts. On a tie, the first one wins. */
export function mostDiverse(choices: readonly (readonly Member[])[]): readonly Member[] | undefined {
  return choices.toSorted((one, other) => diversityOf(other) - diversityOf(one))[0];
}

/**
 * Adds `spares` to `members`, greedily maximizing the spread over zones and hosts, until there are `count` members or
 * no spares left.
 */
export function filledUp(
  members: readonly Member[],
  spares: readonly Member[],
  count: number,
): readonly Member[] {
  if (members.length >= count) return members;
  const unused = spares.filter(({ name }) => members.every((member) => member.name !== name));
  const next = mostDiverse(unused.map((spare) => [...members, spare]));
  return next === undefined ? members : filledUp(next, spares, count);
}
