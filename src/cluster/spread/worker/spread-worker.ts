/** The shard worker's components under partial replication. See `Layout` in `cluster/worker/worker.ts`. */
import type { FoundingRecord } from '../../../disk/identity.js';
import type { WorkerSettings } from '../../../options/open.js';
import type { Configuration } from '../../../raft/configuration.js';
import { tooFewMembersText } from '../../../status/spread.js';
import type { HostEvent } from '../../protocol.js';
import { withPlacement } from '../founding.js';
import { OWN_ROWS } from '../vote-rules.js';
import { recoverableMembership } from './recovery.js';
import { SpreadCallers } from './spread-callers.js';
import { spreadPlatform } from './spread-machine.js';

export function spreadLayout({ self }: WorkerSettings, copies: number) {
  /** The number of members that are not being removed, in the last committed configuration. */
  let stayingCount: number | undefined;
  return {
    Callers: SpreadCallers,
    platform: spreadPlatform,
    voteRules: OWN_ROWS,
    newMembership: recoverableMembership,
    completeFounding: (founding: FoundingRecord) => withPlacement(founding, copies),
    warningOf(configuration: Configuration): HostEvent | undefined {
      const members = configuration.members.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
      const isNews = members.length !== stayingCount;
      stayingCount = members.length;
      // Do not warn a store without peers: it sets `copies` only to get production behavior in tests.
      const message = isNews && self.address !== '' ? tooFewMembersText(members.length, copies) : undefined;
      return message === undefined ? undefined : { event: 'tooFewMembers', members, copies, message };
    },
  };
}
