/**
 * The program of `spawn.test.ts`. The main thread and a worker each fill a keyspace and spawn a process. Prints how these
 * processes ended. The argument names the thread that goes first: the allocator keeps the state of later threads in the heap.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';

/** Whether the addon has marked its heap with `MADV_DONTFORK`. V8 marks its own memory too, but in smaller mappings. */
function isHeapExcluded(): boolean {
  const mappings = readFileSync('/proc/self/smaps', 'utf8').matchAll(
    /^Anonymous: +(?<kilobytes>\d+) kB$.*?^VmFlags:(?<flags>.*?)$/gms,
  );
  return mappings.some(({ groups }) => Number(groups?.kilobytes) > 50_000 && groups?.flags?.includes(' dc'));
}

async function fillAndSpawn(): Promise<unknown> {
  const { Keyspace } = await import('holdfast');
  using keyspace = new Keyspace();
  for (let i = 0; i < 100_000; i++) keyspace.set(`k${i}`, 'v'.repeat(1000));
  while (!isHeapExcluded()) await sleep(20);
  const child = spawn('echo', ['spawned']);
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  return { code, signal, output };
}

async function inWorker(): Promise<unknown> {
  const [result] = await once(new Worker(new URL(import.meta.url)), 'message');
  return result;
}

if (!isMainThread) parentPort?.postMessage(await fillAndSpawn());
else if (process.argv[2] === 'main')
  console.log(JSON.stringify({ main: await fillAndSpawn(), worker: await inWorker() }));
else console.log(JSON.stringify({ worker: await inWorker(), main: await fillAndSpawn() }));
