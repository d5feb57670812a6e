/** The questions about deploying with a gigabyte of data. */
import type { Question } from '../../harness/question.ts';
import { Bench } from './bench.ts';
import { measureDelays } from './delays.ts';
import { measureBackup, measurePeers } from './peers.ts';
import { measureStarts } from './starts.ts';

const DATA =
  'A full run has 4 million sessions with a TTL, a million hashes, and a sorted set and a stream of a million elements ' +
  'each (1.1 GB). Other runs have a tenth of that.';

/** All questions of this folder. They need up to 6 GB of memory, so they are not a part of the default run. */
export const sizeQuestions: readonly Question[] = [
  {
    id: 'size-starts',
    title: 'How long does a deploy on one machine take with a gigabyte of data?',
    method: `${DATA} Workers open one directory alone, together and beside a running one, after different histories of writes.`,
    seconds: { full: 850 },
    run: (context) => Bench.create(context).then(measureStarts),
  },
  {
    id: 'size-delays',
    title: 'How long do snapshots, eviction and slow syncs delay writes?',
    method: `${DATA} One process with a directory writes at a steady rate. A preloaded library slows down the syncs.`,
    seconds: { full: 270 },
    run: (context) => Bench.create(context).then(measureDelays),
  },
  {
    id: 'size-peers',
    title: 'How long does a peer need to rejoin with a gigabyte of data?',
    method: `${DATA} One of three peers with a secret restarts after missing more and more writes. Then three peers without directories are replaced one by one.`,
    seconds: { full: 900 },
    run: (context) => Bench.create(context).then(measurePeers),
  },
  {
    id: 'size-backup',
    title: 'How long do the first backup and a restore of a gigabyte take?',
    method: `${DATA} A store with a directory gets the backup option, and uploads to SeaweedFS on the same host. A new process then restores the backup with backup.readOnly, which skips the wait for the previous owner.`,
    seconds: { full: 250 },
    run: (context) => Bench.create(context).then(measureBackup),
  },
];
