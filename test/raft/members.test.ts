import { describe, expect, it } from 'vitest';
import { hostingOf } from '../../src/raft/partial/partial-hosting.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { between, Cluster, configurationOf, from, ofType, to } from './cluster.ts';

/** Changes the voters in two steps, as the driver does: the joint configuration first. */
function change(cluster: Cluster, leader: MemberId, voters: readonly MemberId[], old: readonly MemberId[]) {
  const joint = cluster.do(leader, (raft) => raft.change(cluster.now, configurationOf(voters, old)));
  cluster.deliver();
  const last = cluster.do(leader, (raft) => raft.change(cluster.now, configurationOf(voters)));
  cluster.deliver();
  return [joint, last];
}

const votersAt = (cluster: Cluster, id: MemberId) => {
  const { configuration, committed } = cluster.raft(id).members;
  return { voters: configuration.members.map((member) => member.id), ...configuration, committed };
};

describe('a replica', () => {
  it('follows the log, but counts towards neither commits nor leases (C9; TL7)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.elect(1);
    cluster.propose(1, 'seen by all');
    cluster.settle();
    expect(cluster.members.map(({ applied }) => applied)).toEqual(Array(5).fill(['seen by all']));

    for (const id of [2, 3]) cluster.disconnect(id);
    cluster.propose(1, 'seen by replicas');
    cluster.run(400);
    expect(cluster.raft(1).status().commit).toBe(2);
    expect(cluster.raft(4).status().lastIndex).toBe(3);
    expect(cluster.leased(1)).toBe(false);
  });

  it('never campaigns, and its vote does not count (E11)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.elect(1);
    for (const id of [1, 2]) cluster.disconnect(id);
    cluster.run(5_000, [3, 4, 5]);
    expect([3, 4, 5].map((id) => cluster.raft(id).status().role)).not.toContain('leader');
    expect(cluster.raft(4).status().term).toBe(1);
  });

  it('drops a shard only when a leader has settled its last entries (H7)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1, isPartialMode: true });
    const hosting = hostingOf(cluster.raft(4));
    hosting.want(true);
    cluster.elect(1);
    cluster.run(200);
    cluster.propose(1, 'only on 4');
    cluster.deliver(to(4));
    hosting.want(false);
    cluster.crash(1);
    cluster.disconnect(1);
    cluster.elect(2);
    cluster.run(2_000);
    expect([cluster.log(4), hosting.mayDrop]).toEqual(['1 1', false]);
    hosting.want(false);
    cluster.run(2_000);
    expect([cluster.log(4), hosting.mayDrop]).toEqual([cluster.log(2), true]);
  });

  it('is forgotten when it disconnects', () => {
    const cluster = new Cluster({ peers: 1, replicas: 2 });
    cluster.elect(1);
    cluster.disconnect(3);
    expect(cluster.raft(1).followers()).toMatchObject([{ id: 2, votes: false }]);
  });
});

describe('a membership change', () => {
  it('needs a majority of both sets (C1)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 4, 5], [1, 2, 3])));
    cluster.deliver((message) => [1, 4, 5].includes(message.to) && [1, 4, 5].includes(message.from));
    expect(votersAt(cluster, 1).committed).toBe(false);
    cluster.run(100, [1]);
    expect(votersAt(cluster, 1).committed).toBe(true);
    cluster.drop();
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 4, 5])));
    cluster.deliver(between(1, 4));
    expect(votersAt(cluster, 1)).toMatchObject({ voters: [1, 4, 5], outgoing: [], committed: true });
  });

  it('is aborted if the new voters lose their majority before it commits (C11)', () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.crash(2);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2], [1, 2, 3])));
    cluster.propose(1, 'written');
    cluster.run(1_000);
    expect(votersAt(cluster, 3)).toMatchObject({ voters: [1, 2, 3], outgoing: [], committed: true });
    expect(cluster.member(3).applied).toEqual(['written']);
  });

  it('is not aborted by a later leader, because its second entry may exist (C11)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 4, 5], [1, 2, 3])));
    cluster.deliver(from(1));
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(ofType('vote', 'voteReply'));
    expect(cluster.raft(2).status().role).toBe('leader');
    for (const id of [1, 4, 5]) cluster.crash(id);
    cluster.run(2_000);
    expect(votersAt(cluster, 2)).toMatchObject({ outgoing: [1, 2, 3], committed: false });
  });

  it('elects only a leader that both sets support (C1)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 4, 5], [1, 2, 3])));
    cluster.deliver();
    cluster.disconnect(1);
    cluster.crash(1);
    cluster.disconnect(5);
    cluster.run(3_000, [2, 3, 4]);
    expect([2, 3, 4].map((id) => cluster.raft(id).status().role)).not.toContain('leader');
    cluster.connect(5);
    cluster.run(3_000, [2, 3, 4, 5]);
    expect([2, 3, 4, 5].filter((id) => cluster.raft(id).status().role === 'leader')).toHaveLength(1);
  });

  it('reverts to the previous voters if its entry is truncated (C1; TC4)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    cluster.drop();
    expect(votersAt(cluster, 1)).toMatchObject({ voters: [1, 2, 4], outgoing: [1, 2, 3] });
    cluster.disconnect(1);
    cluster.elect(2);
    cluster.connect(1);
    cluster.run(1_000);
    expect(votersAt(cluster, 1)).toMatchObject({ voters: [1, 2, 3], outgoing: [], committed: true });
  });

  it('survives a restart, committed or not (C1; TC7)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    cluster.deliver(to(3));
    cluster.drop();
    for (const id of cluster.ids) {
      cluster.crash(id);
      cluster.restart(id);
    }
    expect(votersAt(cluster, 3)).toMatchObject({ voters: [1, 2, 4], outgoing: [1, 2, 3] });
    for (const id of cluster.ids) cluster.connect(id);
    cluster.run(5_000);
    const leaders = cluster.ids.filter((id) => cluster.raft(id).status().role === 'leader');
    expect(leaders).toHaveLength(1);
    expect(votersAt(cluster, leaders[0] ?? 0).committed).toBe(true);
  });

  it('completes even if only the leaving voter has its second entry (C5; TC7)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1, draws: [0.1, 0.8, 0.4, 0.95, 0.25] });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    cluster.deliver();
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4])));
    cluster.deliver(to(3));
    cluster.crash(1);
    cluster.disconnect(1);
    cluster.run(5_000);
    expect([2, 4].filter((id) => cluster.leased(id))).toHaveLength(1);
    expect(votersAt(cluster, 3)).toMatchObject({ voters: [1, 2, 4], outgoing: [], committed: true });
  });

  it('terminates even if only the joining voter has its abort entry (C5, C11)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1, draws: [0.1, 0.8, 0.4, 0.95, 0.25] });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    cluster.deliver(from(1));
    cluster.pass(500, [1]);
    cluster.deliver(between(1, 4));
    expect(cluster.raft(4).status().lastIndex).toBe(3);
    cluster.crash(1);
    cluster.disconnect(1);
    cluster.run(5_000);
    expect([2, 3].filter((id) => cluster.leased(id))).toHaveLength(1);
  });

  it('is refused before the leader has committed, and during another change (C2; TC8)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 2 });
    cluster.do(1, (raft) => raft.campaign(cluster.now));
    cluster.deliver(ofType('vote', 'voteReply'));
    const early = cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    expect(early).toBe('busy');
    cluster.deliver();
    const first = cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 4], [1, 2, 3])));
    expect(first).toBe(2);
    const second = cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 5], [1, 2, 3])));
    expect(second).toBe('busy');
    expect(cluster.do(2, (raft) => raft.change(cluster.now, configurationOf([1, 2])))).toBe('notLeader');
  });

  it('changes no voters without a joint configuration (C1)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1 });
    cluster.elect(1);
    expect(() => cluster.raft(1).change(cluster.now, configurationOf([1, 2, 4]))).toThrow('C1');
    expect(() => cluster.raft(1).change(cluster.now, configurationOf([1, 2, 4], [1, 2]))).toThrow('C1');
  });

  it('replaces a voter whose previous process is gone (C4)', () => {
    const cluster = new Cluster({ peers: 3, replicas: 1 });
    cluster.elect(1);
    cluster.disconnect(3);
    cluster.crash(3);
    change(cluster, 1, [1, 2, 4], [1, 2, 3]);
    cluster.disconnect(2);
    cluster.crash(2);
    cluster.propose(1, 'with the new voter');
    cluster.run(100, [1, 4]);
    expect(cluster.member(4).applied).toEqual(['with the new voter']);
  });

  it('makes a departing leader step down without ever counting itself (C6; TL15, TC6)', () => {
    const cluster = new Cluster({ peers: 2 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([2], [1, 2])));
    cluster.deliver();
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([2])));
    expect(votersAt(cluster, 1).committed).toBe(false);
    cluster.run(2_000);
    expect(cluster.raft(1).status().role).toBe('follower');
    expect(cluster.raft(2).status().role).toBe('leader');
  });

  it('does not disrupt the leader when a removed voter keeps campaigning (C5; TC5)', () => {
    const cluster = new Cluster({ peers: 4 });
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 3], [1, 2, 3, 4])));
    cluster.deliver();
    cluster.drop();
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2, 3])));
    cluster.deliver((message) => message.to !== 4 && message.from !== 4);
    cluster.drop();
    const { term } = cluster.raft(1).status();
    for (let at = 0; at < 600; at++) {
      cluster.pass(5);
      cluster.drop((message) => message.to === 4 && ['append', 'heartbeat'].includes(message.type));
      cluster.deliver();
    }
    expect(cluster.drop(from(4))).toEqual([]);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term });
  });
});
