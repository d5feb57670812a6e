/** SQLite inside a single application process, through `node:sqlite`. */
import { join } from 'node:path';
import type { Persistence } from '../harness/result.ts';
import type { Contender } from './contender.ts';

/**
 * The closest match for each persistence mode. In WAL mode, `FULL` syncs every commit. `NORMAL` syncs only at
 * checkpoints, which occur every 1,000 pages rather than every second.
 */
const MODES = {
  everysec: { synchronous: 'NORMAL', acknowledged: 'in a file, synced at the next checkpoint' },
  always: { synchronous: 'FULL', acknowledged: 'synced to disk on one machine' },
} as const;

/** Returns SQLite with a write-ahead log. */
export function sqlite(persistence: Exclude<Persistence, 'memory'>): Contender {
  const { synchronous, acknowledged } = MODES[persistence];
  return {
    isEmbedded: true,
    hasDataTypes: false,
    heartbeatMs: Number.POSITIVE_INFINITY,
    describe: () => ({
      name: `SQLite, synchronous=${synchronous}`,
      version: process.versions.sqlite ?? '',
      setup: 'node:sqlite, WAL, prepared statements, one transaction per write; fsync blocks the event loop',
      acknowledged,
      persistence,
    }),
    unavailable: () => undefined,
    async start(site) {
      const path = join(site.newDirectory(), 'data.sqlite');
      return {
        connection: () => ({ kind: 'sqlite', path, synchronous }),
        address() {
          throw new TypeError('SQLite has no server');
        },
        processes: () => [],
        restore: async () => {},
      };
    },
  };
}
