// Opens the directory in a thread, and ends that thread in the middle of its writes: by close(), by terminate(), and last
// by process.exit(). Keeps the last acknowledged count in a file.
// Fails if a write is lost or repeated, or a thread or descriptor is left.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';

const SLOW_INCR = "for i = 1, 100000 do end return redis.call('INCR', KEYS[1])";

function threadNames() {
  try {
    return readdirSync('/proc/self/task').map((id) =>
      readFileSync(`/proc/self/task/${id}/comm`, 'utf8').trim(),
    );
  } catch {
    // A thread has exited between the two reads.
    return threadNames();
  }
}

/** The cron thread outlives the last store by two seconds. */
const threads = () => threadNames().filter((name) => name !== 'holdfast-cron');
const descriptors = () => readdirSync('/proc/self/fd');

async function until(what, isDone) {
  for (const endMs = performance.now() + 15_000; !isDone(); await sleep(2))
    assert(performance.now() < endMs, `waited in vain until ${what}`);
}

async function write({ dir, acknowledged, countFile }) {
  const { open } = await import('holdfast');
  const store = await open({ dir });
  assert(Number(await store.get('n')) >= acknowledged[0], 'an acknowledged write is lost');
  // The first count is not checked, because the previous writer's last write may commit after the read above.
  let last;
  const record = (count) => {
    assert(last === undefined || count === last + 1, 'a write is lost or repeated');
    last = count;
    Atomics.store(acknowledged, 0, count);
    // The main thread cannot record the last count, because this thread keeps writing after the `exit` event.
    writeSync(countFile, String(count), 0);
  };
  parentPort.once('message', () => store.close());
  try {
    for (;;) {
      record(await store.incr('n'));
      record(await store.call('EVAL', SLOW_INCR, 1, 'n'));
    }
  } catch (error) {
    if (error.code !== 'CLOSED') throw error;
  }
}

async function startWriter(shared) {
  const { acknowledged } = shared;
  const writer = new Worker(new URL(import.meta.url), { workerData: shared });
  // A standby has a disk thread only while it has a lane.
  await until('the disk thread runs', () => threads().includes('holdfast-disk'));
  const count = Atomics.load(acknowledged, 0) + 30;
  await until('writes are acknowledged', () => Atomics.load(acknowledged, 0) > count);
  return writer;
}

async function main(dir, countPath) {
  const acknowledged = new Int32Array(new SharedArrayBuffer(4));
  const shared = { dir, acknowledged, countFile: openSync(countPath, 'w') };
  const close = (writer) => {
    writer.postMessage('close');
    return once(writer, 'exit');
  };
  // Node.js starts the threads of libuv's pool with their first job, and keeps them.
  await stat(countPath);
  let first;
  for (const end of [close, (writer) => writer.terminate(), close]) {
    await end(await startWriter(shared));
    await until('no native thread is left', () => !threads().some((name) => name.startsWith('holdfast-')));
    // Node.js keeps some threads and descriptors after their first use.
    first ??= { threads: threads().length, descriptors: descriptors().length };
    await until('no worker thread is left', () => threads().length <= first.threads);
    await until('no descriptor is left', () => descriptors().length <= first.descriptors);
  }
  await startWriter(shared);
  process.exit();
}

await (isMainThread ? main(...process.argv.slice(2)) : write(workerData));
