import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { HoldfastError } from '../../../src/base/errors.ts';
import { limits } from '../../../src/base/limits.ts';
import { type Channel, ShardClient } from '../../../src/cluster/app/client.ts';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { CallerId, type ToShard } from '../../../src/cluster/protocol.ts';
import { Attempt } from '../../../src/commands/executor.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { encodeOutcome } from '../../support/payloads.ts';

/** `posted` has the messages and the request chunks of the client, in their order. */
const open = (overrides: Partial<Channel> = {}) => {
  const posted: (ToShard | { type: 'requests'; shard: number; count: number; requests: Uint8Array })[] = [];
  const client: ShardClient = new ShardClient(0, {
    caller: CallerId.application,
    post: (message) => posted.push(message),
    submit: (shard, _, chunk) =>
      posted.push({ type: 'requests', shard, count: chunk.count, requests: chunk.take() }),
    defer: setImmediate,
    after: (delayMs, work) => setTimeout(work, delayMs),
    now: () => 0,
    // This process holds no read lease.
    waitAsLeaseholder: (_, id) => settle(client, [encodeOutcome('gone', id)]),
    deferWake: () => {},
    giveUp: () => {},
    awaitsIntent: () => false,
    ...overrides,
  });
  return { client, posted };
};
const settle = (client: ShardClient, outcomes: readonly Buffer[]): void => {
  const bytes = Buffer.concat(outcomes);
  client.outcomes(bytes, 0, bytes.length);
};
const turn = () => new Promise((resolve) => setImmediate(resolve));

const encoded = (...argv: string[]): Uint8Array => {
  const writer = new RequestWriter();
  writer.write(argv);
  return writer.take();
};

describe('a client', () => {
  it('sends nothing on a full disk, and paces a caller that retries without a pause', async () => {
    const { client, posted } = open();
    client.receive({ type: 'space', shard: 0, fullDisk: 'the disk is full' });
    const errors: unknown[] = [];
    for (const endMs = performance.now() + 200; performance.now() < endMs;)
      await client.request(['DEL', 'k'], decodeText).catch((error) => errors.push(error));
    expect(errors[0]).toMatchObject({ code: 'DISK_FULL', mayTakeEffect: false });
    expect(errors.length).toBeLessThan(40);
    expect(posted).toEqual([]);
  });

  it('removes all bytes of a request that cannot be encoded', async () => {
    const { client, posted } = open();
    const noText = {
      get byteLength(): number {
        throw new Error('not a word');
      },
    };
    const good = client.request(['SET', 'k', 'v'], decodeText);
    // @ts-expect-error what is checked above the client
    const bad = client.request(['SET', 'k', noText], decodeText);
    client.request(['GET', 'k'], decodeText).catch(() => {});
    good.catch(() => {});
    await expect(bad).rejects.toThrow('not a word');
    await turn();
    expect(posted).toEqual([
      {
        type: 'requests',
        shard: 0,
        count: 2,
        requests: new Uint8Array([...encoded('SET', 'k', 'v'), ...encoded('GET', 'k')]),
      },
    ]);
  });

  it('flushes its pending requests on close', () => {
    const { client, posted } = open();
    void client.request(['INCR', 'n'], decodeText);
    client.close(new HoldfastError('CLOSED', 'the store is closed'));
    expect(posted).toMatchObject([{ type: 'requests', count: 1 }]);
  });

  it('fails only the affected caller when a reply cannot be decoded', async () => {
    const { client } = open();
    const calls = [client.request(['GET', 'k'], decodeText), client.request(['INCR', 'n'], decodeText)];
    settle(client, [encodeOutcome('reply', 1, 'no reply\r\n'), encodeOutcome('reply', 2, ':7\r\n')]);
    await expect(calls[0]).rejects.toThrow(RangeError);
    expect(await calls[1]).toBe(7);
  });

  it('reports cancelled requests together, after requests and barriers', async () => {
    const { client, posted } = open();
    const attempts = [new Attempt(), new Attempt(), new Attempt()];
    const calls = attempts.map((attempt) => client.request(['LPOP', 'q'], decodeText, attempt));
    const outcomes = Promise.allSettled(calls);
    for (const attempt of attempts) attempt.withdraw();
    await turn();
    expect(posted.map(({ type }) => type)).toEqual(['requests', 'withdraw']);
    expect(posted[1]).toEqual({ type: 'withdraw', shard: 0, caller: CallerId.application, ids: [1, 2, 3] });
    client.abandoned([{ firstId: 1, count: 2, code: 'WITHDRAWN', mayTakeEffect: false }]);
    attempts[0]?.withdraw();
    await turn();
    expect(posted.length).toBe(2);
    client.abandoned([{ firstId: 3, count: 1, code: 'TIMEOUT', mayTakeEffect: true }]);
    const codes = (await outcomes).map((outcome) => outcome.status === 'rejected' && outcome.reason.code);
    expect(codes).toEqual(['WITHDRAWN', 'WITHDRAWN', 'TIMEOUT']);
  });

  it('asks the leader directly after a refused wait, unless a read has found an intent', async () => {
    let [waits, hasIntent] = [0, false];
    const { client } = open({
      waitAsLeaseholder: (_, id) => {
        waits++;
        settle(client, [encodeOutcome('gone', id)]);
      },
      awaitsIntent: () => hasIntent,
    });
    const waitsAfterRead = async () => {
      void client.barrier();
      await turn();
      return waits;
    };
    expect([await waitsAfterRead(), await waitsAfterRead()]).toEqual([1, 1]);
    hasIntent = true;
    expect(await waitsAfterRead()).toBe(2);
  });

  it('requests a barrier for new reads while earlier ones wait, so that their timeout starts', async () => {
    const { client, posted } = open();
    const reads = [client.barrier(), client.barrier()];
    await turn();
    const later = client.barrier();
    await turn();
    const barrier = { type: 'barrier', shard: 0 };
    expect(posted).toEqual([barrier, barrier]);
    client.receive({ type: 'barriers', shard: 0, count: 1, failure: { code: 'TIMEOUT', message: 'late' } });
    for (const read of reads) await expect(read).rejects.toMatchObject({ code: 'TIMEOUT' });
    client.receive({ type: 'barriers', shard: 0, count: 1, failure: undefined });
    await later;
  });

  it("sends a long request in parts, with the caller's ticket on the last part", async () => {
    const { client, posted } = open();
    const value = randomBytes(300_000);
    const calls = [
      ['SET', 'a', 'b'],
      ['SET', 'k', value],
      ['GET', 'k'],
    ].map((words) => client.request(words, decodeText));
    await turn();
    const requests = posted.flatMap((message) => (message.type === 'requests' ? [message] : []));
    const lengths = requests.map((message) => message.requests.length);
    expect(Math.max(...lengths)).toBeLessThan(128 * 1024);
    expect(requests.every(({ count }) => count === 1)).toBe(true);
    const sent = requests.map((message) => Buffer.from(message.requests));
    expect(sent[0]).toEqual(Buffer.from(encoded('SET', 'a', 'b')));
    expect(sent.at(-1)).toEqual(Buffer.from(encoded('GET', 'k')));
    const parts = sent.slice(1, -1).map((part) => {
      const [head = '', offset = ''] =
        /^.{4}\*4\r\n\$13\r\nHOLDFAST.PART\r\n\$\d+\r\n(\d+)\r\n\$\d+\r\n\d+\r\n\$\d+\r\n/s.exec(
          part.toString('latin1'),
        ) ?? [];
      return { offset: Number(offset), bytes: part.subarray(head.length, -2) };
    });
    const whole = new RequestWriter();
    whole.write(['SET', 'k', value]);
    expect(Buffer.concat(parts.map(({ bytes }) => bytes)).equals(whole.take().subarray(4))).toBe(true);
    expect(parts[1]?.offset).toBe(parts[0]?.bytes.length);
    settle(
      client,
      sent.map((_, at) => encodeOutcome('reply', at + 1)),
    );
    expect(await Promise.all(calls)).toEqual([1, sent.length - 1, sent.length]);
  });

  it('is busy while too many bytes are awaiting a reply', async () => {
    const { client } = open();
    const value = 'x'.repeat(64 * 1024 * 1024);
    for (let bytes = 0; bytes < limits.pendingBytesMax; bytes += value.length) {
      client.request(['SET', 'k', value], decodeText).catch(() => {});
    }
    await expect(client.request(['GET', 'k'], decodeText)).rejects.toMatchObject({ code: 'BUSY' });
    client.abandoned([{ firstId: 1, count: 1, code: 'TIMEOUT', mayTakeEffect: false }]);
    client.request(['GET', 'k'], decodeText).catch(() => {});
    expect(client.pending).toBe(4);
  });
});
