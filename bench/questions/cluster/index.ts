/** The questions about several processes, in the order of the report. */
import type { Question } from '../../harness/question.js';
import { applications, typicalRequest, ycsb } from './applications.js';
import { availability } from './availability.js';
import { backup } from './backup.js';
import { cpuQuestions } from './cpu.js';
import { directoryQuestions } from './directory.js';
import { ioredisQuestions } from './ioredis.js';
import { peers } from './peers.js';
import { writesBesideReaders } from './reads-and-writes.js';
import { port, queueThroughput } from './redis-clients.js';
import { sharedDirectory } from './shared-directory.js';
import { stalls } from './stalls.js';
import { start } from './start.js';
import { encryptedWrites, manyWrites, shardedWrites, singleWrite, syncedWrites } from './writes.js';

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
  port,
  peers,
  ...directoryQuestions,
  start,
  sharedDirectory,
  backup,
];
