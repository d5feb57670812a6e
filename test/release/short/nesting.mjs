/**
 * Runs scripts at the nesting limits on each kind of thread that executes Lua. A stack overflow kills the process, and
 * both frame size and stack size depend on the platform. musl gives a thread only
 * 128 KB unless its creator asks for more.
 */
import { deepStrictEqual as assertEqual } from 'node:assert';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { isMainThread, Worker } from 'node:worker_threads';
import { Keyspace, open } from 'holdfast';
import { Redis } from 'ioredis';

/** The smallest stack that holdfast accepts for a worker thread of the application. */
const STACK_MB_MIN = 2;

/**
 * Nests calls through C functions until Lua refuses. Near that depth, it also drives the parser, JSON, MessagePack and
 * patterns to their own limits. It fails unless each limit was reached, and returns the deepest reply that is allowed.
 */
const SCRIPT = `
  local cycle, depth, refused = {}, 0, 0
  cycle[1] = cycle
  local function expect(text, ...)
    local _, message = pcall(...)
    if tostring(message):find(text, 1, true) then refused = refused + 1 end
  end
  local function atBottom()
    expect('syntax levels', function() assert(loadstring('return ' .. ('('):rep(300))) end)
    expect('nesting', cjson.encode, cycle)
    expect('nested', cjson.decode, ('['):rep(2000))
    expect('nested', cmsgpack.unpack, ('\\145'):rep(2000))
    expect('too complex', string.find, ('a'):rep(300), ('a?'):rep(300))
    cmsgpack.pack(cycle)
  end
  for _, nest in ipairs({
    function(f) string.gsub('a', 'a', f) end,
    function(f) coroutine.wrap(f)() end,
    function(f) table.sort({ 1, 2 }, f) end,
  }) do
    local function f()
      depth = depth + 1
      if depth == 190 then atBottom() end
      nest(f)
    end
    depth = 0
    expect('C stack overflow', f)
  end
  assert(refused == 3 * 6, refused .. ' limits were reached')
  local reply = 'bottom'
  for _ = 1, 99 do reply = { reply } end
  return reply`;

function checkReply(reply) {
  let depth = 0;
  for (; Array.isArray(reply); depth++) [reply] = reply;
  assertEqual([depth, reply], [99, 'bottom']);
}

/** Loading a library runs its top level. */
const LIBRARY = `#!lua name=nested
  local reply = (function() ${SCRIPT} end)()
  redis.register_function('nested', function() return reply end)`;

function onCallingThread() {
  const keyspace = new Keyspace();
  checkReply(keyspace.eval(SCRIPT));
  keyspace.close();
}

/** Runs the script as a write and as a read, from this thread and from a Redis client, and then loads it from a file. */
async function inStore(options) {
  const store = await open({ ...options, resp: { port: 0 }, timeoutMs: 120_000 });
  const client = new Redis(store.respAddress);
  for (const caller of [store, client])
    for (const command of ['EVAL', 'EVAL_RO']) checkReply(await caller.call(command, SCRIPT, 0));
  await client.quit();

  // A native background thread runs the libraries of an RDB file.
  const path = join(mkdtempSync('suite-'), 'dump.rdb');
  await store.call('FUNCTION', 'LOAD', LIBRARY);
  await store.save(path);
  await store.call('FUNCTION', 'FLUSH');
  await store.load(path);
  checkReply(await store.call('FCALL', 'nested', 0));
  await store.close();
}

export const CHECKS = {
  async 'nested scripts on the threads of the application'() {
    onCallingThread();
    const worker = new Worker(import.meta.filename, { resourceLimits: { stackSizeMb: STACK_MB_MIN } });
    assertEqual(await once(worker, 'exit'), [0]);
  },

  // The thread of the RESP server runs the scripts of its clients.
  'nested scripts in a store without a log': () => inStore({}),

  // The native thread `holdfast-apply` runs the writes. The shard worker only runs scripts without loops and functions.
  'nested scripts in a store with a log': () => inStore({ dir: mkdtempSync('suite-') }),
};

if (!isMainThread) onCallingThread();
