/**
 * Refuses reads of the command line that would stall the application.
 *
 * The reply to an in-process client is built on the application's thread, and its limit applies only afterwards. So
 * `KEYS *` or `HGETALL` on a large value would block a production process for seconds, even from a read-only console.
 * A slow read with a short reply moves to another thread, but still delays the application's writes.
 *
 * So the work is estimated first, from the sizes of the keys. A command that is not known to read only a part counts as
 * reading its whole value. The estimate assumes that the elements of a value have similar sizes.
 */
import { native, Topic, type ValuePart } from '../../native/addon.ts';
import { nameOf } from '../../resp-server/command.ts';
import type { Description } from '../../resp-server/reference/catalog.ts';
import { descriptionOf, keysOf } from '../../resp-server/reference/requests.ts';
import { type Connection, REPLY_BYTES_MAX } from '../connection.ts';
import { KEY_TYPES } from '../protocol.ts';
import { NO_ROWS, partOf } from './local-source.ts';

/** The number of keys that a command may visit. */
const KEYS_MAX = 10_000;
/** The number of keys from which the length of all names is estimated. */
const SAMPLED_KEYS = 256;
/** The number of channels up to which they are listed. */
export const LISTED_CHANNELS_MAX = 2_000;
/** The number of words of a read. The estimate itself takes time for each of them. */
const WORDS_MAX = 1_000;
/** `BITCOUNT` and `BITPOS` copy nothing, so they read this number of bytes in the time of one byte of a reply. */
const BITS_SPEEDUP = 16;

const WALKS_KEYS = /^(keys|cluster\|(count|get)keysinslot)$/;
const CHANNEL_LISTS: Readonly<Record<string, Topic>> = {
  'pubsub|channels': Topic.channel,
  'pubsub|shardchannels': Topic.shardChannel,
};
const RANGE = /^(getrange|substr|lrange|zrange|zrevrange)$/;
/** Commands in which `COUNT` or `LIMIT` bounds the work. `SORT` and `GEOSEARCH` apply it only at their end. */
const COUNTED = /^([hsz]scan|x(rev)?range|xread|z(rev)?range(byscore|bylex)?)$/;
const RANDOM = /^[hsz]rand/;
/** Commands without the flag `fast` that read at most a few elements. */
const SHORT = /^(lindex|geo(dist|hash|pos)|memory\|usage|object\|.*|xinfo\|(groups|consumers))$/;

/** What the estimate needs to know about a key. */
export type ValueSize = Pick<ValuePart, 'typeName' | 'length' | 'memory'>;

/** Returns the greatest number that is `distance` words after `token`, because an option can be repeated. */
function optionOf(argv: readonly Buffer[], token: string, distance: number): number | undefined {
  const numbers = argv.flatMap((word, at) =>
    at > 0 && nameOf(word) === token ? Number(String(argv[at + distance])) : [],
  );
  // `COUNT 0` and a negative `LIMIT` can mean all elements.
  return numbers.length === 0
    ? undefined
    : Math.max(...numbers.map((count) => (count > 0 ? count : Infinity)));
}

/** Returns the number of elements, or bytes of a string, that a command reads of a value. */
function elementsOf(
  { name, flags }: Description,
  argv: readonly Buffer[],
  { typeName, length }: ValueSize,
): number {
  const [first = 1, second = 0] = argv.slice(2, 4).map((word) => Number(String(word)) || 0);
  // Only a negative count repeats elements.
  if (RANDOM.test(name)) return first < 0 ? -first : Math.min(first, length);
  const isByIndex = RANGE.test(name) && !argv.slice(4).some((word) => nameOf(word).startsWith('BY'));
  const indexOf = (index: number) => Math.min(length, Math.max(0, index < 0 ? length + index : index));
  if (isByIndex) return indexOf(second) - indexOf(first) + 1;
  if (COUNTED.test(name)) {
    const count = optionOf(argv, 'COUNT', 1) ?? optionOf(argv, 'LIMIT', 2);
    return Math.min(length, count ?? (name.endsWith('scan') ? 1 : length));
  }
  if (name === 'xpending') {
    const count = argv[nameOf(argv[3]) === 'IDLE' ? 7 : 5];
    // Entries stay pending after their deletion, so an empty stream can have many.
    return Math.min(Math.max(1, length), Number(String(count)) || 0);
  }
  // Without `FULL`, the reply is a summary.
  if (name === 'xinfo|stream' && argv.length === 3) return 0;
  if (name === 'bitcount' || name === 'bitpos') return length / BITS_SPEEDUP;
  if (name === 'get' || name === 'mget' || !(flags.includes('fast') || SHORT.test(name))) return length;
  // A command that names no element, such as `HLEN`, reads none.
  return typeName === 'string' || name === 'exists' || name.startsWith('memory') ? 0 : argv.length - 2;
}

const refusal = (advice: string) =>
  `TOO_LARGE the command has not run, because it would stall the store. ${advice}`;
const WALK_REFUSAL = refusal(`Search on the keys screen, or use SCAN with a COUNT of up to ${KEYS_MAX}`);

function walksManyKeys(argv: readonly Buffer[]): boolean {
  const name = descriptionOf(argv)?.name ?? '';
  return WALKS_KEYS.test(name) || (name === 'scan' && (optionOf(argv, 'COUNT', 1) ?? 0) > KEYS_MAX);
}

/** Estimates the bytes of the names that a request visits, to which the time of its pattern is proportional. */
function walkedBytes(
  argv: readonly Buffer[],
  db: number,
  keyspaces: readonly number[],
  keyCount: number,
): number {
  const visited = walksManyKeys(argv) ? keyCount : nameOf(argv[0]) === 'SCAN' && optionOf(argv, 'COUNT', 1);
  if (!visited) return 0;
  const count = Math.ceil(SAMPLED_KEYS / keyspaces.length);
  const query = { database: db, prefix: Buffer.alloc(0), types: KEY_TYPES, count, nameBytesMax: 0 };
  // The first of the four facts of a key is the length of its name.
  const lengths = keyspaces.flatMap((id) => [
    ...native.browseKeys(id, 0, query).facts.filter((_, at) => at % 4 === 0),
  ]);
  const mean = lengths.reduce((sum, length) => sum + length, 0) / Math.max(1, lengths.length);
  return mean * Math.min(visited, keyCount);
}

/** As {@link heavyReadRefusal}, if another process has the data. It only checks the number of keys. */
export async function remoteReadRefusal(
  argv: readonly Buffer[],
  db: number,
  connect: () => Promise<Connection>,
): Promise<string | undefined> {
  if (!walksManyKeys(argv)) return undefined;
  const connection = await connect();
  await connection.select(db);
  const [size] = await connection.pipeline([['DBSIZE']]);
  return typeof size === 'number' && size > KEYS_MAX ? WALK_REFUSAL : undefined;
}

/** Returns the description of a command that can be refused. Writes never are. */
export function readCommandOf(argv: readonly Buffer[]): Description | undefined {
  const command = descriptionOf(argv);
  return command?.flags.includes('write') || command?.categories.includes('@scripting') ? undefined : command;
}

/** Returns the refusals that do not depend on the keys. */
export function refusalOfWords(
  { name }: Description,
  argv: readonly Buffer[],
  keyspaces: readonly number[],
): string | undefined {
  if (argv.length > WORDS_MAX) return refusal(`Use at most ${WORDS_MAX} words`);
  const topic = CHANNEL_LISTS[name];
  if (topic !== undefined && native.subscribedNames(keyspaces[0] ?? 0, topic) > LISTED_CHANNELS_MAX)
    return refusal('Ask for single channels with PUBSUB NUMSUB');
  // `GET pattern` can return any key for each element.
  if (name === 'sort_ro' && argv.slice(2).some((word) => nameOf(word) === 'GET')) return refusal('Omit GET');
  return undefined;
}

export function refusalOfValues(
  command: Description,
  argv: readonly Buffer[],
  values: readonly ValueSize[],
): string | undefined {
  const bytesOf = (value: ValueSize) =>
    (value.memory * elementsOf(command, argv, value)) / Math.max(1, value.length);
  const bytes =
    command.name === 'lcs'
      ? values.reduce((product, { length }) => product * (length + 1), 1)
      : values.reduce((sum, value) => sum + bytesOf(value), 0);
  return bytes > REPLY_BYTES_MAX
    ? refusal('Open the key on the keys screen, or ask for a small range or COUNT')
    : undefined;
}

/** Returns the text of an error reply if a request reads too much of `keyspaces`, which must contain all keys. */
export function heavyReadRefusal(
  argv: readonly Buffer[],
  db: number,
  keyspaces: readonly number[],
): string | undefined {
  const command = readCommandOf(argv);
  if (command === undefined) return undefined;
  const refused = refusalOfWords(command, argv, keyspaces);
  if (refused !== undefined) return refused;
  const keyCount = keyspaces.reduce((sum, id) => sum + (native.databaseSizes(id)[db]?.[0] ?? 0), 0);
  if (walksManyKeys(argv) && keyCount > KEYS_MAX) return WALK_REFUSAL;
  if (walkedBytes(argv, db, keyspaces, keyCount) > REPLY_BYTES_MAX)
    return refusal('The key names are long, so use SCAN with a small COUNT');
  const values = keysOf(argv, command).flatMap((key) => partOf(keyspaces, { db, name: key }, NO_ROWS) ?? []);
  return refusalOfValues(command, argv, values);
}
