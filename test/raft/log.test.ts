import { expect, it } from 'vitest';
import type { Append } from '../../src/raft/types.ts';
import { ENTRY_BYTES, packMessage } from '../support/log-messages.ts';
import { configurationOf } from './cluster.ts';
import { steppedLog } from './stepped-log.ts';

it('a log finds the lowest index that fits a byte budget', () => {
  const entries = Array.from({ length: 10 }, (_, at) => {
    return { index: at + 4, term: 1, kind: 'normal', data: new Uint8Array(100) } as const;
  });
  const log = steppedLog({ baseIndex: 3, baseTerm: 1 }, configurationOf([1]), entries).log.native;
  const each = ENTRY_BYTES + 100;
  expect(log.lowestIndexWithin(13, 0)).toBe(13);
  expect(log.lowestIndexWithin(13, each - 1)).toBe(13);
  expect(log.lowestIndexWithin(13, 2 * each)).toBe(11);
  expect(log.lowestIndexWithin(10, 2 * each)).toBe(8);
  expect(log.lowestIndexWithin(13, 1e9)).toBe(3);
});

it.each([false, true])(
  'only a standby delays its acknowledgement until it has applied its backlog (%s)',
  (isStandby) => {
    const { log, logs, queue } = steppedLog({ isStandby, memoryBytesMax: 1_000 });
    const entries = [{ index: 1, term: 1, kind: 'normal', data: new Uint8Array(2_000) }] as const;
    const fields = { from: 2, to: 1, term: 1, prevIndex: 0, prevTerm: 0, commit: 1, sentAt: 0, quiet: false };
    log.native.follow(1, 2);
    log.native.receive(0, (packMessage({ type: 'append', ...fields, entries }) as Append).body);
    queue.finish(queue.added());
    for (let step = 0; step < 2; step++) logs.advance(0, 0, true);
    expect(logs.nextReceiver()).toBe(isStandby ? 0 : 2);
    log.native.finishEntry(0, undefined);
    logs.advance(0, 0, true);
    expect(logs.nextReceiver()).toBe(2);
  },
);
