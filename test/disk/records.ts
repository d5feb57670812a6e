/** Records for tests. */
import type { BootstrapRecord } from '../../src/disk/identity.ts';
import type { LogRecord } from '../../src/disk/log-content.ts';

/** Returns the record of an entry. */
export const entry = (
  index: number,
  term: number,
  data: string | Buffer = `${index}/${term}`,
): LogRecord => ({ type: 'entry', entry: { index, term, kind: 'normal', data: Buffer.from(data) } });

/** Returns the record of a term and a vote. */
export const vote = (term: number, candidate: number): LogRecord => ({
  type: 'hardState',
  hardState: { term, vote: candidate },
});

/** A cluster of three members and three shards. */
export const bootstrap: BootstrapRecord = {
  clusterId: 'c1'.repeat(16),
  logId: 'c1'.repeat(16),
  version: 1,
  hashSecret: 'a5'.repeat(16),
  limits: { listMaxListpackSize: -2 },
  members: ['a', 'b', 'c'].map((name, i) => ({ id: i + 1, name, address: `${name}:1` })),
  shards: 3,
  timers: { heartbeatMs: 50, leaseMs: 500, electionTimeoutMs: 600, stepDownMs: 600, drift: 0.1 },
};
