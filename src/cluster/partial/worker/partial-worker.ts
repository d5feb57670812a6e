/** The shard worker's components under partial replication. See `ReplicationMode` in `cluster/worker/replication-mode.ts`. */
import type { BootstrapRecord } from '../../../disk/identity.ts';
import type { WorkerSettings } from '../../../options/open.ts';
import type { Configuration } from '../../../raft/configuration.ts';
import { tooFewMembersText } from '../../../status/partial.ts';
import type { WorkerEvent } from '../../protocol.ts';
import { withPlacement } from '../bootstrap.ts';
import { OWN_ROWS } from '../vote-rules.ts';
import { PartialModeCallers } from './partial-callers.ts';
import { recoverableMembership } from './recovery.ts';

export function partialModeLayout({ self }: WorkerSettings, copies: number) {
  /** The number of members that are not being removed, in the last committed configuration. */
  let stayingCount: number | undefined;
  return {
    Callers: PartialModeCallers,
    voteRules: OWN_ROWS,
    newMembership: recoverableMembership,
    completeBootstrap: (bootstrap: BootstrapRecord) => withPlacement(bootstrap, copies),
    warningOf(configuration: Configuration): WorkerEvent | undefined {
      const members = configuration.members.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
      const isNews = members.length !== stayingCount;
      stayingCount = members.length;
      // Do not warn a store without peers: it sets `copies` only to get production behavior in tests.
      const message = isNews && self.address !== '' ? tooFewMembersText(members.length, copies) : undefined;
      return message === undefined ? undefined : { event: 'tooFewMembers', members, copies, message };
    },
  };
}
