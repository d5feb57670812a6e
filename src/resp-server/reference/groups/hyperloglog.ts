import type { Entries } from './entry.ts';

/** The commands on HyperLogLogs. */
export const HYPERLOGLOG: Entries = {
  'PFADD key [element...]': {
    since: '2.8.9',
    summary: 'Includes elements in an estimate of distinct elements.',
  },
  'PFCOUNT key...': {
    since: '2.8.9',
    summary: 'Estimates the number of distinct elements of all keys together.',
  },
  'PFDEBUG subcommand key': {
    since: '2.8.9',
    summary: 'Inspects or converts the registers, with ENCODING, DECODE, GETREG or TODENSE.',
  },
  'PFMERGE destination [source...]': {
    since: '2.8.9',
    summary: 'Includes other estimates in the destination.',
  },
  PFSELFTEST: { since: '2.8.9', summary: 'Checks the estimates of both encodings.' },
};
