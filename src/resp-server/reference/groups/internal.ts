import type { Entries } from './entry.ts';

/** RESP server commands for light clients, which `COMMAND` does not list. See `docs/design.md`. */
export const INTERNAL: Entries = {
  'HOLDFAST.BLOCK id command [argument...]': {
    summary: 'Starts a blocking command, while the connection runs further requests.',
  },
  'HOLDFAST.CHANGES pattern [position]': { summary: 'Returns the next page of the change feed.' },
  'HOLDFAST.DB index command [argument...]': { summary: 'Runs RESTORE in another database.' },
  'HOLDFAST.FORWARD [UNORDERED] [GOODBYE]': { summary: 'Turns off MOVED for this connection.' },
  'HOLDFAST.STATUS': { summary: 'Returns the status of the store as JSON.' },
  'HOLDFAST.UNBLOCK id': { summary: 'Cancels a wait that HOLDFAST.BLOCK has started.' },
};
