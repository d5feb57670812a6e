/** How `holdfast status` combines the replies of the peers, and which problems it finds in them. */

import { open } from 'holdfast';
import { describe, expect, it } from 'vitest';
import { tagged } from '../../dist/base/error-tags.js';
import { HoldfastError } from '../../dist/base/errors.js';
import { type Reply, reportOf } from '../../dist/cli/status.js';
import { readStatus } from '../../dist/status/read-status.js';
import type { PeerStatus, ShardStatus, StoreStatus } from '../../dist/status/status.js';

/** The status of a real store, so that the cases name only the fields that matter to them. */
const store = await open();
const REAL = await store.status();
await store.close();

const addressOf = (name: string) => `${name}.example:7600`;
const membersOf = (names: string, up = names): PeerStatus[] =>
  [...names].map((name) => ({
    name,
    address: addressOf(name),
    isMember: true,
    hasVote: true,
    isConnected: up.includes(name),
  }));

function shardOf(fields: Partial<ShardStatus>): ShardStatus {
  const state = { role: 'follower', leader: 'a', term: 4, commit: 90, applied: 90, silentMs: 12.5 } as const;
  return { ...(REAL.shards[0] as ShardStatus), ...state, ...fields };
}

function reply(
  name: string,
  shard: Partial<ShardStatus>,
  fields: Partial<StoreStatus> = {},
): Required<Omit<Reply, 'failure'>> {
  const address = addressOf(name);
  return {
    address,
    status: { ...REAL, name, address, peers: membersOf('abc'), shards: [shardOf(shard)], ...fields },
  };
}

const silent = (name: string): Reply => ({
  address: addressOf(name),
  failure: new HoldfastError('IO', 'refused'),
});
const titlesOf = (replies: Reply[]) => reportOf(replies).problems.map(({ title }) => title);

describe('the status of a cluster', () => {
  it('shows roles, and the lag of each peer', () => {
    const report = reportOf([
      reply('a', { role: 'leader', commit: 100, applied: 100 }),
      reply('b', { applied: 80 }),
      silent('c'),
    ]);
    expect(report.shards).toEqual([
      {
        shard: 0,
        leader: 'a',
        term: 4,
        peers: [
          { name: 'a', role: 'leader', commit: 100, applied: 100, lag: 0 },
          { name: 'b', role: 'follower', commit: 90, applied: 80, lag: 20 },
        ],
      },
    ]);
    expect(report.peers).toMatchObject([
      { name: 'a', isConnected: true, error: undefined, status: { name: 'a' } },
      { name: 'b', isConnected: true, error: undefined, status: { name: 'b' } },
      { name: 'c', isConnected: false, error: 'refused' },
    ]);
  });

  it('distinguishes a stopped peer from one that only the command does not reach', () => {
    const replies = [reply('a', {}, { peers: membersOf('abc', 'ab') }), silent('b'), silent('c')];
    expect(titlesOf(replies)).toEqual(['b does not reply', 'c is down']);
  });

  it('blames neither the network nor a stopped peer for a refused secret', () => {
    const failure = tagged('otherSecret', new HoldfastError('FOREIGN', 'the secret differs'));
    const refused = ['b', 'c'].map((name) => ({ address: addressOf(name), failure }));
    expect(reportOf([reply('a', {}, { peers: membersOf('abc', 'ab') }), ...refused]).problems).toMatchObject([
      { title: 'b has a different secret', detail: expect.stringContaining('Give this command the secret') },
      { title: 'c has a different secret', detail: expect.stringContaining('["old","new"]') },
    ]);
  });

  it('explains a lost majority as open() does', () => {
    const alone = reply('a', { leader: undefined }, { peers: membersOf('abc', 'a') });
    expect(reportOf([alone, silent('b'), silent('c')]).problems[0]).toMatchObject({
      name: 'NoQuorum',
      severity: 'error',
      detail: expect.stringMatching(/needs 2 of its 3 voters.*Start at least 1 of b, c.*holdfast recover/),
    });
  });

  it.each([
    [4, 'a', 5, 'b', 'b'],
    [5, 'b', 4, 'a', 'b'],
    [5, undefined, 4, 'a', undefined],
    [5, 'b', 5, undefined, 'b'],
  ])('believes the newest term: %s with %s, %s with %s', (term, leader, otherTerm, otherLeader, expected) => {
    const replies = [reply('a', { term, leader }), reply('b', { term: otherTerm, leader: otherLeader })];
    expect(reportOf(replies).shards[0]?.leader).toBe(expected);
  });

  it('knows no leader if that has long been silent', () => {
    expect(reportOf([reply('b', { silentMs: 2_001 })]).shards[0]?.leader).toBeUndefined();
  });
});

describe('the status of partial replication', () => {
  /** `zones` has a letter for each of the members a to e. Only `a` replies, and it is connected to `up`. */
  function reportWith(rows: string[], { zones = 'vwxyz', up = 'abcde', copies = 3, empty = '' } = {}) {
    const peers = membersOf('abcde', up).map((peer, at) => ({ ...peer, zone: zones.charAt(at) }));
    const shards = rows.map((row, at) =>
      shardOf({
        shard: at + 1,
        leader: 'b',
        applied: row.includes('a') ? 90 : 0,
        isHosted: row.includes('a'),
        voters: [...row],
        connectedVoters: [...row].filter((name) => up.includes(name) && !empty.includes(name)),
      }),
    );
    const report = reportOf([
      reply('a', {}, { peers, shards, placement: { copies, moves: [] } }),
      ...[...'bcde'].map(silent),
    ]);
    return { ...report, problems: report.problems.filter(({ name }) => name !== 'MemberDown') };
  }
  const titles = (...given: Parameters<typeof reportWith>) =>
    reportWith(...given).problems.map(({ title }) => title);

  it('does not take a lacked shard for one that lags', () => {
    expect(reportWith(['abc', 'bcd']).shards).toMatchObject([
      { voters: [...'abc'], peers: [{ name: 'a', lag: 0 }] },
      { voters: [...'bcd'], peers: [] },
    ]);
  });

  it('warns about missing copies', () => {
    expect(titles(['abc', 'bcd'])).toEqual([]);
    expect(titles(['abc', 'bcd'], { empty: 'd' })).toEqual(['Shard 2 has only 2 of 3 copies, and none on d']);
    expect(titles(['abc', 'bcd', 'abd', 'ab'], { up: 'abde' })).toEqual([
      'Shards 1, 2 have only 2 of 3 copies, and none on c',
      'Shard 4 has only 2 of 3 copies',
    ]);
  });

  it('warns about fewer members than copies', () => {
    expect(reportWith(['abcde'], { copies: 7 }).problems).toMatchObject([
      {
        title: 'Shard 1 has only 5 of 7 copies',
        detail: expect.stringMatching(/only 5 members.*Add 2 more/),
      },
    ]);
  });

  it('warns about a zone without which a shard has no majority', () => {
    expect(titles(['abc', 'ace'], { zones: 'xxyyz' })).toEqual(['Shard 1 has 2 of 3 copies in zone x']);
    expect(titles(['abcde'], { zones: 'xxyyz', copies: 5 })).toEqual([]);
  });
});

describe('the status of partial replication without a leader', () => {
  const nonHost = (
    name: string,
    voters: string[] | undefined,
    storedTable?: { revision: number; rows: string[][] },
  ) =>
    reply(
      name,
      { shard: 1, leader: undefined, isHosted: false, voters },
      { peers: membersOf('abcd', name), placement: { copies: 2, moves: [], storedTable } },
    );
  const old = { revision: 3, rows: [[], ['a', 'b']] };

  it('takes the members of a shard from the newest stored table', () => {
    const newer = { revision: 8, rows: [[], ['c', 'd']] };
    const replies = [nonHost('a', ['a', 'b'], old), nonHost('b', [], newer)];
    expect(reportOf(replies).shards).toMatchObject([{ voters: ['c', 'd'], peers: [] }]);
    expect(titlesOf(replies)[0]).toBe('Shard 1 has no leader among c, d');
  });

  it('prefers a peer that has caught up', () => {
    const report = reportOf([nonHost('a', undefined, old), nonHost('b', ['c', 'd'])]);
    expect(report.shards).toMatchObject([{ voters: ['c', 'd'] }]);
  });

  it('names all stopped members if those of the shard are unknown', () => {
    expect(reportOf([nonHost('a', undefined), ...[...'bcd'].map(silent)]).problems[0]).toMatchObject({
      title: 'Shard 1 has no leader',
      detail: expect.stringContaining('Start b, c, d.'),
    });
  });
});

describe('the reply of a peer', () => {
  const sent = reply('a', {}).status;

  it('keeps fields that this release does not know', () => {
    expect(readStatus('10.0.0.1:7600', { ...sent, newer: 1 })).toEqual({ ...sent, newer: 1 });
  });

  it.each([
    null,
    7,
    {},
    { ...sent, name: 7 },
    { ...sent, peers: 'a' },
    { ...sent, shards: [7] },
    { ...sent, shards: [{ ...sent.shards[0], term: '4' }] },
    { ...sent, shards: [{ ...sent.shards[0], voters: 3 }] },
    { ...sent, placement: { copies: 3 } },
    { ...sent, placement: { copies: 3, moves: [], storedTable: { rows: [7] } } },
    { ...sent, backup: null },
  ])('is refused if it is no status: %#', (value) => {
    expect(() => readStatus('10.0.0.1:7600', value)).toThrow('the peer at 10.0.0.1:7600');
  });
});
