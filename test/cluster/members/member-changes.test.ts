import { describe, expect, it, vi } from 'vitest';
import type { Clock } from '../../../src/cluster/clock.ts';
import { LeaderReports } from '../../../src/cluster/leader-reports.ts';
import { MemberChanges, type MemberChangesDeps } from '../../../src/cluster/members/member-changes.ts';
import { PartialModeMembers } from '../../../src/cluster/partial/worker/partial-members.ts';
import type { Network } from '../../../src/cluster/transport.ts';
import { revisionOf, votersOf } from '../../../src/raft/configuration.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { Cluster } from '../../raft/cluster.ts';
import { rowOf } from '../connected.ts';

/** Elects peer 1, which is connected to the processes in `up`. `run` passes two seconds. */
function lead(cluster: Cluster, up: readonly MemberId[], shard = 0, isPartialMode = false) {
  for (const id of cluster.ids) if (id !== 1 && !up.includes(id)) cluster.crash(id);
  cluster.elect(1);
  const memberOf = (id: MemberId) => ({ id, name: `p${id}`, address: '' });
  const peerOf = (id: MemberId) => rowOf(id, undefined, { ...memberOf(id), runId: 'run' });
  const connected = new Map(up.map((id) => [id, peerOf(id)]));
  const members = undefined as Network['members'];
  const network = { connected, members, isUp: (id: MemberId) => connected.has(id) };
  const deps: MemberChangesDeps = {
    shard,
    self: peerOf(1),
    peers: [],
    replaceAfterMs: 1_000,
    network: network as Partial<Network> as Network,
    clock: { now: () => cluster.now } as Clock,
    driver: {
      leads: true,
      isReady: false,
      raft: cluster.raft(1),
      change: (next) => cluster.do(1, (raft) => raft.change(cluster.now, next)),
      recover: (next) => cluster.do(1, (raft) => raft.recover(cluster.now, next)),
      transfer: (to = 0) => cluster.do(1, (raft) => raft.transfer(cluster.now, to)),
    },
  };
  const changes = isPartialMode
    ? new PartialModeMembers({
        ...deps,
        reports: new LeaderReports(deps.clock),
        machine: { memory: () => null },
      })
    : new MemberChanges(deps);
  const run = () => {
    for (let i = 0; i < 40; i++) {
      changes.tick();
      cluster.run(50);
    }
    return votersOf(cluster.raft(1).members.configuration);
  };
  return { changes, run, connected, network };
}

it('a spare replaces one of two members that are down (C8)', () => {
  const { run } = lead(new Cluster({ peers: 5, replicas: 1 }), [4, 5, 6]);
  expect(run()).toEqual([1, 6, 3, 4, 5]);
});

it('a spare with a bad disk gets no vote, even if it has every entry of an idle shard (C20)', () => {
  const { run, connected } = lead(new Cluster({ replicas: 1 }), [2, 4]);
  const spare = connected.get(4) ?? expect.fail('not connected');
  spare.report = rowOf(4, { diskWait: 'space' }).report;
  expect(run()).toEqual([1, 2, 3]);
  spare.report = rowOf(4, { diskWait: 'slow' }).report;
  expect(run()).toEqual([1, 2, 4]);
});

it('adding a voter completes only once its new process can vote', () => {
  const { changes, run, connected } = lead(new Cluster({ replicas: 1 }), [2, 4]);
  connected.set(4, { ...(connected.get(4) ?? expect.fail('not connected')), name: 'p3' });
  expect(changes.request({ action: 'add', name: 'p3' })).toEqual({
    done: false,
    hasBegun: true,
    reason: 'p3 is copying the data',
  });
  run();
  expect(changes.request({ action: 'add', name: 'p3' }).done).toBe(true);
});

describe('a departure (C12)', () => {
  it('is batched into one entry with the others that waited for the same change', () => {
    const cluster = new Cluster({ replicas: 3 });
    const { changes, run } = lead(cluster, [2, 3, 4, 5, 6]);
    const revision = () => revisionOf(cluster.raft(1).members.configuration);
    const leave = (id: MemberId) =>
      changes.request({ action: 'leave', id, runId: 'run', isDurable: false, connected: [] }).done;
    const before = revision();
    expect([4, 5, 6].map(leave)).toEqual([false, false, false]);
    run();
    expect([4, 5, 6].map(leave)).toEqual([true, true, true]);
    expect(revision()).toBe(before + 2);
  });

  it('is logged later if the leader has to refuse a change at first', () => {
    const cluster = new Cluster({ replicas: 1 });
    const { changes, run } = lead(cluster, [2, 3, 4]);
    vi.spyOn(cluster.raft(1), 'change').mockReturnValueOnce('busy');
    changes.request({ action: 'leave', id: 4, runId: 'run', isDurable: false, connected: [] });
    run();
    expect(cluster.raft(1).members.configuration.departures).toMatchObject([{ id: 4 }]);
  });

  it('of two voters with directories waits for a successor that is still catching up', () => {
    const cluster = new Cluster();
    const { changes, run, connected } = lead(cluster, [2, 3]);
    connected.set(4, { ...(connected.get(2) ?? expect.fail('not connected')), id: 4 });
    const leave = (id: MemberId) =>
      changes.request({ action: 'leave', id, runId: 'run', isDurable: true, connected: [] });
    for (const id of [2, 3]) {
      leave(id);
      run();
    }
    const waits = { done: false, reason: 'the new process of p2 is copying the data' };
    expect([leave(2), leave(3)]).toEqual([waits, waits]);
  });

  it.each(['follower', 'leader'])('does not count on a voter with a bad disk (C20): %s', (role) => {
    const { changes, run, connected, network } = lead(new Cluster({ peers: 5 }), [2, 3, 4]);
    connected.set(6, rowOf(6, undefined, { name: 'p5', address: '' }));
    const leave = () =>
      changes.request({ action: 'leave', id: 2, runId: 'run', isDurable: true, connected: [] });
    leave();
    run();
    expect(leave().done).toBe(true);
    if (role === 'leader') Object.assign(network, { roster: { diskWait: 'hung' } });
    else Object.assign(connected.get(3) ?? {}, rowOf(3, { diskWait: 'hung' }));
    expect(leave()).toEqual({ done: false, reason: 'the new process of p5 is copying the data' });
  });

  it('of a dispensable voter waits for its own successor, even one that the leader has not seen yet', () => {
    const { changes, run, connected } = lead(new Cluster(), [2, 3]);
    const leave = () =>
      changes.request({ action: 'leave', id: 2, runId: 'run', isDurable: true, connected: [1, 3, 4] });
    leave();
    run();
    expect(leave()).toMatchObject({ reason: 'the leader is not connected to all processes yet' });
    connected.set(4, { ...(connected.get(2) ?? expect.fail('not connected')), id: 4 });
    expect(leave()).toMatchObject({ reason: 'the new process of p2 is copying the data' });
  });

  it('of an essential voter waits until the leader knows every possible successor', () => {
    const { changes, run } = lead(new Cluster({ peers: 2 }), [2]);
    const leave = (connected: MemberId[]) =>
      changes.request({ action: 'leave', id: 2, runId: 'run', isDurable: true, connected });
    leave([1, 4]);
    run();
    expect(leave([1, 4])).toEqual({
      done: false,
      reason: 'the leader is not connected to all processes yet',
    });
    expect(leave([1]).done).toBe(true);
  });

  it.each([
    [['p2'], false],
    [['p2', 'p3'], false],
    [['p1', 'p2', 'p3'], true],
    [['p3'], true],
  ])(
    'under partial replication waits for other successors unless every row can spare it: %j',
    (row, isSpared) => {
      const cluster = new Cluster({ peers: 5 });
      const { changes, run, connected } = lead(cluster, [2, 3, 4], 0, true);
      connected.set(6, { ...(connected.get(2) ?? expect.fail('not connected')), id: 6, name: 'p5' });
      const { configuration } = cluster.raft(1).members;
      cluster.do(1, (raft) => raft.change(cluster.now, { ...configuration, placement: [[], row] }));
      const leave = () =>
        changes.request({ action: 'leave', id: 2, runId: 'run', isDurable: true, connected: [] });
      run();
      leave();
      run();
      expect(leave().done).toBe(isSpared);
    },
  );

  it('applies to a shard that the successor is still copying, unlike an older decision', () => {
    const cluster = new Cluster({ peers: 2 });
    const { run, network } = lead(cluster, [2], 1);
    const before = cluster.raft(1).members.configuration;
    const members = before.members.map((member) => (member.id === 2 ? { ...member, id: 4 } : member));
    network.members = {
      members,
      outgoing: [],
      revision: 2,
      departures: [{ id: 2, runId: 'run', isDurable: false }],
    };
    expect(run()).toEqual([1]);
    network.members = { ...before, revision: 1 };
    expect(run()).toEqual([1]);
  });
});

describe('a removal', () => {
  it('of the leader transfers the shard to a member that has the log (C6)', () => {
    const cluster = new Cluster({ peers: 4 });
    cluster.crash(2);
    lead(cluster, [2, 3, 4]).changes.request({ action: 'remove', name: 'p1' });
    cluster.run(100);
    expect(cluster.raft(1).status().leader).toBe(3);
  });

  it('returns the revision that all shards must reach', () => {
    const { changes, run } = lead(new Cluster(), [2, 3]);
    changes.request({ action: 'remove', name: 'p3' });
    run();
    expect(changes.request({ action: 'remove', name: 'p3' })).toEqual({ done: true, revision: 1 });
  });
});
