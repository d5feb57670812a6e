import { describe, expect, it } from 'vitest';
import { shardOfSlot } from '../../src/requests/route.ts';

describe('slots', () => {
  it('are split across shards in contiguous ranges of nearly equal size', () => {
    for (const shards of [1, 3, 64]) {
      const sizes = new Map<number, number>();
      let last = 0;
      for (let slot = 0; slot < 16_384; slot++) {
        const shard = shardOfSlot(slot, shards);
        expect(shard === last || shard === last + 1).toBe(true);
        sizes.set(shard, (sizes.get(shard) ?? 0) + 1);
        last = shard;
      }
      expect(sizes.size).toBe(shards);
      expect(Math.max(...sizes.values()) - Math.min(...sizes.values())).toBeLessThanOrEqual(1);
    }
  });
});
