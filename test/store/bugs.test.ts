/** Planted bugs in requests and background tasks are reported, and expected errors are not. */
import { type Duplex, PassThrough } from 'node:stream';
import { HoldfastError, open, type Store } from 'holdfast';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { native } from '../../dist/native/addon.js';
import { ThreadLink } from '../../dist/native/thread-link.js';
import { BlockedClients } from '../../dist/requests/blocking/blocked-clients.js';
import { RespClient } from '../../dist/resp/client/resp-client.js';
import { ReplySplitter } from '../../dist/resp/codec/reply-splitter.js';
import { Endpoint } from '../../dist/resp-server/endpoint/endpoint.js';
import { ShardWriter } from '../../dist/store/upstream/shards.js';

function bug(): never {
  throw new TypeError('planted');
}

let store: Store;
let logged: string[];
beforeEach(async () => {
  store = await open();
  logged = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((_, options) => {
    logged.push(JSON.stringify(options));
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await store.close();
});

const LOGGED_BUG = [expect.stringMatching(/HOLDFAST_BUG.*planted/)];

test('a method that hits a bug fails alone', async () => {
  vi.spyOn(BlockedClients.prototype, 'follow').mockImplementationOnce(bug);
  const expected = { code: 'INTERNAL', command: 'lpush', mayTakeEffect: true, cause: { message: 'planted' } };
  await expect(store.lpush('list', 'a')).rejects.toMatchObject(expected);
  expect(await store.lpush('list', 'b')).toBe(2);
});

test('the reason of a signal is not a bug', async () => {
  const controller = new AbortController();
  const reason = new TypeError('chosen by the application');
  const waiting = store.blpop('list', { signal: controller.signal });
  controller.abort(reason);
  await expect(waiting).rejects.toBe(reason);
});

test('a RESP command that hits a bug fails alone, and is logged', async () => {
  const socket = await (store as unknown as { connectClient(): Promise<Duplex> }).connectClient();
  const client = new RespClient(socket, 'the store');
  onTestFinished(() => client.close());
  vi.spyOn(store.upstream, 'cutOver').mockImplementationOnce(bug);
  await expect(client.call('REPLICAOF', 'NO', 'ONE')).rejects.toThrow('INTERNAL internal error: planted');
  expect(await client.call('PING')).toBe('PONG');
  expect(logged).toEqual(LOGGED_BUG);
});

test('a bug while following a server is not an I/O error', async () => {
  vi.spyOn(ShardWriter.prototype, 'open').mockImplementationOnce(bug);
  await expect(store.upstream.follow('redis://127.0.0.1:1')).rejects.toMatchObject({ code: 'INTERNAL' });
  expect(logged).toEqual(LOGGED_BUG);
});

test('a bug while the RESP server retries its port faults the store', async () => {
  const listen = vi.spyOn(Endpoint.prototype, 'listen');
  const served = await open({ resp: { port: 0 } });
  onTestFinished(() => served.close());
  const faulted = new Promise((resolve) => served.on('fault', resolve));
  vi.spyOn(ThreadLink.prototype, 'call')
    .mockRejectedValueOnce(new HoldfastError('IO', 'the port is in use'))
    .mockImplementationOnce(bug);
  const endpoint = listen.mock.contexts[0] as Endpoint;
  await endpoint.listen(listen.mock.calls[0]?.[0] as never, () => {});
  expect(await faulted).toMatchObject({ code: 'FAULTED', message: 'internal error: planted' });
});

test.each<[string, string, (stream: PassThrough) => unknown]>([
  ['a closed connection', 'IO', (stream) => stream.end()],
  ['an error without a code', 'IO', (stream) => stream.destroy(new Error('refused by TLS'))],
  ['an invalid integer', 'PROTOCOL', (stream) => stream.write(':x\r\n')],
  ['deep nesting', 'PROTOCOL', (stream) => stream.write(`${'*1\r\n'.repeat(100_000)}_\r\n`)],
  ['a bug', 'INTERNAL', () => vi.spyOn(ReplySplitter.prototype, 'next').mockImplementationOnce(bug)],
])('a RESP client reports %s as %s', async (_, code, cause) => {
  const stream = new PassThrough();
  const client = new RespClient(stream, 'the server');
  cause(stream);
  await expect(client.read()).rejects.toMatchObject({ code });
  expect(logged).toEqual(code === 'INTERNAL' ? LOGGED_BUG : []);
});

test('a bug in the periodic check for stopped scripts faults the store', async () => {
  const faulted = new Promise((resolve) => store.on('fault', resolve));
  vi.spyOn(native, 'takeScriptStops').mockImplementation(bug);
  expect(await faulted).toMatchObject({ code: 'FAULTED', cause: { message: 'planted' } });
  await store.close();
  expect(logged).toEqual(LOGGED_BUG);
});
