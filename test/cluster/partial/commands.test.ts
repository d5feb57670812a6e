/** Runs the command suites on a process that does not host the shard with their keys. */
import { beforeEach, describe, expect, vi } from 'vitest';
import { AsyncCommands } from '../../../dist/commands/api/async.js';
import { Meter } from '../../../dist/commands/api/meter.js';
import { describeBlocking } from '../../commands/suite/blocking.ts';
import { describeCommands } from '../../commands/suite/index.ts';
import { type Subject, sharedSubject, surfaceOf } from '../../commands/suite/subject.ts';
import { taggedExecutor } from '../../commands/suite/tagged.ts';
import { describeTransactions } from '../../commands/suite/transactions.ts';
import { IS_LONG } from '../../support/effort.ts';
import { openPartialMode, tagOf } from '../../support/partial.ts';
import { openNonHostEngine } from './non-host-engine.ts';

// The suites start a cluster, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const SHARDS = 2;
/** The tests that cannot pass here, with the reason. */
const SKIPPED: Readonly<Record<string, string>> = {
  'scan by type': 'a page of SCAN covers only one of several shards',
  'a script runs in a transaction, with a key that it does not declare':
    'a key in the code of a script gets no tag',
};

async function openTaggedNonHost(): Promise<Subject> {
  const cluster = await openPartialMode({
    names: ['a', 'b', 'c'],
    shards: SHARDS,
    copies: 2,
    timeoutMs: 60_000,
  });
  const nonHost = await openNonHostEngine(cluster);
  const { engine } = nonHost;
  expect((await engine.status()).shards.map(({ isHosted }) => isHosted)).toEqual([true, false]);
  // The declarations omit the internal constructor.
  const commands = (bytes: boolean): object =>
    Reflect.construct(AsyncCommands, [
      taggedExecutor(engine.executor(bytes), bytes, tagOf(1, SHARDS)),
      bytes,
      new Meter(),
    ]);
  return {
    strings: surfaceOf(commands(false)),
    buffers: surfaceOf(commands(true)),
    async close() {
      await nonHost[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

describe('a process that does not host the shard', () => {
  beforeEach(({ task, skip }) => skip(task.name in SKIPPED, SKIPPED[task.name]));
  const subject = sharedSubject(openTaggedNonHost);
  // `test/resp-server/partial/commands.test.ts` already compares each command on such a process with a full copy.
  if (IS_LONG) describeCommands(subject);
  else describeTransactions(subject);
  describeBlocking(subject);
});
