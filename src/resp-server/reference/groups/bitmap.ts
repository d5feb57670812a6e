import type { Entries } from './entry.ts';

/** The commands on the bits of strings. */
export const BITMAP: Entries = {
  'BITCOUNT key [start stop [BYTE|BIT]]': {
    since: '2.6.0',
    summary: 'Counts the bits that are 1.',
    history: [['7.0.0', 'New: BYTE, BIT.']],
  },
  [`BITFIELD key [GET type offset|SET type offset value|INCRBY type offset amount|OVERFLOW
    <WRAP|SAT|FAIL>]...`]: {
    since: '3.2.0',
    summary: 'Reads and changes integers of any width inside a string.',
  },
  'BITFIELD_RO key [GET type offset]...': {
    since: '6.0.0',
    summary: 'Reads integers of any width inside a string.',
  },
  'BITOP <AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE> destination key...': {
    since: '2.6.0',
    summary: 'Combines strings bit by bit.',
  },
  'BITPOS key bit [start [stop [BYTE|BIT]]]': {
    since: '2.8.7',
    summary: 'Returns the position of the first 0 or 1.',
    history: [['7.0.0', 'New: BYTE, BIT.']],
  },
  'GETBIT key offset': { since: '2.2.0', summary: 'Reads a bit.' },
  'SETBIT key offset bit': { since: '2.2.0', summary: 'Writes a bit, and returns the old one.' },
};
