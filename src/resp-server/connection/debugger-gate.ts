/**
 * Refuses the script that follows `SCRIPT DEBUG YES`. There is no debugger, so that command fails. `redis-cli --ldb`
 * ignores the error and sends the script. Its user expects a trial on a copy of the data, but it would run for real.
 */

import * as encode from '../../resp/codec/encode.ts';
import type { Client } from '../client.ts';
import { nameOf } from '../command.ts';
import type { Gate } from '../gate.ts';

const NOT_RUN = encode.error(
  'ERR the script has not run, because it follows SCRIPT DEBUG and there is no debugger; debug it on a redis-server',
);

/** Records the mode of a request for `SCRIPT DEBUG`, whether or not the client may run it. */
export function noteDebugRequest([, , mode]: readonly Buffer[], client: Client): void {
  client.modes.expectsDebugger = ['YES', 'SYNC'].includes(nameOf(mode));
}

export const DEBUGGER_GATE: Gate = {
  isOpen: (client) => !client.modes.expectsDebugger,
  refusalOf({ name }, client) {
    if (!name.startsWith('EVAL')) return undefined;
    client.modes.expectsDebugger = false;
    return NOT_RUN;
  },
};
