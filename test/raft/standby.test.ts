/** A standby receives entries no faster than it applies them (rule R12). */
import { expect, onTestFinished, test } from 'vitest';
import { native } from '../../src/native/addon.ts';
import { frameHeaderBytes } from '../../src/net/codec/frame.ts';
import { Condition, Field } from '../../src/raft/native-log.ts';
import { decodeFullMessage, ENTRY_BYTES, encodeFullMessage } from '../support/log-messages.ts';
import { DEFAULTS } from './stepped-log.ts';

const ACKNOWLEDGED = { type: 'appendReply', ok: true, index: 3 };
const EMPTY = Buffer.alloc(0);

/** Returns a standby with three uncommitted entries, of which one fits its limit. It applies entries within a step. */
function standby() {
  const machine = native.machineCreate();
  const logs = native.logsOpen(machine);
  onTestFinished(() => {
    logs.close();
    native.machineClose(machine);
  });
  const options = { ...DEFAULTS, machine, isStandby: true, memoryBytesMax: ENTRY_BYTES };
  const log = logs.open(options, new Float64Array(Object.keys(Field).length), undefined);
  log.follow(1, 2);
  const entries = [1, 2, 3].map((index) => ({ index, term: 1, kind: 'normal' as const, data: EMPTY }));
  const fields = { prevIndex: 0, prevTerm: 0, commit: 0, sentAt: 0, quiet: false, entries };
  const frame = encodeFullMessage(0, { type: 'append', from: 2, to: 1, term: 1, ...fields });
  log.receive(0, frame.subarray(frameHeaderBytes));
  /** Runs a step if the log has asked for one, and returns its reply. */
  const step = () => {
    logs.advance(0, 0, true);
    if (logs.nextReceiver() === 0) return undefined;
    return decodeFullMessage((logs.takeFrames(Buffer.alloc(1)) as Buffer).subarray(frameHeaderBytes));
  };
  return { log, step };
}

test('a standby holds its acknowledgement during a backlog, and then sends it without a further event', () => {
  const { log, step } = standby();
  expect(step(), 'the leader is still replaying').toBeUndefined();
  log.heartbeat(0, 2, EMPTY);
  expect(step(), 'the log pauses after the first entry of a term').toBeUndefined();
  log.resume(0);
  expect([step(), step()]).toMatchObject([undefined, ACKNOWLEDGED]);
});

test('a standby holds nothing once it has a read lease, because commits wait for it', () => {
  const { log, step } = standby();
  expect(step()).toBeUndefined();
  log.setConditions(Condition.marking);
  expect(step()).toMatchObject(ACKNOWLEDGED);
});
