/** The questions about several processes, in the order of the report. */
import type { Question } from '../../harness/question.ts';
import { applications, typicalRequest, ycsb } from './applications.ts';
import { availability } from './availability.ts';
import { backup } from './backup.ts';
import { cpuQuestions } from './cpu.ts';
import { directoryQuestions } from './directory.ts';
import { features } from './features.ts';
import { ioredisQuestions } from './ioredis.ts';
import { peers } from './peers.ts';
import { writesBesideReaders } from './reads-and-writes.ts';
import { port, queueThroughput } from './redis-clients.ts';
import { sharedDirectory } from './shared-directory.ts';
import { stalls } from './stalls.ts';
import { start } from './start.ts';
import { encryptedWrites, manyWrites, shardedWrites, singleWrite, syncedWrites } from './writes.ts';

/** All questions of this folder. */
export const clusterQuestions: readonly Question[] = [
  typicalRequest,
  ...availability,
  ...applications,
  queueThroughput,
  ...ioredisQuestions,
  ...cpuQuestions,
  ycsb,
  singleWrite,
  manyWrites,
  syncedWrites,
  encryptedWrites,
  shardedWrites,
  writesBesideReaders,
  stalls,
  features,
  port,
  peers,
  ...directoryQuestions,
  start,
  sharedDirectory,
  backup,
];
