import type { Entries } from './entry.ts';

/** The commands on lists. */
export const LIST: Entries = {
  'BLMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT> timeout': {
    since: '6.2.0',
    summary: 'Like LMOVE, but waits for an element.',
  },
  'BLMPOP timeout numkeys key... <LEFT|RIGHT> [COUNT count]': {
    since: '7.0.0',
    summary: 'Like LMPOP, but waits for an element.',
  },
  'BLPOP key... timeout': {
    since: '2.0.0',
    summary: 'Waits until a list has elements, and pops the first.',
    history: [['6.0.0', 'The timeout can have a fraction.']],
  },
  'BRPOP key... timeout': {
    since: '2.0.0',
    summary: 'Waits until a list has elements, and pops the last.',
    history: [['6.0.0', 'The timeout can have a fraction.']],
  },
  'BRPOPLPUSH source destination timeout': {
    since: '2.2.0',
    summary: 'Like RPOPLPUSH, but waits for an element.',
    history: [['6.0.0', 'The timeout can have a fraction.']],
  },
  'LINDEX key index': { since: '1.0.0', summary: 'Reads the element at a position.' },
  'LINSERT key <BEFORE|AFTER> pivot element': {
    since: '2.2.0',
    summary: 'Adds an element next to the first that equals the pivot.',
  },
  'LLEN key': { since: '1.0.0', summary: 'Counts the elements.' },
  'LMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT>': {
    since: '6.2.0',
    summary: 'Moves an element from an end of a list to an end of another.',
  },
  'LMPOP numkeys key... <LEFT|RIGHT> [COUNT count]': {
    since: '7.0.0',
    summary: 'Pops elements of the first list that exists.',
  },
  'LPOP key [count]': {
    since: '1.0.0',
    summary: 'Pops elements from the head.',
    history: [['6.2.0', 'New: a count.']],
  },
  'LPOS key element [RANK rank] [COUNT count] [MAXLEN limit]': {
    since: '6.0.6',
    summary: 'Finds the positions of an element.',
  },
  'LPUSH key element...': {
    since: '1.0.0',
    summary: 'Adds elements at the head, and returns the length.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'LPUSHX key element...': {
    since: '2.2.0',
    summary: 'Like LPUSH, but creates no list.',
    history: [['4.0.0', 'One call can name several elements.']],
  },
  'LRANGE key start stop': {
    since: '1.0.0',
    summary: 'Reads the elements between two positions, including both.',
  },
  'LREM key count element': {
    since: '1.0.0',
    summary: 'Removes occurrences of an element. A negative count starts at the tail.',
  },
  'LSET key index element': { since: '1.0.0', summary: 'Replaces the element at a position.' },
  'LTRIM key start stop': { since: '1.0.0', summary: 'Keeps only the elements between two positions.' },
  'RPOP key [count]': {
    since: '1.0.0',
    summary: 'Pops elements from the tail.',
    history: [['6.2.0', 'New: a count.']],
  },
  'RPOPLPUSH source destination': {
    since: '1.2.0',
    summary: 'Moves the tail of a list to the head of another.',
  },
  'RPUSH key element...': {
    since: '1.0.0',
    summary: 'Adds elements at the tail, and returns the length.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'RPUSHX key element...': {
    since: '2.2.0',
    summary: 'Like RPUSH, but creates no list.',
    history: [['4.0.0', 'One call can name several elements.']],
  },
};
