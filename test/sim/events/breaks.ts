/** Deliberate defects in rule H9. Native code cannot be replaced, so they change the indexes in the frames that it reads. */

import { decodeStreamFrame } from '../../../src/cluster/partial/events/event-stream.ts';
import { ShardSet } from '../../../src/cluster/worker/shard-set.ts';
import { FrameKind } from '../../../src/net/codec/frame.ts';
import { hostingOf } from '../../../src/raft/partial/partial-hosting.ts';
import { type Defect, replace } from '../defect.ts';

/** The tags of `native/src/keyspace/changes/partial/item.rs`. */
const Tag = { subscribe: 4, end: 10, resume: 13 } as const;

/** Sets the index in each item with this tag to 0. For a subscription, that means the present index of the outlet. */
function eraseIndexes(items: Buffer, tag: number): void {
  for (let at = 0; at < items.length;) {
    if (items[at] === tag) items.writeBigUInt64LE(0n, at + 1);
    const parts = items.readUInt8(at + 9);
    at += 10;
    for (let part = 0; part < parts; part++) at += 4 + items.readUInt32LE(at);
  }
}

/** Erases the indexes in the frames that a process receives, while `applies` returns true. */
function withoutIndex(tag: number, applies = (_worker: ShardSet, _shard: number) => true) {
  return () =>
    replace(ShardSet.prototype, 'frame', (original) => {
      return function (this: ShardSet, from, kind, shard, body) {
        const hasItems = kind === FrameKind.eventsRequest || kind === FrameKind.events;
        if (hasItems && applies(this, shard)) eraseIndexes(decodeStreamFrame(body).items, tag);
        original.call(this, from, kind, shard, body);
      };
    });
}

export const EVENT_DEFECTS = {
  'subscription-from-arrival': {
    text: 'H9: an outlet begins at the present index of the leader instead of that of the subscription',
    symptom: /no lost message/,
    install: withoutIndex(Tag.subscribe),
    flavour: 'pubSubDuringMoves',
  },
  'new-outlet-skips': {
    text: 'H9: a new leader does not continue after the last index that the non-host has received',
    symptom: /no lost message/,
    install: withoutIndex(Tag.resume),
    flavour: 'pubSubWithDisconnects',
  },
  'new-holder-repeats': {
    text: 'H9: a process that gains a shard delivers again what it has received while it copied the shard',
    symptom: /messages once and in order/,
    install: withoutIndex(Tag.end, (worker, shard) => {
      const driver = worker.driver(shard);
      return driver !== undefined && hostingOf(driver.raft).needsLog;
    }),
    flavour: 'pubSubOnBorrowedShards',
  },
} as const satisfies Readonly<Record<string, Defect>>;
