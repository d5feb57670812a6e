import type { BootstrapRecord } from '../../disk/identity.ts';
import type { WorkerSettings } from '../../options/open.ts';
import type { Configuration } from '../../raft/configuration.ts';
import { Callers } from '../callers.ts';
import type { VoteRules } from '../members/join-and-leave.ts';
import { Membership } from '../members/membership.ts';
import { partialModeLayout } from '../partial/worker/partial-worker.ts';
import type { WorkerEvent } from '../protocol.ts';
import { recoverSurvivor } from './online-recovery.ts';
import type { Run } from './run.ts';

/** The parts that differ between full and partial replication. */
export interface ReplicationMode {
  readonly Callers: typeof Callers;
  readonly voteRules?: VoteRules;
  /** Creates the component that bootstraps or joins a cluster, and the handler for requests to recover from quorum loss. */
  newMembership(run: Run, stored: BootstrapRecord | undefined): Pick<Run, 'membership' | 'recover'>;
  /** Adds the fields that the replication mode needs to the bootstrap record of a new cluster. */
  completeBootstrap(bootstrap: BootstrapRecord): BootstrapRecord;
  /** Called with each committed configuration. Returns a warning event for the application, if one is needed. */
  warningOf?(configuration: Configuration): WorkerEvent | undefined;
}

export function replicationModeOf(settings: WorkerSettings): ReplicationMode {
  if (settings.copies !== undefined) return partialModeLayout(settings, settings.copies);
  return {
    Callers,
    newMembership: (run, stored) => ({
      membership: new Membership(run, stored),
      recover: (request) => recoverSurvivor(run, request),
    }),
    completeBootstrap: (bootstrap) => bootstrap,
  };
}
