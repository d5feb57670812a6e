/** What `close()` waits for, above all with spread data (rule C12). */
import { describe, expect, it } from 'vitest';
import { type LifeCycleDeps, leave } from '../../src/cluster/members/life-cycle.js';
import { Mesh } from '../../src/cluster/members/mesh.js';
import type { HostStatus, PeerInfo } from '../../src/cluster/protocol.js';
import { OWN_ROWS } from '../../src/cluster/spread/vote-rules.js';

const SELF = { id: 1, runId: 'run', isDurable: true };
const LIMITS = { timeoutMs: 10_000, isolatedMs: 1_000 };
const STEP_MS = 1_000;

/** Returns a closing process, after its vote in shard 1 has passed to another one. */
function closing(): LifeCycleDeps {
  let nowMs = 0;
  const after = (ms: number, work: () => void) => {
    const timer = setTimeout(work, ms >= STEP_MS ? ms : 0);
    return () => clearTimeout(timer);
  };
  return {
    rules: OWN_ROWS,
    clock: { now: () => nowMs, after },
    peers: () => [1, 2].map((id) => ({ id, name: `p${id}`, up: true }) as PeerInfo),
    mesh: () => new Mesh({ self: 1, connected: new Map(), sharesCluster: () => true }),
    ask: async () => ({ done: true, revision: 1 }),
    async status() {
      nowMs += STEP_MS;
      const shard = { shard: 1, revision: 1, standing: 'spare', hasMajority: true, isHeld: true };
      return [{ ...shard, voters: [2] } as unknown as HostStatus];
    },
  };
}

describe('a process that closes', () => {
  /** Returns when `leave` ends, if the shards are as in `before` for five steps and have recorded the departure afterwards. */
  async function endMsWith(...before: Partial<HostStatus>[]): Promise<number> {
    const deps = closing();
    const status = async () => {
      const [shard] = (await deps.status()) as [HostStatus];
      const changes = deps.clock.now() > 5 * STEP_MS ? [{}] : before.map((one) => ({ revision: 0, ...one }));
      return changes.map((change) => ({ ...shard, ...change }));
    };
    await leave({ ...deps, status }, SELF, LIMITS);
    return deps.clock.now();
  }

  it('waits for a shard outside of its rows that may still need its vote', async () => {
    const first = { shard: 0, revision: 1 };
    expect(await endMsWith(first, { standing: 'guest', isEligible: true })).toBe(6 * STEP_MS);
    expect(await endMsWith(first, { standing: 'guest', isEligible: false })).toBe(2 * STEP_MS);
  });

  it('keeps its vote on disk at once, even if a shard in which it does not vote lags', async () => {
    const deps = closing();
    const own = { shard: 0, revision: 2, standing: 'voter', voters: [1, 2], hasMajority: true };
    const other = { ...own, shard: 1, revision: 1, standing: 'guest', voters: [2], isEligible: true };
    const status = async () => [own, other] as unknown as HostStatus[];
    const ask = () => Promise.reject(new Error('no leader is needed'));
    expect(await leave({ ...deps, status, ask }, SELF, LIMITS)).toBeUndefined();
  });

  it.each([
    ['a slow process that has not learned of the end of its vote', {}, 6 * STEP_MS],
    ['no process that has ended', { up: false }, 2 * STEP_MS],
    ['no replica', { isReplica: true }, 2 * STEP_MS],
  ])('waits as the last voter without a directory for %s', async (_, other, endMs) => {
    const deps = closing();
    const peers = () =>
      deps.peers().map((peer) => (peer.id === 2 ? { ...peer, ...other } : peer) as PeerInfo);
    const status = async () => {
      const [shard] = (await deps.status()) as [HostStatus];
      const matches = [[2, deps.clock.now() > 5 * STEP_MS ? 9 : 7]] as const;
      return [{ ...shard, role: 'leader', voters: [1], commit: 9, matches } as const];
    };
    expect(await leave({ ...deps, status, peers }, { ...SELF, isDurable: false }, LIMITS)).toBeUndefined();
    expect(deps.clock.now()).toBe(endMs);
  });

  it('waits for the abort of its change if the new voter is lost', async () => {
    const stuck = { voters: [2, 1], joint: [[2], [1]], hasMajority: false } as const;
    expect(await endMsWith({ hasMajority: false }, { ...stuck, role: 'leader' })).toBe(6 * STEP_MS);
    expect(await endMsWith({ ...stuck, role: 'follower' })).toBe(LIMITS.isolatedMs);
  });
});
