import { describe, expect, it } from 'vitest';
import { Cluster } from './cluster.js';

const [LEADER, COPY, WITNESS] = [1, 2, 3];

/** The leader commits a write with the witness only, and fails. */
function afterFailure(): Cluster {
  const cluster = new Cluster({ witness: WITNESS, draws: [0.2, 0.9, 0.5, 0.1, 0.7] });
  cluster.elect(LEADER);
  cluster.disconnect(COPY);
  cluster.propose(LEADER, 'acknowledged');
  cluster.settle();
  expect(cluster.member(LEADER).applied).toEqual(['acknowledged']);
  cluster.connect(COPY);
  cluster.crash(LEADER);
  cluster.disconnect(LEADER);
  return cluster;
}

describe('a witness', () => {
  it('passes the last writes and the leadership to the copy that lacks them (W2; TC11)', () => {
    const cluster = afterFailure();
    cluster.run(500);
    expect(cluster.leased(COPY)).toBe(true);
    expect(cluster.member(COPY).applied).toEqual(['acknowledged']);
    // Term 2 is that of the witness.
    expect(cluster.log(COPY)).toBe('1 1 3');
  });

  it('waits for the lease of the failed leader before the transfer (E9)', () => {
    const cluster = afterFailure();
    cluster.run(150);
    expect(cluster.log(COPY)).toBe('1 1');
    expect(cluster.propose(WITNESS, 'refused')).toBe('notLeader');
    expect(cluster.raft(WITNESS).status()).toMatchObject({ role: 'candidate', leader: 0, term: 2 });
    expect(cluster.raft(COPY).status()).toMatchObject({ role: 'follower', leader: 0, term: 2 });
  });

  it('lets no copy lead that lacks entries which it has removed (W3; TC12)', () => {
    const cluster = afterFailure();
    cluster.compact(WITNESS);
    cluster.run(20_000);
    expect([cluster.log(COPY), cluster.log(WITNESS)]).toEqual(['1', '- 1']);
    cluster.restart(LEADER);
    cluster.connect(LEADER);
    cluster.run(2_000);
    expect(cluster.member(COPY).applied).toEqual(['acknowledged']);
  });

  it('returns the writes that both copies have lost in a power failure (P3)', () => {
    const cluster = new Cluster({ witness: WITNESS, unsynced: true, draws: [0.2, 0.9, 0.5, 0.1, 0.7] });
    cluster.elect(LEADER);
    cluster.propose(LEADER, 'unsynced');
    cluster.deliver();
    for (const id of [LEADER, COPY]) cluster.losePower(id, 1);
    cluster.run(9_000);
    expect([LEADER, COPY].filter((id) => cluster.leased(id))).toHaveLength(1);
    expect(cluster.member(COPY).applied).toEqual(['unsynced']);
  });

  it('starts no term if the copy has the whole log', () => {
    const cluster = new Cluster({ witness: WITNESS });
    cluster.elect(LEADER);
    cluster.crash(LEADER);
    cluster.disconnect(LEADER);
    cluster.run(3_000, [WITNESS]);
    expect(cluster.raft(WITNESS).status().term).toBe(1);
  });

  it('is not the target of a transfer', () => {
    const cluster = new Cluster({ witness: WITNESS });
    cluster.elect(LEADER);
    const begun = [WITNESS, COPY].map((to) => cluster.raft(LEADER).transfer(cluster.now, to));
    expect(begun).toEqual([false, true]);
  });
});
