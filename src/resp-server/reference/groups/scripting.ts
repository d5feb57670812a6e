import type { Entries } from './entry.ts';

/** The commands that run and manage Lua code. */
export const SCRIPTING: Entries = {
  'EVAL script numkeys [key...] [argument...]': { since: '2.6.0', summary: 'Runs Lua code atomically.' },
  'EVAL_RO script numkeys [key...] [argument...]': { since: '7.0.0', summary: 'Like EVAL, without writes.' },
  'EVALSHA sha1 numkeys [key...] [argument...]': { since: '2.6.0', summary: 'Runs a stored script.' },
  'EVALSHA_RO sha1 numkeys [key...] [argument...]': {
    since: '7.0.0',
    summary: 'Like EVALSHA, without writes.',
  },
  'FCALL function numkeys [key...] [argument...]': {
    since: '7.0.0',
    summary: 'Runs a function of a library.',
  },
  'FCALL_RO function numkeys [key...] [argument...]': {
    since: '7.0.0',
    summary: 'Like FCALL, without writes.',
  },
  FUNCTION: { since: '7.0.0', summary: 'Manages libraries of Lua functions.' },
  'FUNCTION|DELETE library': { summary: 'Removes a library.' },
  'FUNCTION|DUMP': { summary: 'Returns all libraries in the format that FUNCTION RESTORE reads.' },
  'FUNCTION|FLUSH [ASYNC|SYNC]': { summary: 'Removes all libraries.' },
  'FUNCTION|KILL': { summary: 'Asks the running function to stop.' },
  'FUNCTION|LIST [LIBRARYNAME pattern] [WITHCODE]': { summary: 'Describes libraries and their functions.' },
  'FUNCTION|LOAD [REPLACE] code': { summary: 'Stores a library, and returns its name.' },
  'FUNCTION|RESTORE payload [FLUSH|APPEND|REPLACE]': {
    summary: 'Stores the libraries that FUNCTION DUMP has returned.',
  },
  'FUNCTION|STATS': { summary: 'Counts the libraries and functions.' },
  SCRIPT: { since: '2.6.0', helpSince: '5.0.0', summary: 'Manages stored scripts.' },
  'SCRIPT|DEBUG <YES|SYNC|NO>': { since: '3.2.0', summary: 'Accepts only NO, because there is no debugger.' },
  'SCRIPT|EXISTS sha1...': { summary: 'Returns 1 for each script that is stored.' },
  'SCRIPT|FLUSH [ASYNC|SYNC]': { summary: 'Removes all scripts.', history: [['6.2.0', 'New: ASYNC, SYNC.']] },
  'SCRIPT|KILL': { summary: 'Asks the running script to stop.' },
  'SCRIPT|LOAD script': { summary: 'Stores a script, and returns its SHA-1.' },
};
