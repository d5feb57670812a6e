import { describe, expect, it } from 'vitest';
import { foundingOf } from '../../src/cluster/founding.js';
import { Membership } from '../../src/cluster/membership.js';
import type { FoundingRecord } from '../../src/log/identity.js';
import type { Hello, PeerRole } from '../../src/net/handshake.js';
import { memberIdOf } from '../../src/net/member-id.js';
import { TIMERS } from '../../src/raft/limits.js';
import type { MemberId } from '../../src/raft/types.js';

const PEERS = ['a', 'b', 'c'].map((name, i) => ({ name, address: `127.0.0.1:${7600 + i}` }));
const hex = (digit: string): string => digit.repeat(32);

interface Peer {
  membership: Membership;
  stored: FoundingRecord[];
  founded: FoundingRecord[];
  sent: [MemberId, FoundingRecord][];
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
  const limits = { listMaxListpackSize: -2 };
  const membership = new Membership({
    ...{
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
    },
    isMember: (name) => founding?.members.some((member) => member.name === name) ?? false,
    versions: { oldest: 2, newest: 4 },
    outdated: (error) => expect.fail(error.message),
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
  return { membership, stored, founded, sent };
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

  it('does not happen with two witnesses (W5)', () => {
    const a = peer('a', hex('1'));
    const [b, c] = [peer('b', hex('2'), { role: 'witness' }), peer('c', hex('3'), { role: 'witness' })];
    for (const other of [b, c]) a.membership.up(hello(other));
    expect(a.founded).toEqual([]);
    expect(b.membership.checkPeer(hello(c))?.message).toContain('can have only one');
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
      expect(joining.membership.received(founding)).toBeUndefined();
      expect(joining.founded).toEqual([founding]);
    }
  });

  it('has to wait if the process has lost its data, until the cluster works without it', () => {
    const founding = foundedRecord();
    let serving = false;
    const b = peer('b', hex('2'), { founding, isServing: () => serving });
    b.membership.up(hello(peer('a', hex('f'), { lostData: true })));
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
    expect(other.membership.received(founding)?.code).toBe('FOREIGN');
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
