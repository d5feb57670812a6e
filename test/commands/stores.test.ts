/** The command suites on each kind of store without peers. */
import { join } from 'node:path';
import { type OpenOptions, open } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { describeBlocking } from './suite/blocking.ts';
import { describeCommands } from './suite/index.ts';
import { type Subject, surfaceOf } from './suite/subject.ts';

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

test('call of a store points to the port for a command of the server', async () => {
  await using store = await open();
  await expect(store.call('CONFIG', 'GET', 'maxmemory')).rejects.toThrow('exist only on the RESP server');
});
