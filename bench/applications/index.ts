/** All applications, by the names with which a question starts them in a process. */
import type { Application } from './application.ts';
import { cart } from './cart.ts';
import { leaderboard } from './leaderboard.ts';
import { push } from './push.ts';
import { awaitedJobs, jobQueue } from './queue.ts';
import { gets, mostlyReads } from './reads.ts';
import {
  counterReads,
  counterWrites,
  draftWrites,
  expressServer,
  sessionReads,
  sessionUpdates,
  webRequests,
} from './web.ts';
import { mixedWrites, sets } from './writes.ts';
import { ycsb } from './ycsb.ts';

/** The applications by name. */
export const APPLICATIONS = {
  mostlyReads,
  expressServer,
  webRequests,
  sessionUpdates,
  sessionReads,
  draftWrites,
  counterReads,
  counterWrites,
  cart,
  leaderboard,
  push,
  jobQueue,
  awaitedJobs,
  gets,
  sets,
  mixedWrites,
  ...ycsb,
} satisfies Record<string, Application>;

/** A key of {@link APPLICATIONS}. */
export type ApplicationName = keyof typeof APPLICATIONS;
