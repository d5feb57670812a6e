/** Runs commands that need more memory than the process may have. Prints what became of each, as JSON. */
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { limitMemory, outcome } from './limited-memory.mjs';

const SLACK_KB = 560_000;
const STRING_BYTES = 5e8;
const WAIT_MS = 60_000;
const TIME = { groupMs: 1, wallMs: 1, trustedMs: 1, addedMs: 0, outagePending: false };
const long = new Uint8Array(1e8);

// Before the addon is loaded, because its allocator reserves addresses at once.
limitMemory(SLACK_KB);
const { Keyspace } = await import('holdfast');
const { native } = await import('../../../dist/native/addon.js');
const { encodeBatch, encodeControl, encodePayload } = await import('../../support/payloads.ts');

/** An entry of a log with one command. */
const entryOf = (...words) => {
  const writer = new RequestWriter();
  writer.write(words);
  const batch = encodeBatch({ session: 7, firstSeq: 1, lowestUnacked: 1, count: 1 }, [writer.take()]);
  return encodePayload(1, TIME, [0, 0], [encodeControl('HOLDFAST.SESSION', 'OPEN', 7, 0), batch]);
};

const keyspace = new Keyspace();
keyspace.set('k', 'v');
const replica = native.machineCreate();
const entry = entryOf('SETRANGE', 'k', STRING_BYTES, 'x');

const outcomes = {
  arguments: outcome(() => keyspace.exists(Array(40).fill(long))),
  result: outcome(() => keyspace.setrange('new', STRING_BYTES, 'x')),
  entry: outcome(() => native.machineApply(replica, 1, entry, 0, WAIT_MS)),
  next: outcome(() => native.machineApply(replica, 2, null, 0, WAIT_MS)),
  others: outcome(() => [keyspace.get('k'), keyspace.exists('new')]),
};
process.stdout.write(JSON.stringify(outcomes));
