// A preload that appends one byte to the file `wake-ups-PID` in TMPDIR for each iteration of the shard worker's event loop.
const { appendFileSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { join } = require('node:path');
const threads = require('node:worker_threads');

function count() {
  appendFileSync(join(process.env.TMPDIR, `wake-ups-${process.pid}`), '.');
  // An unreferenced immediate lets the loop sleep, and runs when something else has woken it.
  setImmediate(count).unref();
}

if (threads.isMainThread) {
  // holdfast keeps preloads out of its threads.
  threads.Worker = class extends threads.Worker {
    constructor(url, options) {
      super(url, options.name?.endsWith('-shards') ? { ...options, execArgv: ['-r', __filename] } : options);
    }
  };
  syncBuiltinESMExports();
} else count();
