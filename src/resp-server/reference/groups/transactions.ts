import type { Entries } from './entry.ts';

/** The commands that control transactions. */
export const TRANSACTIONS: Entries = {
  DISCARD: {
    since: '2.0.0',
    summary: 'Abandons a transaction without running it.',
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  },
  EXEC: {
    since: '1.2.0',
    summary: 'Runs the queued commands atomically.',
    flags: ['noscript', 'loading', 'stale'],
  },
  MULTI: {
    since: '1.2.0',
    summary: 'Queues the following commands until EXEC.',
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  },
  UNWATCH: {
    since: '2.2.0',
    summary: 'Cancels WATCH.',
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  },
  'WATCH key...': {
    since: '2.2.0',
    summary: 'Makes the next EXEC fail if one of the keys changes.',
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
    keyFlags: ['RO'],
  },
};
