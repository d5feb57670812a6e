/** Shows whether loans and lanes are in use (rules G11 and G13), by counting how often each shard worker wakes. */
import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, vi } from 'vitest';
import type { PeerProcess } from '../../support/processes.ts';
import { SOON, Workers } from './workers.ts';

const PRELOAD = join(import.meta.dirname, 'count-wake-ups.cjs');
const WRITES = 20;

/** Without frequent heartbeats, only maintenance wakes a shard worker. A killed voter's successor would wait ten minutes. */
export const FEW_TIMERS = {
  timers: { heartbeatMs: 1_000, leaseMs: 600_000, electionTimeoutMs: 1_200_000 },
} as const;

/** Processes that count the wake-ups of their shard workers. */
export class CountingWorkers extends Workers {
  override spawn(prefix: readonly string[] = []): PeerProcess {
    vi.stubEnv('NODE_OPTIONS', `-r ${JSON.stringify(PRELOAD)}`);
    const worker = super.spawn(prefix);
    vi.unstubAllEnvs();
    return worker;
  }

  /** Whether the shard worker of any running process wakes during `work`. */
  async wakes(work: () => Promise<unknown>): Promise<boolean> {
    const countOf = ({ pid }: PeerProcess) => statSync(join(dirname(this.dir), `wake-ups-${pid}`)).size;
    const before = [...this.running].map(countOf).join();
    await work();
    return [...this.running].map(countOf).join() !== before;
  }

  /**
   * Repeats `write` until most writes of a series have woken no shard worker. The rest allows for timers. The first
   * series can fail, because a loan needs earlier traffic, and a lane can take a second to open.
   */
  untilAsleep(write: () => Promise<unknown>): Promise<void> {
    return vi.waitFor(async () => {
      let waking = 0;
      for (let n = 0; n < WRITES; n++) if (await this.wakes(write)) waking++;
      expect(waking, `of ${WRITES} writes, those that woke a shard worker`).toBeLessThan(WRITES / 2);
    }, SOON);
  }

  /** Waits until every standby has a lane. Until then, each write wakes the voter's shard worker. */
  untilLanesOpen(): Promise<void> {
    const writer = [...this.running].at(-1) as PeerProcess;
    return this.untilAsleep(() => writer.ask('call', 'SET', 'lane', 'open'));
  }
}
