/** Deliberate defects in the rules of the native log, and in what the Raft core and that log tell each other. */
import { DiskLog } from '../../src/cluster/shard/log-storage.ts';
import { ShardDriver } from '../../src/cluster/shard/shard-driver.ts';
import { LogDriver } from '../../src/cluster/worker/log-driver.ts';
import { ByteReader, ByteWriter } from '../../src/disk/byte-cursor.ts';
import { FrameKind } from '../../src/net/codec/frame.ts';
import { Core } from '../../src/raft/core.ts';
import { VoterLease } from '../../src/raft/lease.ts';
import { Log } from '../../src/raft/log.ts';
import { Condition, Field } from '../../src/raft/native-log.ts';
import { quorumValue } from '../../src/raft/quorum.ts';
import { Rules } from '../../src/raft/rules.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { encodeControl } from '../support/payloads.ts';
import { type Defect, eachLog, replace, replaceGetter, rules, together, withoutCondition } from './defect.ts';
import { VirtualDiskThread } from './disk-thread.ts';
import { SCENARIOS } from './scenarios.ts';
import { only } from './swarm.ts';
import { switchOn } from './switches.ts';

/** In this role, the log counts entries as durable when their write begins. */
function durableAtOnce(role: 'leader' | 'follower'): () => () => void {
  return () =>
    replace(VirtualDiskThread.prototype, 'written', () => {
      return function (this: VirtualDiskThread, { shard, writer: { queue }, durable }) {
        const { worker } = this.process;
        if (worker.driver(shard)?.leads !== (role === 'leader') || durable.hasUnsyncedHardState) return;
        queue.finish(queue.added());
        worker.logDriver.advanceSoon();
      };
    });
}

type Ids = readonly MemberId[];

/** During a change of the members, the log commits with a majority of the single set that `choose` returns. */
function commitsWith(choose: (voters: Ids, outgoing: Ids) => Ids): () => () => void {
  return eachLog(({ native }) =>
    replace(native, 'setMembers', (original) => (now, voters, outgoing, followers, fields) => {
      const chosen = outgoing.length > 0 ? choose(voters, outgoing) : voters;
      original.call(native, now, chosen, [], followers, fields);
    }),
  );
}

/** The leader assigns a new session to a repeated session batch, so it is executed again. */
function forgetfulLeader(): () => void {
  const known = new Set<string>();
  let session = 0;
  const renamed = (run: Buffer): Uint8Array[] => {
    const key = run.toString('hex', 0, 16);
    const isRepeated = known.has(key) && run.readUInt32LE(0) !== 0;
    known.add(key);
    if (!isRepeated) return [run];
    const copy = Buffer.from(run);
    copy.set(new ByteWriter(24).count(++session).count(1).count(1).finish());
    return [run, encodeControl('HOLDFAST.SESSION', 'OPEN', session, 0), copy];
  };
  return together(
    replace(LogDriver.prototype, 'receive', (original) => {
      return function (this: LogDriver, from, frame, start, end) {
        return frame[5] === FrameKind.propose ? start : original.call(this, from, frame, start, end);
      };
    }),
    replace(ShardDriver.prototype, 'proposal', (original) => {
      return function (this: ShardDriver, from, body) {
        const runs: Uint8Array[] = [];
        for (const reader = new ByteReader(body); reader.remaining > 0;)
          runs.push(...renamed(reader.bytes(reader.u32())));
        const sized = runs.map((run) => new ByteWriter(4 + run.length).u32(run.length).bytes(run).finish());
        return original.call(this, from, Buffer.concat(sized));
      };
    }),
  );
}

/** Skips the renewal of the promise that follows when the Raft core reads the time of the newest `append`. */
function withoutPromiseOfAppends(): () => void {
  let isAppend = false;
  return together(
    replace(Log.prototype, 'get', (original) => {
      return function (this: Log, field) {
        isAppend ||= field === Field.appendAt;
        return original.call(this, field);
      };
    }),
    replace(VoterLease.prototype, 'renew', (original) => {
      return function (this: VoterLease, at) {
        if (!isAppend) original.call(this, at);
        isAppend = false;
      };
    }),
  );
}

export const LOG_DEFECTS = {
  'vote-ignores-appends': {
    text: 'E4: a vote does not report the promise of the appends that only native code has seen',
    symptom: /lease exclusivity/,
    install: withoutPromiseOfAppends,
    scenario: SCENARIOS.lostHeartbeats,
  },
  'ack-before-term': {
    text: '2.11: the log replies to an append in a term that is not on disk',
    symptom: /durable term/,
    install: withoutCondition(Condition.termUnsynced),
    flavour: 'alternatingLeaders',
  },
  'ack-before-fsync': {
    text: 'R7: a follower acknowledges entries that are not on disk',
    symptom: /durable on a quorum/,
    install: durableAtOnce('follower'),
  },
  'self-ack-before-fsync': {
    text: 'R4: a leader counts its own entries before they are on disk',
    symptom: /durable on a quorum/,
    install: durableAtOnce('leader'),
  },
  'commit-without-match': {
    text: 'R5: a follower takes the commit index of a heartbeat for entries that may be others',
    symptom: /state machine safety/,
    install: eachLog((log) =>
      replace(log.native, 'heartbeat', (original) => (now, commit, time) => {
        original.call(log.native, now, commit, time);
        if (commit >= log.lastIndex) log.native.commitAll();
      }),
    ),
    scenario: SCENARIOS.heartbeatsFirst,
  },
  'commit-old-term': {
    text: 'R5: entries of an earlier term commit by count',
    symptom: /leader completeness/,
    install: switchOn('commitOldTerm'),
    scenario: SCENARIOS.replacedMajority,
  },
  'announce-before-apply': {
    text: 'R6: the leader announces a commit that it has not applied',
    symptom: /fresh \w+ read|linearizability/,
    install: () => replaceGetter(Core.prototype, 'announced', (_, core) => core.commit),
    flavour: 'busyDeposedLeaders',
    swarm: { peers: 3, faultEveryMs: 1e9, apply: { slowChance: 0.1, slowMs: 200 } },
  },
  'no-session-dedup': {
    text: 'X2: a request that occurs twice is executed twice',
    symptom: /exactly once/,
    install: forgetfulLeader,
    flavour: 'returnedReadLeases',
  },
  'truncate-without-compare': {
    text: 'R1: an append truncates what it overlaps, equal or not',
    symptom: /durable on a quorum/,
    install: switchOn('truncateWithoutCompare'),
    scenario: SCENARIOS.overtakenAppend,
  },
  'files-lose-retained-entries': {
    text: 'R11: the files are compacted up to the snapshot, although the log retains evicted entries behind it',
    symptom: /readable log/,
    install: () =>
      replace(DiskLog.prototype, 'compact', (original) => {
        return function (this: DiskLog) {
          original.call(this, this.base.index);
        };
      }),
    swarm: {
      peers: 3,
      thinkMs: 5,
      snapshotLogBytes: 5_000,
      limits: { memoryBytesMax: 0, appendBytesMax: 64, inflightMessagesMax: 1 },
      logFiles: { segmentBytes: 500, pageBytes: 100 },
    },
  },
  'new-voters-late': {
    text: 'C1: the leader tells the log of the new voters only after their entry is committed',
    symptom: /durable on a quorum/,
    install: commitsWith((_, outgoing) => outgoing),
    scenario: SCENARIOS.onlyOldMajority,
  },
  'quorum-of-new-voters': {
    text: 'C1: during a change of the members, a majority of the new voters is sufficient',
    symptom: /durable on a quorum/,
    rules: rules({
      quorum: (configuration, reachedBy) => new Rules().quorum({ ...configuration, outgoing: [] }, reachedBy),
    }),
    install: commitsWith((voters) => voters),
    scenario: SCENARIOS.onlyNewMajority,
  },
  'shared-vote': {
    text: 'C4: the old and the new process of a member share a vote, without a joint step',
    symptom: /durable on a quorum/,
    rules: rules({
      quorum: ({ members, outgoing }, reachedBy) =>
        quorumValue(members.map(({ id }, at) => Math.max(reachedBy(id), reachedBy(outgoing[at] ?? id)))),
    }),
    // The old process has ended, so only the new one can use the shared vote for a commit.
    install: commitsWith((voters) => voters),
    flavour: 'replacements',
    swarm: { weights: only({ replace: 1 }) },
  },
} as const satisfies Readonly<Record<string, Defect>>;
