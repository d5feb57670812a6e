/** How the report describes the stores of one process. */
import { holdfastVersion, packageVersion } from '../../harness/machine.js';
import type { System } from '../../harness/result.js';
import type { StoreName } from './stores.js';

const IN_PROCESS = 'in the memory of one process';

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
    setup: 'a record is an object; a file is written with v8.serialize',
    acknowledged: 'in the memory of one thread',
  },
  lruCache: {
    name: 'lru-cache',
    version: packageVersion('lru-cache'),
    setup: 'max is the number of keys, so nothing is evicted; a record is an object',
    acknowledged: 'in the memory of one thread',
  },
  lmdb: {
    name: 'lmdb',
    version: packageVersion('lmdb'),
    setup: 'noSync, 1,000 writes in each transaction; a record is MessagePack with shared structures',
    acknowledged: 'in a file, not synced',
  },
  floor: {
    name: 'native call alone (no store)',
    version: `node-addon-api ${packageVersion('node-addon-api')}`,
    setup: 'a C++ addon that only receives the key and the value; get returns a fixed string of 100 bytes',
    acknowledged: 'not stored: this row is no rival',
    isReference: true,
  },
};
