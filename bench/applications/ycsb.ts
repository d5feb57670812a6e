/**
 * Mixes in the style of the core workloads A to F of YCSB (Cooper et al., SoCC 2010). A record is one string of 1,000
 * bytes, which is read and written as a whole.
 */
import type { Client, Entry } from '../systems/clients/client.ts';
import type { Application, Instance, Place } from './application.ts';
import { checkValue, fill, randomFor, skewed, valueFor } from './data.ts';

const RECORDS = 10_000;
const RECORD_BYTES = 1_000;
const SCAN_LENGTH_MAX = 100;
/** A prime that spreads the popular records over the range of the keys. */
const SPREAD = 7_919;

type Operation = 'read' | 'update' | 'readLatest' | 'insert' | 'scan' | 'readModifyWrite';

/** A mix runs `main` in `percent` of its requests, and `other` in the rest. */
interface Mix {
  readonly main: Operation;
  readonly percent: number;
  readonly other: Operation;
}

const keyOf = (at: number): string => `record:${String(at).padStart(9, '0')}`;
const recordOf = (at: number): Entry => [keyOf(at), valueFor(keyOf(at), RECORD_BYTES)];

/** The records that this process has inserted, across all mixes, in acknowledgement order. */
const inserted: number[] = [];
let inserts = 0;

function start(client: Client, place: Place, { main, percent, other }: Mix): Instance {
  const random = randomFor(place);
  const drawRank = skewed(random, RECORDS);
  const drawRecord = () => (drawRank() * SPREAD) % RECORDS;
  const read = async (key: string) => checkValue(key, await client.get(key));
  const update = (key: string) => client.set(key, valueFor(key, RECORD_BYTES, random.below(1e6)));
  const operations: Record<Operation, () => Promise<unknown>> = {
    read: () => read(keyOf(drawRecord())),
    update: () => update(keyOf(drawRecord())),
    readLatest() {
      const age = drawRank();
      return read(keyOf(inserted.at(-1 - age) ?? RECORDS - 1 - (age - inserted.length)));
    },
    async insert() {
      const at = RECORDS + inserts++ * place.count + place.index;
      // Only mixes with scans pay the cost of keeping keys ordered.
      await (main === 'scan' ? client.insertOrdered([recordOf(at)]) : client.set(...recordOf(at)));
      inserted.push(at);
    },
    async scan() {
      const [first, length] = [drawRecord(), 1 + random.below(SCAN_LENGTH_MAX)];
      const values = await client.scan(keyOf(first), length);
      for (let at = 0; at < Math.min(length, RECORDS - first); at++)
        checkValue(keyOf(first + at), values[at] ?? null);
    },
    async readModifyWrite() {
      const key = keyOf(drawRecord());
      await read(key);
      await update(key);
    },
  };
  return { request: async () => void (await operations[random.below(100) < percent ? main : other]()) };
}

function mix(main: Operation, percent: number, other: Operation): Application {
  return {
    async prepare(client) {
      // Consecutive mixes can reuse the same records.
      if ((await client.get(keyOf(RECORDS - 1))) === null)
        await fill(RECORDS, recordOf, client.insertOrdered);
    },
    start: async (client, place) => start(client, place, { main, percent, other }),
  };
}

/** The six mixes. */
export const ycsb = {
  ycsbA: mix('read', 50, 'update'),
  ycsbB: mix('read', 95, 'update'),
  ycsbC: mix('read', 100, 'update'),
  ycsbD: mix('readLatest', 95, 'insert'),
  ycsbE: mix('scan', 95, 'insert'),
  ycsbF: mix('read', 50, 'readModifyWrite'),
};
