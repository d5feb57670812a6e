import { describe, expect, it } from 'vitest';
import { MemberService } from '../../src/cluster/member-service.js';
import type { PeerInfo, ShardReport } from '../../src/cluster/protocol.js';

const REPORT: ShardReport = {
  shard: 0,
  term: 1,
  voters: [1, 2, 3],
  current: [1, 2, 3],
  version: { current: 1 },
};

/** The service of a process that is connected to the peers in `up`. */
function serviceOf(up: readonly string[]): MemberService {
  const peers: PeerInfo[] = ['a', 'b', 'c'].map((name, at) => {
    return {
      id: at + 1,
      name,
      address: `${name}:1`,
      isMember: true,
      up: up.includes(name),
      error: undefined,
    };
  });
  const service = new MemberService({
    shardCount: 1,
    network: { send: () => true, members: undefined },
    leader: () => 'self',
    change: () => ({ done: true }),
    peers: () => peers,
    now: () => 0,
  });
  service.reported([REPORT]);
  return service;
}

describe('whether a peer may stop', () => {
  it('is true while all members are connected and current', async () => {
    expect(await serviceOf(['a', 'b', 'c']).request({ action: 'stop', name: 'b' })).toEqual({ done: true });
  });

  it('is false at once when another member disconnects, before a leader reports it', async () => {
    const reply = await serviceOf(['b', 'c']).request({ action: 'stop', name: 'b' });
    expect(reply).toEqual({ done: false, reason: 'a must catch up with shard 0 first' });
  });
});
