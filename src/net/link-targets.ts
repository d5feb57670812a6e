/** Decides which link is responsible for each address that a process has to connect to. */
import { memberIdOf } from '../raft/configuration.ts';
import type { MemberId } from '../raft/types.ts';
import type { Hello } from './handshake.ts';
import type { PeerLink } from './peer-link.ts';

/** The name and the address of a process. */
export interface LinkPeer {
  readonly name: string;
  /** As `host:port`. Empty if the process accepts no connections. */
  readonly address: string;
}

/** A process to connect to. */
export interface LinkTarget extends LinkPeer {
  /** The process that is expected there. Missing or 0: any process with this name. */
  readonly id?: MemberId;
  /**
   * Set if another peer has reported the address (rule C18). Behind NAT it can lead to any process, and the user has not
   * configured it, so finding another process there is not reported as a mistake.
   */
  readonly isLearned?: boolean;
}

/**
 * Whether a connection to `process` makes it needless to dial `target`. A second process of a member at another address
 * does not, because the first one may be the leader.
 */
export function leadsTo({ name, address, id = 0 }: LinkTarget, process: Hello): boolean {
  if (name !== process.name) return false;
  return id === 0 || id === memberIdOf(process.incarnation) || address === process.address;
}

type Fit = (target: LinkTarget, link: PeerLink, previous: LinkTarget | undefined) => boolean;

/** The links that can take a target, the best one first. A link that keeps its target keeps its attempt and its delay. */
const FITS: readonly Fit[] = [
  ({ id }, link) => link.process !== undefined && link.id === id,
  ({ address }, { process }) => process?.address === address,
  (target, { process }) => process !== undefined && leadsTo(target, process),
  ({ address }, { process }, previous) => process === undefined && previous?.address === address,
  (_, { process }) => process === undefined,
];

/**
 * Assigns a link of its own to each target. `links` contains the existing links with their previous targets, and `addLink`
 * creates a further one.
 */
export function assignTargets(
  targets: readonly LinkTarget[],
  links: ReadonlyMap<PeerLink, LinkTarget | undefined>,
  addLink: (name: string) => PeerLink,
): Map<PeerLink, LinkTarget> {
  const assigned = new Map<PeerLink, LinkTarget>();
  const left = new Set(targets);
  for (const fits of FITS) {
    for (const target of left) {
      const [link] =
        [...links].find(([candidate, previous]) => {
          return (
            candidate.name === target.name && !assigned.has(candidate) && fits(target, candidate, previous)
          );
        }) ?? [];
      if (link === undefined) continue;
      assigned.set(link, target);
      left.delete(target);
    }
  }
  for (const target of left) assigned.set(addLink(target.name), target);
  return assigned;
}
