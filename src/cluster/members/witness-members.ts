/** Which members may be witnesses (rule W5). */
import type { PeerRole } from '../../net/handshake.js';
import { copiesOf, type Member } from '../../raft/configuration.js';

type Process = Pick<Member, 'name' | 'address' | 'id'> & { readonly zone?: string | undefined };

/** Returns a process as it appears in a configuration. */
export function memberOf({ name, address, id, zone }: Process, role: PeerRole): Member {
  return {
    name,
    address,
    id,
    ...(zone !== undefined && { zone }),
    ...(role === 'witness' && { isWitness: true }),
  };
}

/** Returns why a cluster cannot have these members, or undefined if it can. Each majority must contain a copy. */
export function witnessConflict(members: readonly Member[]): string | undefined {
  const [first, second] = members.filter(({ id, isWitness }) => id !== 0 && isWitness);
  if (first === undefined) return undefined;
  if (second !== undefined) return twoWitnesses(first.name, second.name);
  if (copiesOf({ members }).length > 0) return undefined;
  return `only the witness ${first.name} would remain, which has no data. Add another member first`;
}

/** Returns why two processes cannot both be members. */
export function twoWitnesses(first: string, second: string): string {
  return `${first} and ${second} are witnesses, and a cluster can have only one. Start one of them as a member`;
}
