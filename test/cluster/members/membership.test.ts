import { describe, expect, it } from 'vitest';
import type { HoldfastError } from '../../../src/base/errors.ts';
import { bootstrapOf, recoveredBootstrap } from '../../../src/cluster/members/bootstrap.ts';
import { Membership, type MembershipRun } from '../../../src/cluster/members/membership.ts';
import { continuedBootstrap } from '../../../src/cluster/partial/bootstrap.ts';
import { PartialModeMembership } from '../../../src/cluster/partial/partial-membership.ts';
import { type ConnectedPeer, connectedPeerOf } from '../../../src/cluster/transport.ts';
import type { BootstrapRecord } from '../../../src/disk/identity.ts';
import type { Hello, PeerKind } from '../../../src/net/handshake.ts';
import { memberIdOf } from '../../../src/raft/configuration.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import type { MemberId } from '../../../src/raft/types.ts';

const PEERS = ['a', 'b', 'c'].map((name, i) => ({ name, address: `127.0.0.1:${7600 + i}` }));
const hex = (digit: string): string => digit.repeat(32);
const MEMBERS = PEERS.map((one, i) => ({ ...one, id: memberIdOf(hex(String(i + 1))) }));
const IDS = MEMBERS.map(({ id }) => id);

interface Peer {
  membership: Membership;
  connected: Map<MemberId, ConnectedPeer>;
  up(hello: Hello): void;
  down(id: MemberId): void;
  stored: BootstrapRecord[];
  bootstrapped: BootstrapRecord[];
  sent: [MemberId, BootstrapRecord][];
  /** The codes with which the process was ended. */
  failures: string[];
}

interface PeerOptions {
  readonly bootstrap?: BootstrapRecord | undefined;
  readonly peerKind?: PeerKind;
  readonly lostData?: boolean;
  readonly servedMs?: number;
  readonly isServing?: () => boolean;
  /** Whether its list has had each other process for longer than the lag. */
  readonly listsOthers?: boolean;
  readonly generations?: () => number[] | undefined;
  readonly now?: () => number;
}

const peer = (name: string, incarnation: string, options: PeerOptions = {}): Peer => {
  const { bootstrap, peerKind = 'member', lostData = false, servedMs = 0, isServing = () => true } = options;
  const self = PEERS.find((other) => other.name === name) ?? { name, address: '' };
  const stored: BootstrapRecord[] = [];
  const bootstrapped: BootstrapRecord[] = [];
  const sent: Peer['sent'] = [];
  const failures: string[] = [];
  const limits = { listMaxListpackSize: -2 };
  const connected: Peer['connected'] = new Map();
  const up = (hello: Hello) => {
    const row = connectedPeerOf(hello, 0);
    connected.set(row.id, row);
    membership.up(row);
  };
  const down = (id: MemberId) => {
    const row = connected.get(id);
    connected.delete(id);
    if (row !== undefined) membership.down(row);
  };
  const versions = { oldest: 2, newest: 4 };
  const run: MembershipRun = {
    traits: {
      name,
      peerKind,
      lostData,
      incarnation,
      runId: hex('9'),
      shards: 1,
      peersDigest: 'p',
      limits,
      versions,
    },
    identity: { members: [], rebootstrap: (record) => stored.push(record) },
    servedTime: { served: { forMs: servedMs, sinceMs: 1e9 - servedMs } },
    network: {
      connected,
      sockets: { active: undefined, disconnect: down },
      known: {
        get members() {
          return (bootstrap ?? stored[0])?.members;
        },
      },
      service: { isServing },
      listed: {
        self: { ...self, id: memberIdOf(incarnation) },
        list: { ownAddress: self.address },
        relationTo: () => 'own',
        isLongListed: () => options.listsOthers ?? false,
        invite: (to, record) => {
          expect([...stored, bootstrap]).toContain(record);
          sent.push([to, record]);
        },
      },
    },
    failSoon: (error) => failures.push((error as HoldfastError).code),
    reportRefusal() {},
    newBootstrap: (members, version) => bootstrapOf(members, { shards: 1, timers: TIMERS, limits, version }),
    storeBootstrap: (record) => stored.push(record),
    openShards: (record) => {
      expect(stored).toContain(record);
      bootstrapped.push(record);
    },
  };
  const { generations = () => [0, 0], now = () => 0 } = options;
  const membership: Membership =
    bootstrap?.copies === undefined
      ? new Membership(run, bootstrap)
      : new PartialModeMembership(run, bootstrap, {
          storeContinued: (record) => stored.push(record),
          generations,
          now,
        });
  membership.allowBootstrap();
  return { membership, connected, up, down, stored, bootstrapped, sent, failures };
};

const hello = (of: Peer, change: Partial<Hello> = {}): Hello => ({ ...of.membership.hello(), ...change });

const bootstrappedRecord = (): BootstrapRecord => {
  const [a, b, c] = [peer('a', hex('1')), peer('b', hex('2')), peer('c', hex('3'))];
  a.up(hello(b));
  a.up(hello(c));
  a.membership.bootstrapCluster(IDS);
  return a.bootstrapped[0] ?? expect.fail('not bootstrapped');
};

describe('bootstrapping a cluster', () => {
  it('makes each initial member a voter, and sends it the bootstrap record', () => {
    const [a, b, c] = [peer('a', hex('1')), peer('b', hex('2')), peer('c', hex('3'))];
    for (const other of [b, c]) a.up(hello(other));
    a.membership.bootstrapCluster(IDS);
    expect(a.sent.map(([to]) => to)).toEqual(IDS.slice(1));
    expect(a.bootstrapped.map(({ members }) => members)).toEqual([MEMBERS]);
    expect(a.membership.mayBootstrap).toBe(false);
  });

  it('does not happen while a voter from an existing cluster is connected (TC2)', () => {
    const bootstrap = bootstrappedRecord();
    const [a, b] = [peer('a', hex('f')), peer('b', hex('2'), { bootstrap })];
    expect(a.membership.mayBootstrap).toBe(true);
    a.up(hello(b));
    expect(a.membership.mayBootstrap).toBe(false);
    b.up(hello(a));
    expect(b.sent).toEqual([[memberIdOf(hex('f')), bootstrap]]);
  });

  it('needs members that have not lost their data', () => {
    expect(peer('a', hex('1'), { lostData: true }).membership.mayBootstrap).toBe(false);
  });

  it('is not prevented by a replica of an earlier cluster (C15)', () => {
    const a = peer('a', hex('1'));
    a.up(hello(peer('x', hex('4'), { peerKind: 'replica', bootstrap: bootstrappedRecord() })));
    expect(a.membership.mayBootstrap).toBe(true);
    for (const other of [peer('b', hex('2')), peer('c', hex('3'))]) a.up(hello(other));
    a.membership.bootstrapCluster(IDS);
    expect(a.connected.get(memberIdOf(hex('4')))).toBeUndefined();
  });

  it('refuses a second empty process with the same name', () => {
    const b = peer('b', hex('2'));
    b.up(hello(peer('a', hex('1'))));
    expect(b.membership.checkPeer(hello(peer('a', hex('f'))))?.message).toContain('is running twice');
  });

  it('requires identical peer lists', () => {
    const [a, b] = [peer('a', hex('1')), peer('b', hex('2'))];
    expect(a.membership.checkPeer(hello(b, { peersDigest: 'x' }))?.message).toContain('list of peers');
    const bootstrap = bootstrappedRecord();
    const old = peer('a', hex('1'), { bootstrap });
    expect(old.membership.checkPeer(hello(b, { peersDigest: 'x' }))).toBeUndefined();
  });
});

describe('joining a cluster', () => {
  it('is open to every process without a cluster (C4, C9)', () => {
    const bootstrap = bootstrappedRecord();
    const b = peer('b', hex('2'), { bootstrap });
    for (const joining of [peer('c', hex('f')), peer('x', hex('e'), { peerKind: 'replica' })]) {
      expect(b.membership.checkPeer(hello(joining))).toBeUndefined();
      b.up(hello(joining));
      joining.up(hello(b));
      joining.membership.received(memberIdOf(hex('2')), bootstrap);
      joining.membership.join();
      expect(joining.bootstrapped).toEqual([bootstrap]);
    }
  });

  it.each([true, false])('waits until the cluster is available (C15), with lostData: %s', (lostData) => {
    const bootstrap = bootstrappedRecord();
    let serving = false;
    const b = peer('b', hex('2'), { bootstrap, isServing: () => serving });
    b.up(hello(peer('a', hex('f'), { lostData })));
    b.membership.admit();
    expect(b.sent).toEqual([]);
    serving = true;
    b.membership.admit();
    b.membership.admit();
    expect(b.sent).toEqual([[memberIdOf(hex('f')), bootstrap]]);
  });

  it('is refused to a member of another cluster', () => {
    const bootstrap = bootstrappedRecord();
    const other = peer('c', hex('3'), { bootstrap: { ...bootstrap, clusterId: hex('d') } });
    const [b, id] = [peer('b', hex('2')), memberIdOf(hex('2'))];
    other.up(hello(b));
    expect(other.membership.sharesCluster(id)).toBe(false);
    other.membership.received(id, bootstrap);
    other.membership.join();
    expect(other.connected.get(id)).toBeUndefined();
    expect(other.stored).toEqual([]);
  });

  it('is refused to a new initial member while a voter from an existing cluster is connected', () => {
    const bootstrap = bootstrappedRecord();
    const b = peer('b', hex('e'));
    b.up(hello(peer('a', hex('1'), { bootstrap })));
    b.up(hello(peer('c', hex('f'))));
    b.membership.received(memberIdOf(hex('f')), { ...bootstrap, clusterId: hex('d') });
    b.membership.join();
    expect(b.stored).toEqual([]);
  });
});

describe('when two processes have copies of one directory (I6)', () => {
  const bootstrap = bootstrappedRecord();
  const copy = (served: number, isServing: boolean, record = bootstrap) => {
    const process = peer('a', hex('1'), { bootstrap: record, isServing: () => isServing });
    return hello(process, { runId: hex('8'), served: { forMs: served, sinceMs: 1e9 - served } });
  };
  const original = (isServing: boolean, record = bootstrap) =>
    peer('a', hex('1'), { bootstrap: record, isServing: () => isServing, servedMs: 60_000 });

  it.each([
    [true, 30_000, true, []],
    [true, 90_000, true, ['FOREIGN']],
    [true, 90_000, false, []],
    [false, 30_000, true, ['FOREIGN']],
  ])(
    'one with a majority (%s) meets one that has served %d ms (majority: %s)',
    (own, ms, other, failures) => {
      const process = original(own);
      expect(process.membership.checkPeer(copy(ms, other))).toMatchObject({
        code: 'FOREIGN',
        isMutual: true,
      });
      expect(process.failures).toEqual(failures);
    },
  );

  it('the recovered one continues, although the other one has served longer', () => {
    const recovered = original(true, recoveredBootstrap(bootstrap, MEMBERS.slice(0, 1)));
    recovered.membership.checkPeer(copy(90_000, true));
    expect(recovered.failures).toEqual([]);
  });

  it('a hello that predates the history id is accepted only from the run that chose the id', () => {
    const { historyId: _, ...single } = { ...bootstrap, members: MEMBERS.slice(0, 1) };
    const [a, b] = [original(true, single), peer('b', hex('2'))];
    const early = hello(a);
    b.up(early);
    a.up(hello(b));
    for (const [, record] of a.sent) b.membership.received(memberIdOf(hex('1')), record);
    expect(b.membership.join()).toBeDefined();
    expect(b.membership.checkPeer(early)).toBeUndefined();
    expect(b.membership.checkPeer(copy(0, true, single))?.message).toContain('has other data');
  });

  it('a third process refuses the second one, and one with another name (TR18)', () => {
    const b = peer('b', hex('2'), { bootstrap });
    expect(b.membership.checkPeer({ ...copy(0, true), name: 'd' })?.message).toContain('is a copy');
    b.up(hello(original(true)));
    expect(b.membership.checkPeer(copy(0, true))?.message).toContain('is still connected');
    b.down(memberIdOf(hex('1')));
    expect(b.membership.checkPeer(copy(0, true))).toBeUndefined();
  });
});

describe('when two clusters meet (C16)', () => {
  const older = { ...bootstrappedRecord(), bootstrappedAtMs: 1 };
  const partialMode = { ...older, copies: 2 };
  const younger = { ...older, clusterId: hex('d'), bootstrappedAtMs: 2 };
  const continued = (previous: BootstrapRecord, id = 1, surveyed = [0, 0]) =>
    continuedBootstrap(previous, { id, generation: (previous.recovery?.generation ?? 0) + 30, surveyed });
  /** Returns the failures of a and of b after they have met. */
  const meet = (ofA: PeerOptions, ofB: PeerOptions) => {
    const [a, b] = [peer('a', hex('1'), ofA), peer('b', hex('2'), ofB)];
    expect([a.membership.checkPeer(hello(b)), b.membership.checkPeer(hello(a))]).not.toContain(undefined);
    return [a.failures, b.failures];
  };

  it('the younger one stops', () => {
    expect(meet({ bootstrap: younger }, { bootstrap: older })).toEqual([['FOREIGN'], []]);
  });

  it('neither stops if the older one has no majority, or lists the name at another address', () => {
    expect(meet({ bootstrap: younger }, { bootstrap: older, isServing: () => false })).toEqual([[], []]);
    const members = older.members.map((member) =>
      member.name === 'a' ? { ...member, address: 'x:1' } : member,
    );
    expect(meet({ bootstrap: younger }, { bootstrap: { ...older, members } })).toEqual([[], []]);
  });

  it('a single store stops, however old, if it only names the members of a working cluster', () => {
    const members = older.members.map((member) => (member.name === 'a' ? member : { ...member, id: 0 }));
    expect(meet({ bootstrap: { ...older, members } }, { bootstrap: younger })).toEqual([['FOREIGN'], []]);
  });

  it('neither stops if a lone member has the name and former address of a member of the other', () => {
    const members = older.members.map((member) =>
      member.name === 'a' ? member : { ...member, address: `${member.name}:1` },
    );
    for (const isServing of [() => true, () => false])
      expect(meet({ bootstrap: { ...younger, members }, isServing }, { bootstrap: older })).toEqual([[], []]);
  });

  it.each([
    [true, true, ['FOREIGN']],
    [true, false, []],
    [false, true, []],
  ])(
    'with discovery, the younger one stops if each lists the other: %s, %s',
    (ofYounger, ofOlder, failures) => {
      const members = older.members.map((member) => ({ ...member, name: `other-${member.name}` }));
      const a = peer('a', hex('1'), { bootstrap: { ...younger, members }, listsOthers: ofYounger });
      const b = peer('b', hex('2'), { bootstrap: older, listsOthers: ofOlder });
      const refusals = [1, 2].flatMap(() => [
        a.membership.checkPeer(hello(b)),
        b.membership.checkPeer(hello(a)),
      ]);
      expect([a.failures, b.failures]).toEqual([failures, []]);
      const areReported = refusals.slice(2).map((refusal) => refusal?.message.includes('newer cluster'));
      expect(areReported).toEqual([ofYounger, ofOlder]);
    },
  );

  it('one of two recovered clusters stops', () => {
    const [first, second] = [1, 2].map(() => recoveredBootstrap(older, older.members));
    expect(meet({ bootstrap: first }, { bootstrap: second }).flat()).toEqual(['LOST_STATE']);
  });

  it('the one superseded by a recovery stops', () => {
    const recovered = recoveredBootstrap(older, older.members);
    expect(meet({ bootstrap: recovered }, { bootstrap: older })).toEqual([[], ['LOST_STATE']]);
  });

  it('the one whose shard 0 was recovered joins with its data (H13)', () => {
    const bootstrap = continued(partialMode);
    const [a, b] = [peer('a', hex('1'), { bootstrap }), peer('b', hex('2'), { bootstrap: partialMode })];
    const refusals = [a.membership.checkPeer(hello(b)), b.membership.checkPeer(hello(a))];
    expect(refusals).toMatchObject([{ code: 'IO' }, { code: 'IO' }]);
    expect([a.stored, b.stored, a.failures, b.failures]).toEqual([[], [bootstrap], [], []]);
    expect(a.membership.checkPeer(hello(b))).toBeUndefined();
  });

  it('one of two recoveries of shard 0 with different survivors stops (H13)', () => {
    const [first, second] = [1, 2].map((id) => continued(partialMode, id));
    expect(meet({ bootstrap: first }, { bootstrap: second }).flat()).toEqual(['LOST_STATE']);
  });

  it('a process with a generation that the survivors have not seen stops instead of joining (H13)', () => {
    const ahead = { bootstrap: partialMode, generations: () => [0, 1] };
    expect(meet({ bootstrap: continued(partialMode) }, ahead)).toEqual([[], ['LOST_STATE']]);
    expect(meet({ bootstrap: continued(partialMode, 1, [0, 1]) }, ahead)).toEqual([[], []]);
  });

  it('a process neither joins nor stops before it has read its logs (H13)', () => {
    const a = peer('a', hex('1'), { bootstrap: continued(partialMode) });
    const b = peer('b', hex('2'), { bootstrap: partialMode, generations: () => undefined });
    expect(b.membership.checkPeer(hello(a))).toMatchObject({ code: 'IO' });
    expect([b.stored, b.failures]).toEqual([[], []]);
  });

  it('the one superseded by two recoveries stops, regardless of the ids', () => {
    const twice = recoveredBootstrap(recoveredBootstrap(older, older.members), older.members);
    for (const clusterId of [`${'0'.repeat(31)}1`, hex('f')])
      expect(meet({ bootstrap: { ...twice, clusterId } }, { bootstrap: older })).toEqual([
        [],
        ['LOST_STATE'],
      ]);
  });

  it('the one with fewer recoveries since their common ancestor stops', () => {
    const bootstrap = { ...continued(continued(partialMode)), clusterId: hex('f') };
    expect(meet({ bootstrap }, { bootstrap: continued(partialMode, 2) })).toEqual([[], ['LOST_STATE']]);
  });

  it('an earlier ancestor joins only if all recoveries since then have kept the logs (H13)', () => {
    const bootstrap = continued(continued(partialMode));
    const b = peer('b', hex('2'), { bootstrap: partialMode });
    b.membership.checkPeer(hello(peer('a', hex('1'), { bootstrap })));
    expect([b.stored, b.failures]).toEqual([[bootstrap], []]);
    const mixed = continued(recoveredBootstrap(partialMode, older.members));
    expect(meet({ bootstrap: mixed }, { bootstrap: partialMode })).toEqual([[], ['LOST_STATE']]);
  });

  it('a process plans no recovery just after it has lost a connection or joined one (H13)', () => {
    let nowMs = 0;
    const process = peer('b', hex('2'), { bootstrap: partialMode, now: () => nowMs });
    const membership = process.membership as PartialModeMembership;
    process.up(hello(peer('a', hex('1'), { bootstrap: partialMode })));
    const changes = [
      () => process.down(memberIdOf(hex('1'))),
      () => membership.continueAs(continued(partialMode)),
    ];
    for (const change of changes) {
      expect(membership.isSettled).toBe(true);
      change();
      expect(membership.isSettled).toBe(false);
      nowMs += 3_000;
    }
  });

  it('a later recovery of all shards admits no data (H13)', () => {
    const bootstrap = continued(partialMode);
    const recovered = recoveredBootstrap(bootstrap, older.members);
    expect(meet({ bootstrap: recovered }, { bootstrap })).toEqual([[], ['LOST_STATE']]);
  });
});

describe('a process is refused with', () => {
  const bootstrap = bootstrappedRecord();
  const a = peer('a', hex('1'), { bootstrap });
  const b = peer('b', hex('2'), { bootstrap });
  // With the same members, one of the two clusters would have to yield (rule C16).
  const stranger = { clusterId: hex('d'), cluster: { ...(hello(b).cluster ?? expect.fail()), members: [] } };

  it.each([
    ['another number of shards', { shards: 3 }],
    ['other limits', { limits: { listMaxListpackSize: -1 } }],
    ['a directory, if the other voters have none', { isDurable: true }],
    ['another cluster', stranger],
    ['another cluster with a later version', { ...stranger, clusterVersion: 9 }],
  ])('%s', (_, change) => {
    expect(a.membership.checkPeer(hello(b, change))?.code).toBe('FOREIGN');
  });

  it('no common cluster version (V6)', () => {
    const codeOf = (version: number) =>
      a.membership.checkPeer(hello(b, { versions: { oldest: version, newest: version } }))?.code;
    expect([1, 2, 4, 5].map(codeOf)).toEqual(['VERSION', undefined, undefined, 'VERSION']);
  });

  it('the name of a member, if it is a replica', () => {
    const replica = peer('b', hex('e'), { peerKind: 'replica' });
    expect(a.membership.checkPeer(hello(replica))?.message).toContain('name of a member');
  });

  it('a different limit, and the message shows both values', () => {
    const refusal = a.membership.checkPeer(hello(b, { limits: { listMaxListpackSize: -1 } }));
    expect(refusal?.message).toContain('has limits.listMaxListpackSize: -1, not -2');
  });
});
