import { describe, expect, it } from 'vitest';
import { HoldfastError } from '../../src/errors.js';
import { type PeerStatus, parseAnswer, pictureOf } from '../../src/monitoring/status-picture.js';

const peers = ['a', 'b', 'c'].map((name, n) => ({ name, address: `10.0.0.${n + 1}:7600` }));

function status(name: string, shard: Partial<PeerStatus['shards'][number]>): PeerStatus {
  const defaults = { shard: 0, role: 'follower', leader: 'a', term: 4, commit: 90, applied: 90 };
  return { name, peers, shards: [{ ...defaults, ...shard }] };
}

describe('picture of the cluster', () => {
  it('shows roles, and the lag of each peer', () => {
    const picture = pictureOf([
      { address: '10.0.0.1:7600', status: status('a', { role: 'leader', commit: 100, applied: 100 }) },
      { address: '10.0.0.2:7600', status: status('b', { applied: 80 }) },
      { address: '10.0.0.3:7600', failure: new HoldfastError('IO', 'connection refused') },
    ]);
    expect(picture.shards).toEqual([
      {
        shard: 0,
        leader: 'a',
        term: 4,
        replicas: [
          { peer: 'a', role: 'leader', commit: 100, applied: 100, lag: 0 },
          { peer: 'b', role: 'follower', commit: 90, applied: 80, lag: 20 },
        ],
      },
    ]);
    expect(picture.peers.map(({ name, up, reason }) => ({ name, up, reason }))).toEqual([
      { name: 'a', up: true, reason: undefined },
      { name: 'b', up: true, reason: undefined },
      { name: 'c', up: false, reason: 'connection refused' },
    ]);
  });

  it('distinguishes a stopped peer from one that only the command does not reach', () => {
    const links = peers.map((peer) => ({ ...peer, up: peer.name !== 'c' }));
    const failure = new HoldfastError('TIMEOUT', 'no status');
    const picture = pictureOf(
      peers.map(({ name, address }) =>
        name === 'a' ? { address, status: { ...status(name, {}), links } } : { address, failure },
      ),
    );
    expect(picture.peers).toMatchObject([
      { up: true },
      { up: false, isConnected: true },
      { up: false, isConnected: false },
    ]);
  });

  it('believes the newest term', () => {
    const answers = (terms: [number, string | undefined][]) =>
      terms.map(([term, leader], n) => ({
        address: `10.0.0.${n + 1}:7600`,
        status: status('x', { term, leader }),
      }));
    const leaderOf = (terms: [number, string | undefined][]) => pictureOf(answers(terms)).shards[0]?.leader;
    expect(
      leaderOf([
        [4, 'a'],
        [5, 'b'],
      ]),
    ).toBe('b');
    expect(
      leaderOf([
        [5, 'b'],
        [4, 'a'],
      ]),
    ).toBe('b');
    expect(
      leaderOf([
        [5, undefined],
        [4, 'a'],
      ]),
    ).toBeUndefined();
    expect(
      leaderOf([
        [5, 'b'],
        [5, undefined],
      ]),
    ).toBe('b');
  });
});

describe('picture of spread data', () => {
  /** `zones` has a letter for each of the members a to e. Only `a` replies, and it is connected to `up`. */
  function pictureWith(rows: string[], { zones = 'vwxyz', up = 'abcde', copies = 3, empty = '' } = {}) {
    const members = [...'abcde'].map((name, at) => ({ name, zone: zones[at], isLeaving: false }));
    const shards = rows.map((row, at) => {
      const [applied, isHeld] = row.includes('a') ? [90, true] : [0, false];
      return {
        shard: at + 1,
        role: 'follower',
        leader: 'b',
        term: 4,
        commit: 90,
        applied,
        isHeld,
        copies: [...row],
        connectedCopies: [...row].filter((name) => up.includes(name) && !empty.includes(name)),
      };
    });
    const links = members.map(({ name }) => ({ name, address: '', up: up.includes(name) }));
    const spread = { copies, members, moves: [] };
    return pictureOf([{ address: '', status: { name: 'a', peers: [], links, shards, spread } }]);
  }
  const titles = (...given: Parameters<typeof pictureWith>) =>
    pictureWith(...given).spread?.warnings.map(({ title }) => title);

  it('does not take a lacked shard for one that lags', () => {
    expect(pictureWith(['abc', 'bcd']).shards).toMatchObject([
      { copies: [...'abc'], replicas: [{ peer: 'a', lag: 0 }] },
      { copies: [...'bcd'], replicas: [] },
    ]);
  });

  it('warns about missing copies', () => {
    expect(titles(['abc', 'bcd'])).toEqual([]);
    expect(titles(['abc', 'bcd'], { empty: 'd' })).toEqual(['shard 2 has 2 of 3 copies, without d']);
    expect(titles(['abc', 'bcd', 'abd', 'ab'], { up: 'abde' })).toEqual([
      'shards 1, 2 have 2 of 3 copies, without c',
      'shard 4 has 2 of 3 copies',
    ]);
  });

  it('warns about fewer members than copies', () => {
    expect(pictureWith(['abcde'], { copies: 7 }).spread?.warnings).toMatchObject([
      { title: 'shard 1 has 5 of 7 copies', detail: expect.stringMatching(/only 5 members.*Add 2 more/) },
    ]);
  });

  it('warns about a zone without which a shard has no majority', () => {
    expect(titles(['abc', 'ace'], { zones: 'xxyyz' })).toEqual(['shard 1 has 2 of 3 copies in zone x']);
    expect(titles(['abcde'], { zones: 'xxyyz', copies: 5 })).toEqual([]);
  });
});

describe('picture of spread data without a leader', () => {
  const members = [...'abcd'].map((name) => ({ name, zone: undefined, isLeaving: false }));
  const answer = (name: string, copies: string[] | undefined, storedTable?: PeerStatus['storedTable']) => {
    const shown = status(name, { shard: 1, leader: undefined, isHeld: false, copies });
    return { address: name, status: { ...shown, spread: { copies: 2, members, moves: [] }, storedTable } };
  };
  const old = { revision: 3, rows: [[], ['a', 'b']] };

  it('takes the members of a shard from the newest stored table', () => {
    const newer = { revision: 8, rows: [[], ['c', 'd']] };
    const picture = pictureOf([answer('a', ['a', 'b'], old), answer('b', [], newer)]);
    expect(picture.shards).toMatchObject([{ copies: ['c', 'd'], replicas: [] }]);
    expect(picture.spread?.warnings).toMatchObject([{ title: 'shard 1 has no leader among c, d' }]);
  });

  it('prefers a peer that has caught up', () => {
    const picture = pictureOf([answer('a', undefined, old), answer('b', ['c', 'd'])]);
    expect(picture.shards).toMatchObject([{ copies: ['c', 'd'] }]);
  });

  it('names all stopped members if those of the shard are unknown', () => {
    expect(pictureOf([answer('a', undefined)]).spread?.warnings).toMatchObject([
      { title: 'shard 1 has no leader', detail: expect.stringContaining('Start b, c, d.') },
    ]);
  });
});

describe('the status of a peer', () => {
  const sent = {
    name: 'a',
    peers: peers.map((peer, n) => ({ id: n + 1, ...peer, up: n < 2 })),
    shards: [{ shard: 0, role: 'follower', leader: 2, term: 4, commit: 90, applied: 90, silentMs: 12.5 }],
  };

  it('names peers in place of ids', () => {
    expect(parseAnswer('10.0.0.1:7600', sent)).toEqual({
      name: 'a',
      peers,
      links: sent.peers,
      shards: [{ shard: 0, role: 'follower', leader: 'b', term: 4, commit: 90, applied: 90 }],
    });
  });

  it('knows no leader where there is none, or one that has long been silent', () => {
    for (const fields of [{ leader: 0 }, { silentMs: 2_001 }]) {
      const leaderless = { ...sent, shards: [{ ...sent.shards[0], ...fields }] };
      expect(parseAnswer('10.0.0.1:7600', leaderless).shards[0]?.leader).toBeUndefined();
    }
  });

  it.each([
    null,
    7,
    {},
    { ...sent, name: 7 },
    { ...sent, peers: 'a' },
    { ...sent, shards: [7] },
    { ...sent, shards: [{ ...sent.shards[0], term: '4' }] },
  ])('is refused if it is no status: %j', (value) => {
    expect(() => parseAnswer('10.0.0.1:7600', value)).toThrow('the peer at 10.0.0.1:7600');
  });
});
