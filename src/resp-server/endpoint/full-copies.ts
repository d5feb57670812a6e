import { Reader } from '../../commands/feeds/local-sources.ts';
import { SLOTS } from '../../requests/route.ts';
import { keyspaceFields } from '../commands/keyspace-info.ts';
import { disksWith, followersWith } from '../commands/wait.ts';
import type { Distribution } from '../distribution.ts';
import { startLink, waitForReplicas } from '../replication/commands.ts';
import { prepareSnapshot } from '../replication/link.ts';
import { saveSnapshotFile } from '../replication/snapshot-file.ts';
import { slotsReply } from '../topology/cluster.ts';
import { confirms, votesOfMembers } from '../topology/view.ts';
import { isTrackedRead } from '../tracking.ts';

/** The steps of a process that has all shards. */
export const FULL_COPIES: Distribution = {
  keyspaceFields,
  memoryScope: () => ({ info: {}, stats: {}, doctor: [] }),
  changesReader: (_, { keyspaces }) => new Reader(keyspaces),
  isTrackedRead,
  awaitedStatus: (_, server) => server.status(),
  awaitedIndexes: (_, { shards }) => shards.map(({ applied }) => applied),
  followersWith,
  disksWith,
  startLink,
  waitForReplicas,
  prepareSnapshot,
  saveSnapshot: saveSnapshotFile,
  slotsMin: SLOTS,
  confirmsLeaders: (before, server) => confirms(before, server, 'DBSIZE'),
  forClients: (topology) => topology,
  slotsReply,
  votesOf: votesOfMembers,
  forwarderOf: ([first]) => first,
  mastersFor: (_, masters) => masters,
  isReplicaOf: () => true,
};
