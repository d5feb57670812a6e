/**
 * Limits that several folders share. Others are at the top of their file. The last word of a name is the unit. Required relations
 * between limits are checked when this module is loaded.
 */

const KiB = 1024;
const MiB = 1024 * KiB;

/** The limits of a process. They cannot be changed, except those that are described as defaults. */
export const limits = {
  /** Number of databases that Redis clients can select. */
  databases: 16,
  /** Calls without a result. Further ones are rejected with `BUSY`. A peer counts them for each shard. */
  pendingCallsMax: 200_000,
  /** The same limit for the size of their requests. A single request may be larger. */
  pendingBytesMax: 256 * MiB,
  /** The default of `snapshotLogBytes` while the data is small. */
  snapshotLogBytes: 64 * MiB,
  /** The longest delay of Node's timers. A longer one fires at once. */
  timerMsMax: 2 ** 31 - 1,
  /** The latest time that a `Date` can represent. */
  dateMsMax: 8.64e15,
  /** The longest `backup.intervalMs`: a day. */
  backupIntervalMsMax: 86_400_000,
  /** The longest `backup.retentionMs`: ten years. */
  backupRetentionMsMax: 3_650 * 86_400_000,
  /** How long `close()` waits for pending calls, and on a peer also for new leaders. */
  closeDrainMs: 3_000,
  /** Size of a frame between peers, including its header. A request with a value of 512 MiB fits. */
  frameBytesMax: 520 * MiB,
  /**
   * Size of a frame before the handshake is complete. Limits the memory that a stranger can use on a port without
   * a secret.
   */
  handshakeFrameBytesMax: 4 * KiB,
  /**
   * Bytes queued for a connection to a peer. Above this, the connection accepts no more frames. Two windows
   * of appends (8 MiB) and some snapshot chunks fit.
   */
  linkQueueBytesMax: 32 * MiB,
  /** Bytes written to the socket of a bulk connection before the next frames wait. */
  linkTurnBytes: 256 * KiB,
  /**
   * Frames received before both connections to a peer are established. Normally these are only a few
   * heartbeats.
   */
  linkEarlyFramesMax: 256,
  /** Time for each step of a handshake, and so the longest round trip with which peers can connect. */
  linkHandshakeMs: 2_000,
  /** Connections with an incomplete handshake. Above this, the oldest one is dropped. */
  linkHandshakesMax: 64,
  /** Refused incoming connections that are reported within `linkPingMs`. */
  linkRefusalsMax: 10,
  /** Connected status clients. */
  linkClientsMax: 32,
  /**
   * Delay before the first reconnect. It doubles with each failure up to {@link limits.linkRetryMsMax}, with
   * jitter.
   */
  linkRetryMsMin: 25,
  /** Longest delay before a reconnect, and so the longest time to notice that a peer is back. */
  linkRetryMsMax: 150,
  /** Delay before a reconnect after a peer was refused. The reason seldom disappears quickly. */
  linkRefusedRetryMs: 3_000,
  /** Interval of pings on an idle connection. */
  linkPingMs: 1_000,
  /** Time without heartbeats or their replies after which the network is probed. At least three heartbeats. */
  linkStallMs: 150,
  /** Time without received data after which a connection is closed. */
  linkSilenceMs: 4_000,
  /** How long `close()` waits for queued frames to be sent. */
  linkCloseMs: 500,
  /** Number of shards. Their heartbeats share a frame. */
  shardsMax: 64,
  /** Members that keep each shard, with the option `copies`. */
  copiesMax: 7,
  /** Size at which a segment file of the log is closed. */
  logSegmentBytes: 64 * MiB,
  /** Size at which a segment file is closed if `snapshotLogBytes` is small. A single write can be this large. */
  logSegmentBytesMin: 2 * MiB,
  /** Size of the runs of blocks in which log entries are read back, divided among the shards. */
  logPageBytes: MiB / 4,
  logPageBytesMin: MiB / 32,
  /** Bytes that wait for the disk thread, for each shard. Above this, the leader accepts no more requests. */
  logQueueBytesMax: 128 * MiB,
  /** Interval of syncs with `fsync: 'everysec'`. It leaves a sync the other half of the second that rule P1 allows. */
  everysecSyncMs: 500,
  /** Interval at which the logs are checked with `fsync: 'always'`. */
  logCheckMs: 1_000,
  /** Length of the path of a Unix domain socket. Linux allows 107 bytes, macOS 103. */
  socketPathBytesMax: 103,
  /** The default of `resp.maxClients`, as in Redis. */
  respConnectionsMax: 10_000,
  /** The part of the file descriptors of the process that Redis clients leave for the store and the application. */
  respSpareDescriptorsFraction: 0.25,
  /** Arguments of a request. Must equal `REQUEST_ARGS_MAX` in `native/src/resp/mod.rs`, which the parser checks. */
  respRequestArgumentsMax: 1024 * 1024,
  /** Size of an argument, and so of a value. */
  respBulkBytesMax: 512 * MiB,
  /** Size of all arguments of a request. A value of the greatest size fits, and the request fits a frame. */
  respRequestBytesMax: 513 * MiB,
  /** Size of an inline command. For a line with a length, see `NUMBER_LINE_BYTES_MAX` in `native/src/resp/line.rs`. */
  respLineBytesMax: 64 * KiB,
  /** Requests of a connection without a reply. Above this, no more are read. */
  respPendingMax: 2_048,
  /** Size of these requests, and estimated size of their replies. */
  respPendingBytesMax: 32 * MiB,
  /** The default of `resp.maxInputBytes`, as in Redis. A request of the greatest size fits. */
  respInputBytesMax: 1024 * MiB,
  /** The lowest value of `resp.maxInputBytes`. */
  respInputBytesMin: 1 * MiB,
  /** Waiting input that every client may have. It is the limit before `AUTH`, and holds a line and a few reads. */
  respSmallInputBytes: 256 * KiB,
  /** The larger inputs of a thread together may have twice `resp.maxInputBytes`, and at least this size. */
  respTotalInputBytesMin: 256 * MiB,
  /** Input of a connection that runs before other connections get their turn. */
  respTurnBytes: 1 * MiB,
  /** The same before `AUTH`. It allows about 100 failed logins. */
  respAnonymousTurnBytes: 1 * KiB,
  /** Replies that a client has not read. Above this, its further requests wait as input. */
  respOutputBytesMax: 1 * MiB,
  /** The same before `AUTH`. A socket only emits `drain` after its high-water mark, so the value must not be lower. */
  respAnonymousOutputBytesMax: 64 * KiB,
  /** Unread bytes above which a feed fails. Also the default limit of subscribers and monitors, as in Redis. */
  respPushBytesMax: 32 * MiB,
  /** How long a request of a light client waits for a changed key. */
  respChangesWaitMs: 500,
  /** Number of Redis replicas and running saves per RESP server. Each can have a temporary file with all data. */
  respReplicasMax: 16,
  /** A Redis replica is disconnected if it neither reads nor acknowledges for this time. */
  respReplicaTimeoutMs: 60_000,
  /** Size of the commands between `MULTI` and `EXEC` in RESP. With a log, they are one request. */
  respTransactionBytesMax: 513 * MiB,
  /** Size of the keys that a transaction watches, with {@link limits.respArgumentBytes} for each key. */
  watchedBytesMax: 16 * MiB,
  /** Estimated overhead of a watched key. */
  respArgumentBytes: 64,
  /** How long `close()` waits for pending requests of Redis clients. */
  respCloseMs: 2_000,
  /** How long a client may take to close its side after the server has closed the connection. */
  respLingerMs: 250,
} as const;

function assertRelation(holds: boolean, relation: string): void {
  if (!holds) throw new Error(`limits: ${relation} does not hold`);
}

assertRelation(
  limits.handshakeFrameBytesMax < limits.frameBytesMax,
  'handshakeFrameBytesMax < frameBytesMax',
);
assertRelation(limits.frameBytesMax < 2 ** 32, 'frameBytesMax fits the u32 length of a frame');
assertRelation(limits.linkRetryMsMin < limits.linkRetryMsMax, 'linkRetryMsMin < linkRetryMsMax');
assertRelation(limits.linkRetryMsMax < limits.linkRefusedRetryMs, 'linkRetryMsMax < linkRefusedRetryMs');
assertRelation(
  2 * limits.linkPingMs < limits.linkSilenceMs,
  'two pings may be lost before a link is called silent',
);
assertRelation(limits.logSegmentBytesMin <= limits.logSegmentBytes, 'logSegmentBytesMin <= logSegmentBytes');
assertRelation(limits.logSegmentBytesMin < limits.logQueueBytesMax, 'logSegmentBytesMin < logQueueBytesMax');
assertRelation(
  limits.respBulkBytesMax < limits.respRequestBytesMax && limits.respRequestBytesMax < limits.frameBytesMax,
  'respBulkBytesMax < respRequestBytesMax < frameBytesMax',
);
assertRelation(limits.shardsMax <= 64, 'a shard number leaves 4 bits of a cursor to a cluster client');
assertRelation(limits.shardsMax < 0xffff, 'a shard number fits its u16, 0xffff stands for none');
