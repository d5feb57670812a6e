import { Identity } from '../../disk/identity.js';
import { checkCanListen } from '../../net/address-in-use.js';
import { Link, type LinkOptions } from '../../net/link.js';
import type { WorkerSettings } from '../../options/open.js';
import { prefixed, processDebug } from '../debug.js';
import { peerListOf } from '../discovery/index.js';
import { newId } from '../members/bootstrap.js';
import { ServedTime } from '../members/served-time.js';
import { partialModePlatform } from '../partial/worker/partial-machine.js';
import type { WorkerSetup } from '../protocol.js';
import { type Platform, processPlatform } from '../shard/platform.js';
import { directorySocketOf } from '../sharing/directory-socket.js';
import { identityOptionsOf } from '../sharing/settings.js';
import { SubscriberCounts } from './subscriber-counts.js';

/** The connections of one process. */
export type PeerLinks = Omit<Link, 'address' | 'isUp'>;

/** What the shard worker needs from the operating system. The simulator replaces this, and runs the rest unchanged. */
export interface WorkerPlatform extends Platform {
  readonly list: typeof peerListOf;
  readonly directorySocket: typeof directorySocketOf;
  readonly checkCanListen: typeof checkCanListen;
  link(options: LinkOptions): PeerLinks;
  subscribers(
    ...parts: ConstructorParameters<typeof SubscriberCounts>
  ): Pick<SubscriberCounts, keyof SubscriberCounts>;
  /** Returns undefined without a directory. */
  openIdentity(settings: WorkerSettings): Identity | undefined;
  newIncarnation(): string;
  servedTime(...parts: ConstructorParameters<typeof ServedTime>): Pick<ServedTime, 'served' | 'close'>;
}

/** Returns the real clocks, sockets, DNS and files. */
export const workerPlatformOf = ({ settings }: WorkerSetup): WorkerPlatform => ({
  ...(settings.copies === undefined ? processPlatform : partialModePlatform),
  debug: prefixed(processDebug, `[${settings.self.name}]`),
  list: peerListOf,
  directorySocket: directorySocketOf,
  checkCanListen,
  link: (options) => new Link(options),
  subscribers: (...parts) => new SubscriberCounts(...parts),
  openIdentity: (own) => (own.dir === undefined ? undefined : Identity.open(own.dir, identityOptionsOf(own))),
  newIncarnation: newId,
  servedTime: (...parts) => new ServedTime(...parts),
});
