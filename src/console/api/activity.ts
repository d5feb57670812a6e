/** The slow log, the live commands, and the channels with their messages. */

import { HoldfastError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { sleep } from '../../base/timers.ts';
import { METER } from '../../commands/api/meter.ts';
import { type Argument, native, type ReplyValue, Topic } from '../../native/addon.ts';
import { splitInline } from '../../resp/codec/inline.ts';
import { withoutPasswords } from '../../resp-server/acl/redact.ts';
import { descriptionOf } from '../../resp-server/reference/requests.ts';
import type { Access } from '../access.ts';
import { excerptOf, toBytes } from '../bytes.ts';
import { bufferOf, type Connection, itemsOf } from '../connection.ts';
import type { Input } from '../input.ts';
import { LISTED_CHANNELS_MAX } from '../keys/heavy-reads.ts';
import { compareNames } from '../natural-order.ts';
import type { Batch, ChannelList, LiveCommand, LiveMessage, SlowLog } from '../protocol.ts';

const SLOW_ENTRIES = 128;
const CHANNELS_MAX = 500;
const NAME_BYTES_MAX = 1_024;
const ARGUMENTS_MAX = 16;
const ARGUMENT_BYTES_MAX = 256;
const MESSAGE_BYTES_MAX = 2_048;
const BATCH = { everyMs: 200, items: 100, bytes: 128 * 1024 } as const;
/** A line without items is sent at this interval, so that a proxy does not close a quiet stream. */
const QUIET_BATCHES_MAX = 50;
const MONITOR_LINE = /^([\d.]+) \[(\d+) (.*?)\] (?=")/;

function shownArguments(argv: readonly Argument[]): Pick<LiveCommand, 'argv' | 'omitted'> {
  const first = argv.slice(0, ARGUMENTS_MAX).map((one) => (typeof one === 'object' ? one : String(one)));
  // Only the start of an argument is copied, because the application can pass a very long one.
  const starts = first.map((one) =>
    Buffer.from(
      typeof one === 'string'
        ? one.slice(0, ARGUMENT_BYTES_MAX + 1)
        : one.subarray(0, ARGUMENT_BYTES_MAX + 1),
    ),
  );
  const command = descriptionOf(starts);
  const shown = command === undefined ? starts : withoutPasswords(command, starts);
  return {
    argv: shown.map((start, at) => {
      return excerptOf(
        start,
        ARGUMENT_BYTES_MAX,
        shown === starts ? Buffer.byteLength(first[at] ?? '') : undefined,
      );
    }),
    ...(argv.length > first.length && { omitted: argv.length - first.length }),
  };
}

export async function slowLog(access: Access, signal: AbortSignal): Promise<SlowLog> {
  await access.requireAll(['SLOWLOG', 'GET'], signal);
  const reply = await (await access.connect(signal)).call('SLOWLOG', 'GET', SLOW_ENTRIES);
  const entries = itemsOf(reply).map((entry) => {
    const [id, atSeconds, micros, argv, client] = itemsOf(entry);
    return {
      id: Number(id),
      atMs: Number(atSeconds) * 1_000,
      durationMs: Number(micros) / 1_000,
      client: String(client ?? ''),
      ...shownArguments(itemsOf(argv).map(bufferOf)),
    };
  });
  return { entries };
}

/** Returns the number of channels with subscribers, or 0 if another server does not report it to this user. */
async function channelCount(access: Access, connection: Connection): Promise<number> {
  const { data } = access.opened().engine;
  if (data !== undefined) return native.subscribedNames(data.keyspaces[0] ?? 0, Topic.channel);
  const [info] = await connection.pipeline([['INFO', 'stats']]);
  return Number(/^pubsub_channels:(\d+)/m.exec(String(info))?.[1] ?? 0);
}

export async function channels(access: Access, signal: AbortSignal): Promise<ChannelList> {
  const connection = await access.connect(signal);
  // `PUBSUB CHANNELS` has no pages, and an open screen repeats it. Some applications have a channel for each of their users.
  const count = await channelCount(access, connection);
  if (count > LISTED_CHANNELS_MAX) {
    const reason = `a list of ${count} channels would stall this process; listen to a name or a pattern instead`;
    throw new HoldfastError('TOO_LARGE', reason);
  }
  const all = itemsOf(await connection.call('PUBSUB', 'CHANNELS')).map(bufferOf);
  const allowed = all.filter(await access.channelFilter(signal));
  const shown = allowed
    .filter(({ length }) => length <= NAME_BYTES_MAX)
    .map((name) => name.toString('latin1'))
    .sort(compareNames)
    .slice(0, CHANNELS_MAX)
    .map((name) => Buffer.from(name, 'latin1'));
  const counts = shown.length === 0 ? [] : itemsOf(await connection.call('PUBSUB', 'NUMSUB', ...shown));
  return {
    channels: shown.map((name, at) => ({ channel: toBytes(name), subscribers: Number(counts[2 * at + 1]) })),
    omitted: allowed.length - shown.length,
  };
}

/** Collects the items for the next line. Beyond its limits it only counts them, so a slow page costs no memory. */
class Collector<Item> {
  #items: Item[] = [];
  #bytes = 0;
  #dropped = 0;
  #failure: unknown;

  /** `convert` is only called for an item that is kept. `bytes` is a measure of its work. */
  add(bytes: number, convert: () => Item): void {
    if (this.#items.length >= BATCH.items || this.#bytes + bytes > BATCH.bytes) this.#dropped++;
    else {
      this.#bytes += bytes;
      this.#items.push(convert());
    }
  }

  /** Passes the replies of a subscription to `receive`, until the request ends. Resolves when the subscription exists. */
  async follow(subscribe: () => Promise<Connection>, receive: (reply: ReplyValue) => void): Promise<void> {
    let connection = await subscribe();
    const readAll = async (): Promise<never> => {
      for (;;) {
        try {
          receive((await connection.read())[0] ?? null);
        } catch (error) {
          // One very long message has ended the connection, but should not end the stream.
          if (codeOf(error) !== 'TOO_LARGE') throw error;
          this.#dropped++;
          connection = await subscribe();
        }
      }
    };
    readAll().catch((error) => {
      // Catch-all: `lines` throws it.
      this.#failure = error;
    });
  }

  /** `check` runs before each line with items, and can end the stream. */
  async *lines(signal: AbortSignal, check?: () => Promise<unknown>): AsyncIterable<Batch<Item>> {
    yield { type: 'batch', items: [], dropped: 0 };
    for (let quiet = 1; this.#failure === undefined; quiet++) {
      await sleep(BATCH.everyMs, { signal });
      if (this.#items.length + this.#dropped === 0 && quiet < QUIET_BATCHES_MAX) continue;
      const batch = { type: 'batch', items: this.#items, dropped: this.#dropped } as const;
      this.#items = [];
      this.#bytes = 0;
      this.#dropped = 0;
      quiet = 0;
      await check?.();
      yield batch;
    }
    throw this.#failure;
  }
}

function subscriber(access: Access, signal: AbortSignal, ...argv: readonly Argument[]) {
  return async (): Promise<Connection> => {
    const connection = await access.connect(signal);
    await connection.call(...argv);
    return connection;
  };
}

function monitored(line: string): LiveCommand {
  const [head = '', seconds, db, client = ''] = MONITOR_LINE.exec(line) ?? [];
  const argv = splitInline(Buffer.from(line.slice(head.length)));
  return { atMs: Number(seconds) * 1_000, db: Number(db), client, ...shownArguments(argv) };
}

/** The stream `monitor`. */
export async function* liveCommands(access: Access, signal: AbortSignal): AsyncIterable<Batch<LiveCommand>> {
  await access.requireAll(['MONITOR'], signal);
  const collector = new Collector<LiveCommand>();
  await collector.follow(subscriber(access, signal, 'MONITOR'), (reply) => {
    const line = String(reply);
    collector.add(line.length, () => monitored(line));
  });
  const { store, engine } = access.opened();
  if (engine.data === undefined) return yield* collector.lines(signal);
  // `MONITOR` shows only Redis clients, but most calls of an application are methods of its store.
  const stop = store[METER].observe((argv) =>
    collector.add(0, () => ({ atMs: native.wallMs(), db: 0, client: 'store', ...shownArguments(argv) })),
  );
  try {
    yield* collector.lines(signal, () => access.requireAll(['MONITOR'], signal));
  } finally {
    stop();
  }
}

/** The stream `messages`. The ACL allows only the patterns that are in the rules of the user. */
export async function* liveMessages(
  input: Input,
  access: Access,
  signal: AbortSignal,
): AsyncIterable<Batch<LiveMessage>> {
  const pattern = input.bytes('pattern', NAME_BYTES_MAX);
  const command = /[*?[\\]/.test(pattern.toString('latin1')) ? 'PSUBSCRIBE' : 'SUBSCRIBE';
  const collector = new Collector<LiveMessage>();
  await collector.follow(subscriber(access, signal, command, pattern), (reply) => {
    const [channel, message] = itemsOf(reply).slice(-2);
    collector.add(0, () => ({
      atMs: native.wallMs(),
      channel: excerptOf(bufferOf(channel), NAME_BYTES_MAX),
      message: excerptOf(bufferOf(message), MESSAGE_BYTES_MAX),
    }));
  });
  yield* collector.lines(signal, () => access.permissions());
}
