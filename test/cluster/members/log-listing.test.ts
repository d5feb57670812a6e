/** The tools that list a log show what clients have sent. */
import { expect, test } from 'vitest';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { listEntry } from '../../../src/cluster/members/log-listing.ts';
import { EntryRequests } from '../../../src/cluster/members/logged-requests.ts';
import { encodeCommand, encodeCommands, encodeTransaction } from '../../../src/resp/codec/request-encoder.ts';

const PAYLOAD_HEADER_BYTES = 48;
const BATCH_HEADER_BYTES = 28;

/** Returns an entry with one request. */
function payloadOf(resp: Buffer, seq = 1, session = 7): Buffer {
  const batch = Buffer.alloc(BATCH_HEADER_BYTES);
  batch.writeUInt32LE(session, 0);
  batch.writeUInt32LE(seq, 8);
  batch.writeUInt32LE(1, BATCH_HEADER_BYTES - 4);
  const writer = new RequestWriter();
  writer.writeEncoded(resp);
  return Buffer.concat([Buffer.alloc(PAYLOAD_HEADER_BYTES), batch, writer.take()]);
}

function listed(resp: Buffer, command?: string) {
  const payload = payloadOf(resp);
  return listEntry({ shard: 0, index: 1, payload }, new EntryRequests(payload), command);
}

test('the search for a lost part ends at an earlier request of its session', () => {
  const requests = new EntryRequests(payloadOf(encodeCommand(['HOLDFAST.PART', '5', '6', 'x']), 9));
  const write = encodeCommand(['SET', 'k', 'v']);
  requests.addEarlier(payloadOf(write, 3, 8));
  expect(requests.isIncomplete).toBe(true);
  requests.addEarlier(payloadOf(write, 7));
  expect(requests.isIncomplete).toBe(false);
});

test("the record of a store's options is not a client's request", () => {
  const configSet = ['HOLDFAST.CONFIG', 'maxmemory', '1'];
  expect(listed(encodeTransaction([configSet, ['HOLDFAST.CONFIG', 'options', '1']]))).toBeUndefined();
  expect(listed(encodeCommand(configSet))).toMatchObject({ requests: 1 });
});

test('each command of a followed Redis is a request', () => {
  const batch = encodeCommands([
    ['SET', 'k', 'x'.repeat(200)],
    ['DEL', 'k'],
  ]);
  const follow = encodeCommand(['HOLDFAST.FOLLOW', 'expected', 'next', 'RUN', batch]);
  expect(listed(follow, 'DEL')).toMatchObject({ requests: 2, examples: ['DEL k'] });
});
