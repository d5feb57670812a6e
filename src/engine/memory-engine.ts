/** A store without a log. */

import { storeClosed } from '../base/errors.ts';
import { native } from '../native/addon.ts';
import { answered } from '../native/answered.ts';
import { attachPlain, KeyspaceClock } from '../native/keyspace-clock.ts';
import type { CheckedOptions } from '../options/open.ts';
import { Jobs } from '../rdb/native-jobs.ts';
import { BlockedClients } from '../requests/blocking/blocked-clients.ts';
import { MethodExecutor } from '../requests/method-executor.ts';
import { RequestPath } from '../requests/path.ts';
import type { ShardStatus } from '../status/status.ts';
import { type Engine, StoreReads } from './engine.ts';
import { mergeFile } from './load.ts';
import { settingStatusesOf, settingsStateOf } from './settings.ts';

/** No other release reads this data. */
const VERSION = native.clusterVersions.newest;

/** Creates a store that consists of a single keyspace of this process. */
export function memoryEngine(checked: CheckedOptions): Engine {
  const { self, memoryLimit, limits, notifyKeyspaceEvents, givenSettings, localSlots } = checked;
  const id = native.keyspaceCreate(memoryLimit, limits);
  native.setKeyspaceEvents(id, notifyKeyspaceEvents);
  const clock = checked.clock && KeyspaceClock.follow(id, checked.clock);
  const strings = attachPlain(id, false);
  const buffers = attachPlain(id, true);
  const clients = attachPlain(id, false);
  const local = [attachPlain(id, false, localSlots), attachPlain(id, true, localSlots)] as const;
  const blockedClients = new BlockedClients(clock);
  const loads = new Jobs();
  return {
    kind: 'memory',
    executor: (bytes) =>
      new MethodExecutor(new RequestPath(bytes ? buffers : strings, blockedClients), bytes),
    data: {
      // Saves, digests and metrics use the id instead of a handle, and must also see the present time of a test.
      get keyspaces() {
        clock?.update();
        return [id];
      },
      local: new StoreReads(...local, storeClosed, () => 0),
      leased: new StoreReads(strings, buffers, storeClosed, () => 0),
      requestPath: () => new RequestPath(clients, blockedClients),
      writeShard: async (_, argv) => answered(strings.call(argv)),
    },
    start: async () => {},
    load: (path, options) => {
      clock?.update();
      return loads.run(options, (watched) => mergeFile(path, id, watched));
    },
    status: async () => {
      clock?.update();
      native.statistics(id);
      return {
        name: self.name,
        address: self.address,
        shards: [shardOf(self.name)],
        peers: [{ ...self, isMember: true, hasVote: true, isConnected: true }],
        version: { current: VERSION, available: VERSION, blockedBy: [] },
        settings: settingStatusesOf(settingsStateOf(id, givenSettings), givenSettings),
      };
    },
    close: async (others) => {
      blockedClients.refuse(storeClosed());
      for (const handle of [strings, buffers, ...local]) handle.release();
      await Promise.all([others, loads.close(storeClosed())]);
      clock?.close();
      native.keyspaceClose(id);
      clients.release();
    },
  };
}

/** Returns the status of the only shard, which has no log. */
function shardOf(name: string): ShardStatus {
  return {
    shard: 0,
    role: 'leader',
    leader: name,
    term: 0,
    commit: 0,
    applied: 0,
    lastIndex: 0,
    hasLeaderLease: true,
    hasReadLease: false,
    hasCommitPage: false,
    isReady: true,
    silentMs: 0,
    logBytes: 0,
    snapshotIndex: 0,
    version: VERSION,
  };
}
