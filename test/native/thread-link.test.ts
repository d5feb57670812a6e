import { readFileSync } from 'node:fs';
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { isBug } from '../../src/base/bugs.ts';
import { HoldfastError } from '../../src/base/errors.ts';
import { shortageOf } from '../../src/base/shortage.ts';
import { deferred } from '../../src/base/wait.ts';
import { type LinkMessage, ThreadLink } from '../../src/native/thread-link.ts';

/** A function cannot be posted to another thread. */
const BUG = new TypeError('planted', { cause: () => {} });

const CAUSES = {
  abort: AbortSignal.abort().reason,
  uncloneable: Object.assign(new Error('refused', { cause: () => {} }), { code: 'ECONNREFUSED' }),
  sync: Object.assign(new Error('not synced'), { code: 'ENOSPC', syscall: 'fsync' }),
};

function linked() {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const told = deferred<string>();
  const functions = {
    read: (port: MessagePort) => receiveMessageOnPort(port)?.message,
    fail: () => Promise.reject(new HoldfastError('NO_QUORUM', 'no leader', { mayTakeEffect: true })),
    readMissing: () => readFileSync('/no/such/file'),
    hitBug: () => Promise.reject(BUG),
    failWith: (name: keyof typeof CAUSES) =>
      Promise.reject(new HoldfastError('IO', 'failed', { cause: CAUSES[name] })),
    hang: () => deferred().promise,
    note: (text: string) => told.resolve(text),
  };
  ThreadLink.over<typeof functions, object>(port2, functions);
  return { link: ThreadLink.over<object, typeof functions>(port1, {}), told: told.promise };
}

test('a call transfers its ports, and an error keeps its code', async () => {
  const { link } = linked();
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  port1.postMessage('moved');
  expect(await link.callWith([port2], 'read', port2)).toBe('moved');
  await expect(link.call('fail')).rejects.toMatchObject({ code: 'NO_QUORUM', mayTakeEffect: true });
});

test('a system error stays an expected error, and a bug stays a bug with its stack', async () => {
  const { link } = linked();
  const expected = await link.call('readMissing').catch((error) => error);
  const bug = await link.call('hitBug').catch((error) => error);
  expect(expected).toMatchObject({ code: 'IO', cause: { code: 'ENOENT' } });
  expect(bug).toMatchObject({ code: 'INTERNAL', cause: { stack: BUG.stack } });
  expect([isBug(expected), isBug(bug)]).toEqual([false, true]);
});

test.each(['abort', 'uncloneable', 'sync'] as const)('an error arrives with its cause: %s', async (kind) => {
  const { name, message, code } = CAUSES[kind];
  const error = await linked()
    .link.call('failWith', kind)
    .catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'IO', cause: { name, message, code: String(code) } });
  expect(shortageOf(error)).toBeUndefined();
});

test('a refusal rejects pending and further calls with the first error, but the other thread can still be told', async () => {
  const { link, told } = linked();
  const pending = link.call('hang');
  link.refuse(new HoldfastError('FAULTED', 'a worker exited'));
  link.refuse(new HoldfastError('CLOSED', 'the store is closed'));
  await expect(pending).rejects.toMatchObject({ code: 'FAULTED' });
  await expect(link.call('hang')).rejects.toMatchObject({ code: 'FAULTED' });
  link.tell('note', 'stop');
  expect(await told).toBe('stop');
});

test('a result that is no promise is sent before the next message of its thread', () => {
  const sent: LinkMessage[] = [];
  const link = new ThreadLink<{ status(): number }, object>((message) => sent.push(message), {
    status: () => 7,
  });
  link.receive({ id: 1, name: 'status', args: [] });
  expect(sent).toEqual([{ id: 1, result: 7 }]);
});

test('a promise of a library is awaited too, because an application can replace the global class', async () => {
  const sent = deferred<LinkMessage>();
  // biome-ignore lint/suspicious/noThenProperty: this is what Bluebird and Zone.js return.
  const status = () => ({ then: (resolve: (value: number) => void) => resolve(7) });
  new ThreadLink<{ status(): unknown }, object>(sent.resolve, { status }).receive({
    id: 1,
    name: 'status',
    args: [],
  });
  expect(await sent.promise).toEqual({ id: 1, result: 7 });
});
