/** Saves and loads the snapshot of a state machine, as a peer does. The file's bytes are passed in base64. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemIo } from '../../../../dist/cluster/shard/platform.js';
import { SnapshotStore } from '../../../../dist/cluster/snapshot/snapshot-store.js';
import { native } from '../../../../dist/native/addon.js';
import { temporaryDirectory } from '../../../support/cluster.ts';

// The released recordings depend on these values.
const OWNER = { clusterId: 'c1'.repeat(16), shard: 0 };
const TERM = 1;

export async function saveSnapshot(machine: number, index: number): Promise<string> {
  using dir = temporaryDirectory();
  const state = { ...native.machineSave(machine), configuration: { members: [], outgoing: [] } };
  const { path } = await new SnapshotStore(OWNER, dir.path, systemIo).save(
    machine,
    () => ({ entryId: { index, term: TERM }, state }),
    new AbortController().signal,
  );
  return readFileSync(path, 'base64');
}

export async function loadSnapshot(machine: number, index: number, snapshot: string): Promise<void> {
  using dir = temporaryDirectory();
  const path = join(dir.path, 'snapshot');
  writeFileSync(path, snapshot, 'base64');
  const state = await new SnapshotStore(OWNER, dir.path, systemIo).load(path, machine, { index, term: TERM });
  native.machineRestore(machine, index, state);
}
