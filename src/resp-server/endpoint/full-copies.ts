import { Reader } from '../../commands/feeds/local-sources.js';
import { SLOTS } from '../../engine/router.js';
import { keyspaceFields } from '../commands/keyspace-info.js';
import { disksWith, followersWith } from '../commands/wait.js';
import type { Distribution } from '../distribution.js';
import { startLink, waitForReplicas } from '../replication/commands.js';
import { prepareSnapshot } from '../replication/link.js';
import { saveSnapshotFile } from '../replication/snapshot-file.js';
import { slotsReply } from '../topology/cluster.js';
import { confirms, votesOfMembers } from '../topology/view.js';
import { isTrackedRead } from '../tracking.js';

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
