/** The OS-dependent parts of `Sockets`. The simulator replaces only these, and runs the rest unchanged. */
import { Link, type LinkOptions } from '../../net/link.js';
import { type Clock, processClock } from '../clock.js';
import { peerListOf } from '../discovery/index.js';
import type { Network } from '../transport.js';
import { SubscriberCounts } from './subscriber-counts.js';

/** The connections of one process, as `Sockets` uses them. */
export type PeerLinks = Omit<Link, 'address' | 'isUp' | 'admitLocal'> &
  // Optional, because simulated processes never connect through the local socket of a shared data directory.
  Partial<Pick<Link, 'admitLocal'>>;

/** The clock of `Sockets`, and factories for its connections, peer list and subscriber counts. */
export interface SocketsPlatform {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly list: typeof peerListOf;
  link(options: LinkOptions): PeerLinks;
  subscribers(keyspaces: readonly number[], network: Network): Pick<SubscriberCounts, keyof SubscriberCounts>;
}

/** The real clock, sockets and DNS of this process. */
export const processSockets: SocketsPlatform = {
  clock: processClock,
  list: peerListOf,
  link: (options) => new Link(options),
  subscribers: (keyspaces, network) => new SubscriberCounts(keyspaces, network),
};
