/** Deliberate defects in the rules of read leases. `breaks.ts` has those of all other rules. */

import { timeOf } from '../../src/cluster/entry-payload.ts';
import { native } from '../../src/native/addon.ts';
import { Grants } from '../../src/raft/grants.ts';
import { VoterLease } from '../../src/raft/lease.ts';
import type { Log } from '../../src/raft/log.ts';
import { Condition } from '../../src/raft/native-log.ts';
import { ReadLease } from '../../src/raft/read-lease.ts';
import type { Entry } from '../../src/raft/types.ts';
import { unpackMessage } from '../support/log-messages.ts';
import { encodeTime } from '../support/payloads.ts';
import {
  type Defect,
  eachLog,
  receives,
  replace,
  replaceGetter,
  rules,
  together,
  withoutCondition,
} from './defect.ts';
import { Process } from './process.ts';
import { SCENARIOS } from './scenarios.ts';

/** Leaseholders mark the keys of another payload than the one that they apply. This function does so in the place of the log. */
function marksInstead(change: (payload: Buffer) => Uint8Array): () => () => void {
  const marking = new WeakMap<Log, boolean>();
  return () =>
    together(
      withoutCondition(Condition.marking, (log, holds) => marking.set(log, holds))(),
      replace(Process.prototype, 'message', (original) => {
        return function (this: Process, shard, message, frame) {
          const { id = 0, log } = this.machines[shard] ?? {};
          const isStored = ({ index, term }: Entry) => log?.term(index) === term;
          const full = unpackMessage(message);
          const missing = full.type === 'append' ? full.entries.filter((entry) => !isStored(entry)) : [];
          original.call(this, shard, message, frame);
          if (log === undefined || !marking.get(log)) return;
          for (const { index, kind, data } of missing.filter(isStored))
            if (kind !== 'configuration') native.machineMarkDirty(id, index, change(Buffer.from(data)));
        };
      }),
    );
}

/** Replaces a word of the payload by one of the same length. */
const rewritten = (from: string, to: string) => (payload: Buffer) =>
  Buffer.from(payload.toString('latin1').replaceAll(from, to), 'latin1');

/** Returns the payload with both clocks far in the past. Their difference stays. */
function withoutTime(payload: Buffer): Buffer {
  const time = timeOf(payload);
  if (time === undefined) return payload;
  const past = { ...time, groupMs: time.groupMs - 1e9, wallMs: time.wallMs - 1e9 };
  const CLOCKS = { start: 4, end: 20 };
  payload.set(encodeTime(1, past).subarray(CLOCKS.start, CLOCKS.end), CLOCKS.start);
  return payload;
}

export const READ_LEASE_DEFECTS = {
  'read-lease-from-arrival': {
    text: 'F1: a read lease counts from the arrival of the grant',
    symptom: /length of a read lease/,
    rules: rules({ readLeaseEnd: (_repliedAt, durationMs, arrivedAt) => arrivedAt + durationMs }),
    flavour: 'laggingLeaseholders',
  },
  'grant-too-long': {
    text: 'F1: a read lease lasts as long as the lease of the leader, without regard to clock rates',
    symptom: /length of a read lease/,
    rules: rules({ grantDuration: (restMs) => restMs }),
    flavour: 'laggingLeaseholders',
  },
  'commit-without-holders': {
    text: 'F2: a quorum commits an entry that a holder has not acknowledged',
    symptom: /fresh read under a read lease/,
    install: eachLog((log) => replace(log.native, 'setLeaseholders', () => () => {})),
    flavour: 'laggingLeaseholders',
  },
  'grant-ends-with-connection': {
    text: 'F2: the leader forgets a grant when the connection to its holder closes',
    symptom: /fresh read under a read lease/,
    install: () =>
      replace(Grants.prototype, 'peerDown', () => {
        return function (this: Grants, from) {
          this.onReturn({ type: 'leaseReturn', from, to: 0, term: 0, returnedAt: Number.POSITIVE_INFINITY });
        };
      }),
    flavour: 'laggingLeaseholders',
  },
  'no-marks': {
    text: 'F3: a holder acknowledges entries without marking their keys',
    symptom: /fresh read under a read lease/,
    install: withoutCondition(Condition.marking),
    flavour: 'laggingLeaseholders',
  },
  'script-marks-declared-keys': {
    text: 'F3: a script marks only the keys in its arguments',
    symptom: /fresh read under a read lease/,
    install: marksInstead(rewritten('EVAL', 'SADD')),
    flavour: 'laggingLeaseholders',
  },
  'script-marks-first-key': {
    text: 'F3: a script that writes only its keys marks just the first of them',
    symptom: /fresh read under a read lease/,
    install: marksInstead(rewritten('ARGV[1])\r\n$1\r\n2', 'ARGV[1])\r\n$1\r\n1')),
    flavour: 'laggingLeaseholders',
  },
  'script-misses-prefix': {
    text: 'F3: a script does not mark each prefix that its user may access',
    symptom: /fresh read under a read lease/,
    install: marksInstead(rewritten('~c*', '~z*')),
    flavour: 'laggingLeaseholders',
  },
  'eviction-marks-nothing': {
    text: 'F3: an eviction does not mark the keys that it removes',
    symptom: /fresh read under a read lease/,
    install: marksInstead(rewritten('\0\r\n$1\r\na\r\n', '\0\r\n$1\r\nz\r\n')),
    flavour: 'laggingLeaseholders',
  },
  'time-marks-nothing': {
    text: 'F3: a holder reads keys and fields that the time of a received entry has ended',
    symptom: /fresh read under a read lease/,
    install: marksInstead(withoutTime),
    flavour: 'laggingLeaseholders',
  },
  'ignore-grant-index': {
    text: 'F4: a holder reads before it has the entries that were committed without it',
    symptom: /fresh read under a read lease/,
    rules: rules({ readLeaseBound: (_grantIndex, lastIndex) => lastIndex }),
    flavour: 'returnedReadLeases',
  },
  'ignore-unmarked-entries': {
    text: 'F4: a holder reads before it has applied the entries that it received without a lease',
    symptom: /fresh read under a read lease/,
    rules: rules({ readLeaseBound: (grantIndex) => grantIndex }),
    flavour: 'laggingLeaseholders',
  },
  'vote-hides-grants': {
    text: 'F5: the vote of a former leader does not report the read leases that it has granted',
    symptom: /lease exclusivity/,
    install: () => replace(VoterLease.prototype, 'cover', () => () => {}),
    scenario: SCENARIOS.electionPastLeaseholder,
  },
  'transfer-ignores-grants': {
    text: 'F6: leadership is handed over while followers hold read leases',
    symptom: /lease exclusivity/,
    install: () => replaceGetter(Grants.prototype, 'isEmpty', () => true),
    scenario: SCENARIOS.handOverPastLeaseholder,
  },
  'return-keeps-lease': {
    text: 'F6: a holder continues to read, and to accept grants, after it has returned its lease',
    symptom: /fresh read under a read lease/,
    install: () =>
      replace(ReadLease.prototype, 'giveBack', (original) => {
        return function (this: ReadLease) {
          const restore = replace(ReadLease.prototype, 'end', () => () => {});
          original.call(this);
          restore();
        };
      }),
    scenario: SCENARIOS.writesAfterReturn,
  },
  'return-cancels-later-grants': {
    text: 'F6: a delayed return also cancels the grants for later requests',
    symptom: /fresh read under a read lease/,
    install: receives((message) =>
      message.type === 'leaseReturn' ? { ...message, returnedAt: Number.MAX_VALUE } : message,
    ),
    flavour: 'returnedReadLeases',
  },
  'wait-without-lease': {
    text: 'F8: a former holder waits for its own entries instead of asking the leader',
    symptom: /fresh barrier read|linearizability/,
    install: eachLog((log) =>
      replace(log.native, 'setReadLease', (original) => (until, bound) => {
        if (until > 0) original.call(log.native, Number.MAX_VALUE, bound);
      }),
    ),
    flavour: 'laggingLeaseholders',
  },
} as const satisfies Readonly<Record<string, Defect>>;
