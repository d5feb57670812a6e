import { describe, expect, it } from 'vitest';
import { Barriers } from '../../../src/cluster/shard/barriers.ts';

describe('barriers', () => {
  it('request a read index once, and resolve when it is applied', () => {
    const barriers = new Barriers(1);
    expect(barriers.nextRequest()).toBeUndefined();
    barriers.add(1_000);
    const id = barriers.nextRequest() ?? 0;
    expect(barriers.nextRequest()).toBeUndefined();
    expect(barriers.takePassed(99)).toBe(0);
    barriers.onReply(id, 10);
    expect(barriers.takePassed(9)).toBe(0);
    expect(barriers.takePassed(10)).toBe(1);
    expect(barriers.takePassed(10)).toBe(0);
  });

  it('are not resolved by the reply to an earlier request', () => {
    const barriers = new Barriers(1);
    barriers.add(1_000);
    barriers.add(1_000);
    const first = barriers.nextRequest() ?? 0;
    barriers.add(1_001);
    barriers.onReply(first, 10);
    expect(barriers.nextRequest()).toBeUndefined();
    expect(barriers.takePassed(10)).toBe(2);
    expect(barriers.takePassed(10)).toBe(0);
    barriers.onReply(barriers.nextRequest() ?? 0, 10);
    expect(barriers.takePassed(10)).toBe(1);
  });

  it('retry with a new request id, and ignore the reply to the old one', () => {
    const barriers = new Barriers(1);
    barriers.add(1_000);
    const first = barriers.nextRequest() ?? 0;
    barriers.reset();
    const second = barriers.nextRequest() ?? 0;
    expect(second).not.toBe(first);
    barriers.onReply(first, 1);
    expect(barriers.takePassed(1)).toBe(0);
    barriers.onReply(second, -1);
    expect(barriers.nextRequest()).toBeDefined();
  });

  it('expire in order, even while a request is in flight', () => {
    const barriers = new Barriers(1);
    barriers.add(1_000);
    const id = barriers.nextRequest() ?? 0;
    barriers.add(1_500);
    expect([999, 1_000, 1_001].map((nowMs) => barriers.takeExpired(nowMs))).toEqual([0, 1, 0]);
    barriers.onReply(id, 1);
    expect(barriers.takePassed(1)).toBe(0);
    expect(barriers.nextRequest()).toBeDefined();
    expect([1_499, 1_500].map((nowMs) => barriers.takeExpired(nowMs))).toEqual([0, 1]);
  });
});
