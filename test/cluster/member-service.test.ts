import { describe, expect, it } from 'vitest';
import { MemberService, type MemberServiceDeps } from '../../src/cluster/member-service.js';
import type { PeerInfo, ShardReport } from '../../src/cluster/protocol.js';
import { configurationOf } from '../raft/cluster.js';

const REPORT: ShardReport = {
  shard: 0,
  term: 1,
  voters: [1, 2, 3],
  current: [1, 2, 3],
  version: { current: 1 },
};

/** The service of a process that is connected to the peers in `up`. */
function serviceOf(up: readonly string[], deps: Partial<MemberServiceDeps> = {}): MemberService {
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
    ...deps,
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

  it('is false on a starting process that only knows the ids of the founders', async () => {
    const service = serviceOf([]);
    service.reported([{ ...REPORT, voters: [4, 5, 6], current: [4, 6] }]);
    expect(await service.request({ action: 'stop', name: 'c' })).toMatchObject({ done: false });
  });
});

it('a change is complete when this process and all shards have the voters of the leader', async () => {
  const network = { send: () => true, members: configurationOf([1, 2, 3]) };
  const service = serviceOf(['a', 'b', 'c'], { network, change: () => ({ done: true, voters: [1, 2] }) });
  const isDone = async () => (await service.request({ action: 'remove', name: 'c' })).done;
  expect(await isDone()).toBe(false);
  network.members = configurationOf([1, 2]);
  expect(await isDone()).toBe(false);
  service.reported([{ ...REPORT, voters: [1, 2] }]);
  expect(await isDone()).toBe(true);
});
