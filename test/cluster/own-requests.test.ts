/** The first write of a process, when sessions expire while it is under way (rule X4). The test plays the leader. */
import { expect, onTestFinished, test } from 'vitest';
import { encodeControl, encodePayload, encodeRun, RequestWriter } from '../../src/cluster/entry-payload.js';
import type { FromWorker } from '../../src/cluster/protocol.js';
import { OwnRequests } from '../../src/cluster/shard/own-requests.js';
import { Proposals } from '../../src/cluster/shard/proposals.js';
import { Session } from '../../src/cluster/shard/session.js';
import type { ShardHostDeps } from '../../src/cluster/shard/shard-host.js';
import { Replica } from '../../src/cluster/shard/state-machine.js';
import { native } from '../../src/native/addon.js';

const SESSION = 77;
/** The peers cannot distinguish this session from {@link SESSION} after it has expired. */
const SAME_BUCKET = SESSION + 1_024;
const EXPIRY_MS = 11 * 60_000;

function increment(): Uint8Array {
  const writer = new RequestWriter();
  writer.write(['INCR', 'n']);
  return writer.take();
}

/** A follower with one pending `INCR`. `sent` has what it has sent to the leader. */
function followerWithWrite() {
  const machine = new Replica(native.replicaCreate(), 60_000);
  onTestFinished(() => native.replicaClose(machine.id));
  let [lastSession, groupMs] = [SESSION - 1, 1_700_000_000_000];
  const session = new Session(() => ++lastSession);
  const sent: (readonly Uint8Array[])[] = [];
  const posted: FromWorker[] = [];
  const deps = {
    shard: 0,
    machine,
    session,
    timeoutMs: 10_000,
    clock: { now: () => 0, random32: () => 1 },
    raft: { status: () => ({ role: 'follower', leader: 2, id: 1 }), holding: { isSpread: false } },
    transport: {
      isUp: () => true,
      hasCapacity: () => true,
      propose: (_: number, runs: []) => sent.push(runs) > 0,
    },
    post: (message: FromWorker) => posted.push(message),
  };
  const own = new OwnRequests(deps as unknown as ShardHostDeps, new Proposals());
  own.add(1, increment());

  /** Applies an entry without its outcomes, as if a snapshot contained it. */
  const skip = (runs: readonly Uint8Array[] = [], laterMs = 0): Buffer[] => {
    groupMs += laterMs;
    const time = { groupMs, wallMs: groupMs, trustedMs: groupMs, addedMs: 0, outagePending: false };
    const entry = {
      index: machine.applied + 1,
      term: 1,
      kind: 'normal' as const,
      data: encodePayload(1, time, [0, 0], runs, false),
    };
    const outcomes = machine.apply(entry, session.id);
    return outcomes === undefined || outcomes === 'pending' ? [] : [outcomes];
  };
  const counter = () => {
    native.replicaSetReady(machine.id, true);
    return native.attach([machine.id], 'local', false).get('n');
  };
  const apply = (runs?: readonly Uint8Array[], laterMs?: number) => own.applied(skip(runs, laterMs));
  const abandoned = () =>
    posted.flatMap((message) => (message.type === 'abandoned' ? message.abandoned : []));
  return { own, session, sent, skip, apply, counter, abandoned };
}

/** The runs with which another process uses its session. */
const otherProcess = (session: number): Uint8Array[] => [
  encodeControl('HOLDFAST.SESSION', 'OPEN', session, 0),
  encodeRun({ session, firstSeq: 1, lowestUnacked: 1, count: 0 }, []),
];

test('a second copy that arrives after the session has expired has no effect', () => {
  const { own, sent, apply, counter, abandoned } = followerWithWrite();
  own.resend();
  apply(sent[0]);
  apply(sent[1], EXPIRY_MS);
  expect([counter(), sent.length, abandoned()]).toEqual(['1', 2, []]);
});

test('a request that is refused as too old is sent again, and then takes effect', () => {
  const { session, sent, apply, counter, abandoned } = followerWithWrite();
  apply(otherProcess(SAME_BUCKET));
  apply(sent[0], EXPIRY_MS);
  expect([counter(), sent.length]).toEqual([null, 2]);
  apply(sent[1]);
  expect([counter(), session.pending, abandoned()]).toEqual(['1', 0, []]);
});

test('a write is not repeated if a snapshot hides its effect and the expiry of its session', () => {
  const { own, sent, skip, counter, abandoned } = followerWithWrite();
  skip(sent[0]);
  skip([], EXPIRY_MS);
  own.snapshotLoaded();
  expect(abandoned()).toMatchObject([{ code: 'SESSION_EXPIRED', mayTakeEffect: true }]);
  expect([counter(), sent.length]).toEqual(['1', 1]);
});

test('a lost write is repeated after a snapshot in which only other sessions have expired', () => {
  const { own, sent, skip, apply, counter, abandoned } = followerWithWrite();
  skip(otherProcess(SESSION + 1));
  skip([], EXPIRY_MS);
  own.snapshotLoaded();
  apply(sent[1]);
  expect([counter(), abandoned()]).toEqual(['1', []]);
});
