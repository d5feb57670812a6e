// Runs the scenario under the fakes of node:test, which are installed `before` or `after` the import of holdfast.
import { mock } from 'node:test';
import { useStore } from './timer-scenario.mjs';

const [when, folder] = process.argv.slice(2);
if (when === 'before') mock.timers.enable();
const holdfast = await import('holdfast');
if (when === 'after') mock.timers.enable();
for (const durable of [false, true]) await useStore(holdfast, folder, durable);
mock.timers.reset();
await useStore(holdfast, folder, false);

// A cleared timer would keep the process alive for an hour, and a cleared immediate would fail it.
const timers = await import('../../../dist/base/timers.js');
timers.clearTimeout(timers.setTimeout(() => {}, 3_600_000));
timers.clearImmediate(timers.setImmediate(() => process.exit(1)));
let ticks = 0;
const interval = timers.setInterval(() => {
  if (++ticks < 3) return;
  timers.clearInterval(interval);
  console.log('done');
}, 1);
