import { describe, expect, it } from 'vitest';
import { foundingOf, recoveredFounding } from '../../src/cluster/members/founding.js';
import { Membership } from '../../src/cluster/members/membership.js';
import type { FoundingRecord } from '../../src/log/identity.js';
import type { Hello, PeerRole } from '../../src/net/handshake.js';
import { memberIdOf } from '../../src/raft/configuration.js';
import { TIMERS } from '../../src/raft/limits.js';
import type { MemberId } from '../../src/raft/types.js';

const PEERS = ['a', 'b', 'c'].map((name, i) => ({ name, address: `127.0.0.1:${7600 + i}` }));
const hex = (digit: string): string => digit.repeat(32);

interface Peer {
  membership: Membership;
  stored: FoundingRecord[];
  founded: FoundingRecord[];
  sent: [MemberId, FoundingRecord][];
  /** The codes with which the process was ended. */
  failures: string[];
}

interface PeerOptions {
  readonly founding?: FoundingRecord | undefined;
  readonly role?: PeerRole;
  readonly lostData?: boolean;
  readonly isServing?: () => boolean;
}

const peer = (name: string, incarnation: string, options: PeerOptions = {}): Peer => {
  const { founding, role = 'member', lostData = false, isServing = () => true } = options;
  const self = PEERS.find((other) => other.name === name) ?? { name, address: '' };
  const stored: FoundingRecord[] = [];
  const founded: FoundingRecord[] = [];
  const sent: Peer['sent'] = [];
  const failures: string[] = [];
  const limits = { listMaxListpackSize: -2 };
  const membership: Membership = new Membership({
    self,
    role,
    lostData,
    isServing,
    peers: PEERS,
    incarnation,
    runId: hex('9'),
    shards: 1,
    peersDigest: 'p',
    limits,
    founding,
    members: () => (founding ?? stored[0])?.members ?? [],
    versions: { oldest: 2, newest: 4 },
    fail: (error) => failures.push(error.code),
    disconnect: (id) => membership.down(id),
    found: (members, version) => foundingOf(members, { shards: 1, timers: TIMERS, limits, version }),
    store: (record) => stored.push(record),
    send: (to, record) => {
      expect([...stored, founding]).toContain(record);
      sent.push([to, record]);
    },
    founded: (record) => {
      expect(stored).toContain(record);
      founded.push(record);
    },
  });
  membership.start();
  return { membership, stored, founded, sent, failures };
};

const hello = (of: Peer, change: Partial<Hello> = {}): Hello => ({ ...of.membership.hello(), ...change });

const foundedRecord = (): FoundingRecord => {
  const [a, b, c] = [peer('a', hex('1')), peer('b', hex('2')), peer('c', hex('3'))];
  a.membership.up(hello(b));
  a.membership.up(hello(c));
  return a.founded[0] ?? expect.fail('not founded');
};

describe('founding a cluster', () => {
  it('waits until all peers are connected', () => {
    const [a, b, c] = [peer('a', hex('1')), peer('b', hex('2')), peer('c', hex('3'))];
    a.membership.up(hello(b));
    expect(a.founded).toEqual([]);
    a.membership.up(hello(c));
    expect(a.founded).toHaveLength(1);
    expect(a.sent.map(([to]) => to)).toEqual([hex('2'), hex('3')].map(memberIdOf));
    const members = PEERS.map((one, i) => ({ ...one, id: memberIdOf(hex(String(i + 1))) }));
    expect(a.founded[0]?.members).toEqual(members);
  });

  it('is done by the peer with the first name only', () => {
    const [a, b, c] = [peer('a', hex('1')), peer('b', hex('2')), peer('c', hex('3'))];
    b.membership.up(hello(a));
    b.membership.up(hello(c));
    expect(b.founded).toEqual([]);
  });

  it('does not happen while one of the peers belongs to a cluster (TC2)', () => {
    const founding = foundedRecord();
    const [a, b, c] = [peer('a', hex('f')), peer('b', hex('2'), { founding }), peer('c', hex('e'))];
    a.membership.up(hello(c));
    a.membership.up(hello(b));
    expect(a.founded).toEqual([]);
    b.membership.up(hello(a));
    expect(b.sent).toEqual([[memberIdOf(hex('f')), founding]]);
  });

  it('needs members: a replica does not count', () => {
    const [a, b] = [peer('a', hex('1')), peer('b', hex('2'))];
    a.membership.up(hello(b));
    a.membership.up(hello(peer('c', hex('3'), { role: 'replica' })));
    expect(a.founded).toEqual([]);
  });

  it.each(['a', 'b', 'c'])('needs members with their data: %s has lost it', (lost) => {
    const [a, ...others] = PEERS.map(({ name }, i) =>
      peer(name, hex(String(i + 1)), { lostData: name === lost }),
    );
    for (const other of others) a?.membership.up(hello(other));
    expect(a?.founded).toEqual([]);
  });

  it('is not prevented by a replica of an earlier cluster (C15)', () => {
    const [a, b, c] = [peer('a', hex('d')), peer('b', hex('e')), peer('c', hex('f'))];
    const replica = peer('x', hex('4'), { role: 'replica', founding: foundedRecord() });
    for (const other of [replica, b, c]) a.membership.up(hello(other));
    expect(a.founded).toHaveLength(1);
    expect(a.membership.helloOf(memberIdOf(hex('4')))).toBeUndefined();
  });

  it('refuses a second empty process of a name', () => {
    const b = peer('b', hex('2'));
    b.membership.up(hello(peer('a', hex('1'))));
    expect(b.membership.checkPeer(hello(peer('a', hex('f'))))?.message).toContain('runs twice');
  });

  it('needs equal lists of peers', () => {
    const [a, b] = [peer('a', hex('1')), peer('b', hex('2'))];
    expect(a.membership.checkPeer(hello(b, { peersDigest: 'x' }))?.message).toContain('list of peers');
    const founding = foundedRecord();
    const old = peer('a', hex('1'), { founding });
    expect(old.membership.checkPeer(hello(b, { peersDigest: 'x' }))).toBeUndefined();
  });
});

describe('joining a cluster', () => {
  it('is open to every process without a cluster (C4, C9)', () => {
    const founding = foundedRecord();
    const b = peer('b', hex('2'), { founding });
    for (const joining of [peer('c', hex('f')), peer('x', hex('e'), { role: 'replica' })]) {
      expect(b.membership.checkPeer(hello(joining))).toBeUndefined();
      b.membership.up(hello(joining));
      joining.membership.received(memberIdOf(hex('2')), founding);
      expect(joining.founded).toEqual([founding]);
    }
  });

  it.each([true, false])('has to wait until the cluster works (C15), with lostData: %s', (lostData) => {
    const founding = foundedRecord();
    let serving = false;
    const b = peer('b', hex('2'), { founding, isServing: () => serving });
    b.membership.up(hello(peer('a', hex('f'), { lostData })));
    b.membership.admit();
    expect(b.sent).toEqual([]);
    serving = true;
    b.membership.admit();
    b.membership.admit();
    expect(b.sent).toEqual([[memberIdOf(hex('f')), founding]]);
  });

  it('is refused to a member of another cluster', () => {
    const founding = foundedRecord();
    const other = peer('c', hex('3'), { founding: { ...founding, clusterId: hex('d') } });
    const [b, id] = [peer('b', hex('2')), memberIdOf(hex('2'))];
    other.membership.up(hello(b));
    expect(other.membership.sharesCluster(id)).toBe(false);
    other.membership.received(id, founding);
    expect(other.membership.helloOf(id)).toBeUndefined();
    expect(other.stored).toEqual([]);
  });

  it('is refused to a new founder while a voter of an existing cluster is connected', () => {
    const founding = foundedRecord();
    const b = peer('b', hex('e'));
    b.membership.up(hello(peer('a', hex('1'), { founding })));
    b.membership.received(memberIdOf(hex('f')), { ...founding, clusterId: hex('d') });
    expect(b.stored).toEqual([]);
  });
});

describe('of two clusters that meet (C16)', () => {
  const older = { ...foundedRecord(), foundedAtMs: 1 };
  const younger = { ...older, clusterId: hex('d'), foundedAtMs: 2 };
  /** Returns the failures of a and of b after they have met. */
  const meet = (ofA: PeerOptions, ofB: PeerOptions) => {
    const [a, b] = [peer('a', hex('1'), ofA), peer('b', hex('2'), ofB)];
    expect([a.membership.checkPeer(hello(b)), b.membership.checkPeer(hello(a))]).not.toContain(undefined);
    return [a.failures, b.failures];
  };

  it('the younger one stops', () => {
    expect(meet({ founding: younger }, { founding: older })).toEqual([['FOREIGN'], []]);
  });

  it('none stops if the older one has no majority, or lists the name at another address', () => {
    expect(meet({ founding: younger }, { founding: older, isServing: () => false })).toEqual([[], []]);
    const members = older.members.map((member) =>
      member.name === 'a' ? { ...member, address: 'x:1' } : member,
    );
    expect(meet({ founding: younger }, { founding: { ...older, members } })).toEqual([[], []]);
  });

  it('a single store stops, however old, if it only names the members of a working cluster', () => {
    const members = older.members.map((member) => (member.name === 'a' ? member : { ...member, id: 0 }));
    expect(meet({ founding: { ...older, members } }, { founding: younger })).toEqual([['FOREIGN'], []]);
  });

  it('one of two recoveries stops', () => {
    const [first, second] = [1, 2].map(() => recoveredFounding(older, older.members));
    expect(meet({ founding: first }, { founding: second }).flat()).toEqual(['LOST_STATE']);
  });

  it('the one that a recovery has replaced stops', () => {
    const recovered = recoveredFounding(older, older.members);
    expect(meet({ founding: recovered }, { founding: older })).toEqual([[], ['LOST_STATE']]);
  });
});

describe('a process is refused with', () => {
  const founding = foundedRecord();
  const a = peer('a', hex('1'), { founding });
  const b = peer('b', hex('2'), { founding });

  it.each([
    ['another number of shards', { shards: 3 }],
    ['other limits', { limits: { listMaxListpackSize: -1 } }],
    ['another cluster', { clusterId: hex('d') }],
    ['another cluster with a later version', { clusterId: hex('d'), clusterVersion: 9 }],
  ])('%s', (_, change) => {
    expect(a.membership.checkPeer(hello(b, change))?.code).toBe('FOREIGN');
  });

  it('no common cluster version (V6)', () => {
    const codeOf = (version: number) =>
      a.membership.checkPeer(hello(b, { versions: { oldest: version, newest: version } }))?.code;
    expect([1, 2, 4, 5].map(codeOf)).toEqual(['VERSION', undefined, undefined, 'VERSION']);
  });

  it('the name of a member, if it is a replica', () => {
    const replica = peer('b', hex('e'), { role: 'replica' });
    expect(a.membership.checkPeer(hello(replica))?.message).toContain('name of a member');
  });

  it('another limit, which the message names with both values', () => {
    const refusal = a.membership.checkPeer(hello(b, { limits: { listMaxListpackSize: -1 } }));
    expect(refusal?.message).toContain('has limits.listMaxListpackSize: -1, not -2');
  });
});
