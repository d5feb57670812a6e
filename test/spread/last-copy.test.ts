/** How long `close()` waits for the member that takes over the last copy of a shard (rule H8). */
import { describe, expect, it } from 'vitest';
import { type LifeCycleDeps, leave } from '../../src/cluster/app/life-cycle.js';
import type { HostStatus, PeerInfo } from '../../src/cluster/protocol.js';

const SELF = { id: 1, runId: 'run', isDurable: false };
const LIMITS = { timeoutMs: 10_000, isolatedMs: 1_000 };
const STEP_MS = 1_000;

/** Returns a closing process with the only vote in shard 1. `heirAt` returns how far its heir is, or undefined when that one votes. */
function closing(heirAt: (nowMs: number) => object | undefined): LifeCycleDeps {
  let nowMs = 0;
  const after = (ms: number, work: () => void) => {
    const timer = setTimeout(work, ms >= STEP_MS ? ms : 0);
    return () => clearTimeout(timer);
  };
  return {
    clock: { now: () => nowMs, after },
    peers: () => [1, 2].map((id) => ({ id, name: `p${id}`, up: true }) as PeerInfo),
    ask: async () => ({ done: true, revision: 1 }),
    async status() {
      nowMs += STEP_MS;
      const heir = heirAt(nowMs);
      const shard = { shard: 1, term: 1, revision: 1, standing: 'voter', hasMajority: true, isHeld: true };
      const votes = {
        voters: [heir ? 1 : 2],
        awaitsVoter: heir !== undefined,
        copying: [{ id: 2, ...heir }],
      };
      return [{ ...shard, ...votes } as unknown as HostStatus];
    },
  };
}

describe('the last copy of a shard', () => {
  it('stays while another member copies it, however long that takes', async () => {
    const deps = closing((nowMs) => (nowMs < 60_000 ? { transfer: 1, sentBytes: nowMs } : undefined));
    expect(await leave(deps, SELF, LIMITS)).toBeUndefined();
  });

  it.each([
    ['its lag does not fall', () => ({ lag: 5 })],
    ['each transfer fails', (nowMs: number) => ({ transfer: nowMs, sentBytes: 0 })],
  ])('does not wait for a member if %s', async (_, heirAt) => {
    const deps = closing(heirAt);
    expect(await leave(deps, SELF, LIMITS)).toBe('no other member has copied shard 1 after 10000 ms');
    expect(deps.clock.now()).toBeLessThan(2 * LIMITS.timeoutMs);
  });
});

describe('a process that closes during a hand-over', () => {
  /** Returns when `leave` ends, if the shards are as in `before` for five steps and have recorded the departure afterwards. */
  async function endMsWith(...before: Partial<HostStatus>[]): Promise<number> {
    const deps = closing(() => undefined);
    const status = async () => {
      const [shard] = (await deps.status()) as [HostStatus];
      const changes = deps.clock.now() > 5 * STEP_MS ? [{}] : before.map((one) => ({ revision: 0, ...one }));
      return changes.map((change) => ({ ...shard, ...change }));
    };
    await leave({ ...deps, status }, SELF, LIMITS);
    return deps.clock.now();
  }

  it('waits for a shard outside of its rows while it has the log', async () => {
    expect(await endMsWith({ standing: 'guest', isEligible: true })).toBe(6 * STEP_MS);
    expect(await endMsWith({ standing: 'guest', isEligible: false })).toBe(STEP_MS);
  });

  it('keeps its vote on disk at once, even if a shard in which it does not vote lags', async () => {
    const deps = closing(() => undefined);
    const own = { shard: 0, revision: 2, standing: 'voter', voters: [1, 2], hasMajority: true };
    const other = { ...own, shard: 1, revision: 1, standing: 'guest', voters: [2], isEligible: true };
    const status = async () => [own, other] as unknown as HostStatus[];
    const ask = () => Promise.reject(new Error('no leader is needed'));
    expect(await leave({ ...deps, status, ask }, { ...SELF, isDurable: true }, LIMITS)).toBeUndefined();
  });

  it('waits for the abort of its change if the new voter is lost', async () => {
    const stuck = { voters: [2, 1], joint: [[2], [1]], hasMajority: false } as const;
    expect(await endMsWith({ hasMajority: false }, { ...stuck, role: 'leader' })).toBe(6 * STEP_MS);
    expect(await endMsWith({ ...stuck, role: 'follower' })).toBe(LIMITS.isolatedMs);
  });
});
