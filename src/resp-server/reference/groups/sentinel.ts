import type { Entries } from './entry.ts';

/** The commands for clients of Redis Sentinel. */
export const SENTINEL: Entries = {
  SENTINEL: {
    since: '2.8.4',
    summary: 'Shows the peers as a master with replicas and sentinels.',
    flags: ['admin'],
    dispatch: ['ordered'],
  },
  'SENTINEL|CKQUORUM master-name': { summary: 'Returns OK if this peer reaches a majority of the members.' },
  'SENTINEL|FAILOVER master-name': {
    summary: 'Transfers the leadership of the first shard to another peer.',
  },
  'SENTINEL|GET-MASTER-ADDR-BY-NAME master-name': {
    summary: 'Returns the host and the port of the master, or null if there is none.',
  },
  'SENTINEL|MASTER master-name': { summary: 'Describes the master.' },
  'SENTINEL|MASTERS': { summary: 'Like SENTINEL MASTER, as a list.' },
  'SENTINEL|MYID': { summary: 'Returns the id of this sentinel.' },
  'SENTINEL|REPLICAS master-name': { summary: 'Describes the other peers with a RESP port as replicas.' },
  'SENTINEL|SENTINELS master-name': { summary: 'Describes the other members with a RESP port as sentinels.' },
  'SENTINEL|SLAVES master-name': { summary: 'The older name of SENTINEL REPLICAS.' },
};
