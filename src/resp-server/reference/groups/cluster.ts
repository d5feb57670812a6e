import type { Entries } from './entry.ts';

/** The commands for clients of Redis Cluster. */
export const CLUSTER: Entries = {
  ASKING: {
    since: '3.0.0',
    summary: 'Does nothing, because slots never move between shards.',
    flags: ['fast'],
    categories: ['connection'],
  },
  CLUSTER: {
    since: '3.0.0',
    helpSince: '5.0.0',
    summary: 'Shows the peers as the nodes of a Redis Cluster.',
    flags: ['stale'],
    dispatch: ['ordered'],
  },
  'CLUSTER|COUNTKEYSINSLOT slot': { summary: 'Counts the keys of a slot. Scans its whole shard.' },
  'CLUSTER|GETKEYSINSLOT slot count': {
    summary: 'Lists keys of a slot. Scans its shard.',
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|INFO': {
    summary: 'Returns whether all slots have a master.',
    flags: ['loading'],
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|KEYSLOT name': { summary: 'Returns the slot of a key.', flags: ['loading'] },
  'CLUSTER|MYID': { summary: 'Returns the id of this node.', flags: ['loading'] },
  'CLUSTER|NODES': {
    summary: 'Describes the nodes, one in each line.',
    flags: ['loading'],
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|REPLICAS node-id': {
    since: '5.0.0',
    summary: 'Describes the replicas of a master.',
    flags: ['admin', 'loading'],
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|SHARDS': {
    since: '7.0.0',
    summary: 'Returns each master with its slots and replicas.',
    flags: ['loading'],
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|SLAVES node-id': {
    summary: 'The older name of CLUSTER REPLICAS.',
    flags: ['admin', 'loading'],
    tips: ['nondeterministic_output'],
  },
  'CLUSTER|SLOTS': {
    summary: 'Returns each range of slots with its master and replicas.',
    flags: ['loading'],
    tips: ['nondeterministic_output'],
    history: [
      ['4.0.0', 'Shows the id of each node.'],
      ['7.0.0', 'Shows further addresses of each node.'],
    ],
  },
  READONLY: {
    since: '3.0.0',
    summary: 'Lets this client read all shards that this peer hosts without MOVED.',
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
  },
  READWRITE: {
    since: '3.0.0',
    summary: 'Cancels READONLY.',
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
  },
};
