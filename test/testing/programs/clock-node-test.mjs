// A keyspace under the fake timers of node:test. It is not closed, because its clock must not keep the process alive.
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { createRedis } from '../../../dist/entries/ioredis.js';
import { Keyspace, open } from '../../../dist/index.js';
import { TestClock } from '../../../dist/testing/clock/index.js';

const clock = new TestClock();
const keyspace = new Keyspace({ clock });
mock.timers.enable();
const FakeDate = Date;

keyspace.set('minute', 'v', { ex: 60 });
keyspace.set('day', 'v', { ex: 86_400 });
const pop = keyspace.blpop('list', { timeoutMs: 60_000 });
mock.timers.tick(60_000);
assert.equal(await pop, null);
assert.deepEqual(keyspace.keys('*'), ['day']);

await clock.advance('1h');
mock.timers.tick(1_000);
assert.equal(Date, FakeDate);
assert.equal(Date.now(), 3_661_000);
assert.equal(keyspace.ttl('day'), 86_400 - 3_661);

mock.timers.reset();
assert.equal(keyspace.dbsize(), 0);

// The first client of a process waits for files, which takes longer than the turns that `advance` counts.
clock.freeze();
const first = createRedis(await open({ clock })).blpop('list', 60);
await clock.advance('1m');
assert.equal(await Promise.race([first, 'pending']), null);
console.log('done');
