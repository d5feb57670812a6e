/** The command suites on a process that lacks the shard of all their keys. */
import { describe, expect } from 'vitest';
import { AsyncCommands } from '../../dist/commands/api/async.js';
import { Meter } from '../../dist/commands/api/meter.js';
import { describeBlocking } from '../api/suite/blocking.js';
import { describeCommands } from '../api/suite/index.js';
import { type Subject, sharedSubject, surfaceOf } from '../api/suite/subject.js';
import { taggedExecutor } from '../api/suite/tagged.js';
import { openSpread, tagOf } from '../support/spread.js';
import { openGuestEngine } from './guest-engine.js';

const SHARDS = 2;

async function openTaggedGuest(): Promise<Subject> {
  const cluster = await openSpread({ names: ['a', 'b', 'c'], shards: SHARDS, copies: 2, timeoutMs: 60_000 });
  const guest = await openGuestEngine(cluster);
  const { engine } = guest;
  expect((await engine.status()).shards.map(({ isHeld }) => isHeld)).toEqual([true, false]);
  const commands = (bytes: boolean) =>
    new AsyncCommands(taggedExecutor(engine.executor(bytes), bytes, tagOf(1, SHARDS)), bytes, new Meter());
  return {
    strings: surfaceOf(commands(false)),
    buffers: surfaceOf(commands(true)),
    async close() {
      await guest[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

describe('a process that lacks the shard', () => {
  const subject = sharedSubject(openTaggedGuest);
  describeCommands(subject);
  describeBlocking(subject);
});
