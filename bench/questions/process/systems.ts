/** How the report describes the in-process stores. */
import { holdfastVersion, packageVersion } from '../../harness/machine.ts';
import type { System } from '../../harness/result.ts';
import type { StoreName } from './stores.ts';

const IN_PROCESS = "in one process's memory";

/** The description of each store. */
export const SYSTEMS: Readonly<Record<StoreName, System>> = {
  keyspace: {
    name: 'holdfast Keyspace',
    version: holdfastVersion(),
    setup: 'new Keyspace(), with synchronous calls; a record is a hash',
    acknowledged: IN_PROCESS,
  },
  awaited: {
    name: 'holdfast, await store',
    version: holdfastVersion(),
    setup: 'open() without peers or a log, with one awaited call at a time; a record is a hash',
    acknowledged: IN_PROCESS,
  },
  map: {
    name: 'Map',
    version: `V8 ${process.versions.v8.split('-')[0]}`,
    setup: 'a record is an object; saved with v8.serialize',
    acknowledged: "in one thread's memory",
  },
  lruCache: {
    name: 'lru-cache',
    version: packageVersion('lru-cache'),
    setup: 'max equals the key count, so nothing is evicted; a record is an object',
    acknowledged: "in one thread's memory",
  },
  lmdb: {
    name: 'lmdb',
    version: packageVersion('lmdb'),
    setup: 'noSync, 1,000 writes per transaction; a record is MessagePack with shared structures',
    acknowledged: 'in a file, not synced',
  },
  floor: {
    name: 'native call alone (no store)',
    version: `node-addon-api ${packageVersion('node-addon-api')}`,
    setup:
      'a C++ addon that accepts the key and value and discards them; get returns a fixed 100-byte string',
    acknowledged: 'not stored (baseline only)',
    isReference: true,
  },
};
