/** What `close()` waits for, especially with partial replication (rule C12). */
import { describe, expect, it } from 'vitest';
import { type JoinAndLeaveDeps, leave } from '../../../src/cluster/members/join-and-leave.ts';
import { Mesh } from '../../../src/cluster/members/mesh.ts';
import { OWN_ROWS } from '../../../src/cluster/partial/vote-rules.ts';
import type { DriverStatus, PeerInfo } from '../../../src/cluster/protocol.ts';
import { rowOf } from '../connected.ts';

const SELF = { id: 1, runId: 'run', isDurable: true };
const LIMITS = { timeoutMs: 10_000, isolatedMs: 1_000 };
const STEP_MS = 1_000;

/** Returns a closing process, after its vote in shard 1 has passed to another one. */
function closing(): JoinAndLeaveDeps {
  let nowMs = 0;
  const after = (ms: number, work: () => void) => {
    const timer = setTimeout(work, ms >= STEP_MS ? ms : 0);
    return () => clearTimeout(timer);
  };
  return {
    rules: OWN_ROWS,
    clock: { now: () => nowMs, after },
    peers: () => [1, 2].map((id) => ({ id, name: `p${id}`, isConnected: true }) as PeerInfo),
    mesh: () => new Mesh({ self: 1, connected: new Map(), sharesCluster: () => true }),
    ask: async () => ({ done: true, revision: 1 }),
    async status() {
      nowMs += STEP_MS;
      const shard = { shard: 1, revision: 1, voteState: 'spare', hasMajority: true, isHosted: true };
      return [{ ...shard, voters: [2] } as unknown as DriverStatus];
    },
  };
}

describe('a closing process', () => {
  /** Returns when `leave` ends, if the shards are as in `before` for five steps and have recorded the departure afterwards. */
  async function endMsWith(...before: Partial<DriverStatus>[]): Promise<number> {
    const deps = closing();
    const status = async () => {
      const [shard] = (await deps.status()) as [DriverStatus];
      const changes = deps.clock.now() > 5 * STEP_MS ? [{}] : before.map((one) => ({ revision: 0, ...one }));
      return changes.map((change) => ({ ...shard, ...change }));
    };
    await leave({ ...deps, status }, SELF, LIMITS);
    return deps.clock.now();
  }

  it('does not count a voter with a bad disk towards the connected majority (C17, C20)', async () => {
    const [deps, voters] = [closing(), [1, 2, 3, 4, 5]];
    // Only 4 and 5 cannot reach each other, so the others form a connected majority only with the help of 2.
    const linksOf = (id: number) =>
      voters.filter((other) => id + other !== 9).map((other) => ({ id: other }));
    const connected = new Map(voters.slice(1).map((id) => [id, rowOf(id, { links: linksOf(id) })]));
    const mesh = () => new Mesh({ self: 1, connected, sharesCluster: () => true });
    const status = async () =>
      (await deps.status()).map((shard) => ({ ...shard, voters, voteState: 'voter' as const }));
    const leaveWith = (diskStall: PeerInfo['diskStall']) => {
      const peers = () =>
        voters.map(
          (id) => ({ id, name: `p${id}`, isConnected: true, ...(id === 2 && { diskStall }) }) as PeerInfo,
        );
      return leave({ ...deps, rules: undefined, mesh, status, peers }, SELF, LIMITS);
    };
    expect(await leaveWith(undefined)).toBeUndefined();
    expect((await leaveWith('hung'))?.reason).toContain('are not connected to each other');
  });

  it('waits for a shard outside of its rows that may still need its vote', async () => {
    const first = { shard: 0, revision: 1 };
    expect(await endMsWith(first, { voteState: 'nonHost', isEligible: true })).toBe(6 * STEP_MS);
    expect(await endMsWith(first, { voteState: 'nonHost', isEligible: false })).toBe(2 * STEP_MS);
  });

  it('keeps its on-disk vote without waiting, even if a shard in which it does not vote lags', async () => {
    const deps = closing();
    const own = { shard: 0, revision: 2, voteState: 'voter', voters: [1, 2], hasMajority: true };
    const other = { ...own, shard: 1, revision: 1, voteState: 'nonHost', voters: [2], isEligible: true };
    const status = async () => [own, other] as unknown as DriverStatus[];
    const ask = () => Promise.reject(new Error('no leader is needed'));
    expect(await leave({ ...deps, status, ask }, SELF, LIMITS)).toBeUndefined();
  });

  it.each([
    ['a slow process that has not learned of the end of its vote', {}, 6 * STEP_MS],
    ['no process that has ended', { isConnected: false }, 2 * STEP_MS],
    ['no replica', { isReplica: true }, 2 * STEP_MS],
  ])('waits as the last voter without a directory for %s', async (_, other, endMs) => {
    const deps = closing();
    const peers = () =>
      deps.peers().map((peer) => (peer.id === 2 ? { ...peer, ...other } : peer) as PeerInfo);
    const status = async () => {
      const [shard] = (await deps.status()) as [DriverStatus];
      const matches = [[2, deps.clock.now() > 5 * STEP_MS ? 9 : 7]] as const;
      return [{ ...shard, role: 'leader', voters: [1], commit: 9, matches } as const];
    };
    expect(await leave({ ...deps, status, peers }, { ...SELF, isDurable: false }, LIMITS)).toBeUndefined();
    expect(deps.clock.now()).toBe(endMs);
  });

  it('waits for its membership change to abort if the new voter is lost', async () => {
    const stuck = { voters: [2, 1], joint: [[2], [1]], hasMajority: false } as const;
    expect(await endMsWith({ hasMajority: false }, { ...stuck, role: 'leader' })).toBe(6 * STEP_MS);
    expect(await endMsWith({ ...stuck, role: 'follower' })).toBe(LIMITS.isolatedMs);
  });
});
