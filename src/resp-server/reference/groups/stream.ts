import type { Entries } from './entry.ts';

/** The commands on streams. */
export const STREAM: Entries = {
  'XACK key group id...': { since: '5.0.0', summary: 'Marks pending entries as processed.' },
  'XACKDEL key group [KEEPREF|DELREF|ACKED] <IDS numids id...>': {
    since: '8.2.0',
    summary: 'Marks pending entries as processed, and removes them.',
  },
  [`XADD key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [<MAXLEN|MINID> [=|~] threshold [LIMIT count]]
    <*|id> <field value>...`]: {
    since: '5.0.0',
    summary: 'Adds an entry, and returns its id.',
    history: [
      ['6.2.0', 'New: NOMKSTREAM.'],
      ['6.2.0', 'New: MINID, LIMIT.'],
      ['7.0.0', 'Can complete an id such as 5-*.'],
      ['8.2.0', 'New: KEEPREF, DELREF, ACKED.'],
    ],
  },
  'XAUTOCLAIM key group consumer min-idle-ms from [COUNT count] [JUSTID]': {
    since: '6.2.0',
    summary: 'Finds idle pending entries, and assigns them to a consumer.',
    history: [['7.0.0', 'Also returns the pending ids whose entries are deleted.']],
  },
  [`XCLAIM key group consumer min-idle-ms id... [IDLE milliseconds] [TIME unix-milliseconds]
    [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]`]: {
    since: '5.0.0',
    summary: 'Assigns pending entries to a consumer.',
  },
  'XDEL key id...': { since: '5.0.0', summary: 'Removes entries, and returns how many existed.' },
  'XDELEX key [KEEPREF|DELREF|ACKED] <IDS numids id...>': {
    since: '8.2.0',
    summary: 'Removes entries with regard to the consumer groups.',
  },
  XGROUP: { since: '5.0.0', summary: 'Manages consumer groups.' },
  'XGROUP|CREATE key group <id|$> [MKSTREAM] [ENTRIESREAD count]': {
    summary: 'Adds a group that reads the entries after an id.',
    history: [['7.0.0', 'New: ENTRIESREAD.']],
  },
  'XGROUP|CREATECONSUMER key group consumer': { since: '6.2.0', summary: 'Adds a consumer.' },
  'XGROUP|DELCONSUMER key group consumer': { summary: 'Removes a consumer with its pending entries.' },
  'XGROUP|DESTROY key group': { summary: 'Removes a group with its consumers.' },
  'XGROUP|SETID key group <id|$> [ENTRIESREAD count]': {
    summary: 'Lets a group continue after another id.',
    history: [['7.0.0', 'New: ENTRIESREAD.']],
  },
  XINFO: { since: '5.0.0', summary: 'Describes streams and their readers.' },
  'XINFO|CONSUMERS key group': { summary: 'Describes the consumers of a group.' },
  'XINFO|GROUPS key': {
    summary: 'Describes the groups of a stream.',
    history: [['7.0.0', 'Shows the lag of groups, and the counters that determine it.']],
  },
  'XINFO|STREAM key [FULL [COUNT count]]': {
    summary: 'Describes a stream.',
    history: [
      ['6.0.0', 'New: FULL.'],
      ['7.0.0', 'Shows the lag of groups, and the counters that determine it.'],
    ],
  },
  'XLEN key': { since: '5.0.0', summary: 'Counts the entries.' },
  'XPENDING key group [[IDLE min-idle-ms] from to count [consumer]]': {
    since: '5.0.0',
    summary: 'Describes the entries that were delivered but not acknowledged.',
    history: [
      ['6.2.0', 'New: IDLE.'],
      ['6.2.0', 'A range can exclude its ends.'],
    ],
  },
  'XRANGE key from to [COUNT count]': {
    since: '5.0.0',
    summary: 'Reads the entries between two ids.',
    history: [['6.2.0', 'A range can exclude its ends.']],
  },
  'XREAD [COUNT count] [BLOCK milliseconds] <STREAMS key... id...>': {
    since: '5.0.0',
    summary: 'Reads the entries after an id, and can wait for them.',
  },
  [`XREADGROUP <GROUP group consumer> [COUNT count] [BLOCK milliseconds] [CLAIM milliseconds] [NOACK]
    <STREAMS key... id...>`]: {
    since: '5.0.0',
    summary: 'Delivers entries to a consumer, and can wait for them.',
  },
  'XREVRANGE key to from [COUNT count]': {
    since: '5.0.0',
    summary: 'Like XRANGE, with the newest entry first.',
    history: [['6.2.0', 'A range can exclude its ends.']],
  },
  'XSETID key id [ENTRIESADDED count] [MAXDELETEDID id]': {
    since: '5.0.0',
    summary: 'Changes the last id and the counters of a stream.',
    history: [['7.0.0', 'New: ENTRIESADDED, MAXDELETEDID.']],
  },
  'XTRIM key <MAXLEN|MINID> [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]': {
    since: '5.0.0',
    summary: 'Removes the oldest entries.',
    history: [
      ['6.2.0', 'New: MINID, LIMIT.'],
      ['8.2.0', 'New: KEEPREF, DELREF, ACKED.'],
    ],
  },
};
