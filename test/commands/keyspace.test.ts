/** The command suites on a `Keyspace`, the quickest backend. `stores.test.ts` runs them on stores. */
import { Keyspace } from 'holdfast';
import { describeBlocking } from './suite/blocking.ts';
import { describeCommands } from './suite/index.ts';
import { type Subject, surfaceOf } from './suite/subject.ts';

async function openKeyspace(): Promise<Subject> {
  const keyspace = new Keyspace();
  return {
    strings: surfaceOf(keyspace),
    buffers: surfaceOf(keyspace.bytes),
    close: async () => keyspace.close(),
  };
}

describeCommands(openKeyspace);
describeBlocking(openKeyspace);
