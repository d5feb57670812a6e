/** The command suites on a keyspace of this process, on the promised surface over one, and on stores. */
import { join } from 'node:path';
import {
  type Argument,
  AsyncCommands,
  Keyspace,
  type OpenOptions,
  open,
  type ReplyValue,
  type SyncCommands,
  TransactionError,
} from 'holdfast';
import { describe } from 'vitest';
import { Meter } from '../../src/commands/api/meter.js';
import { temporaryDirectory } from '../support/cluster.js';
import { describeBlocking } from './suite/blocking.js';
import { describeCommands } from './suite/index.js';
import { type Subject, surfaceOf } from './suite/subject.js';

async function openKeyspace(): Promise<Subject> {
  const keyspace = new Keyspace();
  return {
    strings: surfaceOf(keyspace),
    buffers: surfaceOf(keyspace.bytes),
    close: async () => keyspace.close(),
  };
}

/** The promised surface over a synchronous one, as a store has it over its log. */
function promised(surface: SyncCommands<string> | SyncCommands<Buffer>, bytes: boolean): object {
  interface Request {
    readonly argv: readonly [string, ...Argument[]];
  }
  const executor = {
    // Nothing is answered at once here: stores do that, where they may.
    reads: new Proxy({}, { get: () => () => undefined }),
    // Nothing waits either.
    blockedClients: { wait: (request: Request, way: { run(request: Request): unknown }) => way.run(request) },
    async execute({ argv }: Request): Promise<ReplyValue> {
      return surface.call(...argv);
    },
    async transaction(requests: readonly Request[]): Promise<ReplyValue[]> {
      const transaction = surface.multi();
      for (const { argv } of requests) transaction.call(...argv);
      try {
        return transaction.exec();
      } catch (error) {
        if (error instanceof TransactionError) return [...error.replies];
        throw error;
      }
    },
  };
  return Reflect.construct(AsyncCommands, [executor, bytes, new Meter()]);
}

async function openPromised(): Promise<Subject> {
  const keyspace = new Keyspace();
  return {
    strings: surfaceOf(promised(keyspace, false)),
    buffers: surfaceOf(promised(keyspace.bytes, true)),
    close: async () => keyspace.close(),
  };
}

async function openStore(options: OpenOptions): Promise<Subject> {
  const store = await open(options);
  return { strings: surfaceOf(store), buffers: surfaceOf(store.bytes), close: () => store.close() };
}

/** A light client of a store in memory. */
async function openLightClient(): Promise<Subject> {
  const directory = temporaryDirectory();
  const path = join(directory.path, 'app.sock');
  const peer = await open({ resp: { path } });
  const subject = await openStore({ connect: path });
  const close = async (): Promise<void> => {
    await subject.close();
    await peer.close();
    directory.remove();
  };
  return { ...subject, close };
}

/** A store with a log, which writes go through. */
async function openLogged(): Promise<Subject> {
  const directory = temporaryDirectory();
  const subject = await openStore({ dir: directory.path, fsync: 'everysec' });
  const close = async (): Promise<void> => {
    await subject.close();
    directory.remove();
  };
  return { ...subject, close };
}

describe('Keyspace', () => {
  describeCommands(openKeyspace);
  describeBlocking(openKeyspace);
});

describe('AsyncCommands', () => {
  describeCommands(openPromised);
});

describe('Store in memory', () => {
  describeCommands(() => openStore({}));
  describeBlocking(() => openStore({}));
});

describe('Light client', () => {
  describeCommands(openLightClient);
  describeBlocking(openLightClient);
});

describe('Store with a log', () => {
  describeCommands(openLogged);
  describeBlocking(openLogged);
});
