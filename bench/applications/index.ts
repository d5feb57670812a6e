/** All applications, by the names with which a question starts them in a process. */
import type { Application } from './application.js';
import { cart } from './cart.js';
import { leaderboard } from './leaderboard.js';
import { push } from './push.js';
import { awaitedJobs, jobQueue } from './queue.js';
import { gets, mostlyReads } from './reads.js';
import {
  counterReads,
  counterWrites,
  draftWrites,
  expressServer,
  sessionReads,
  sessionUpdates,
  webRequests,
} from './web.js';
import { mixedWrites, sets } from './writes.js';
import { ycsb } from './ycsb.js';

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
