import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import slotOf from 'cluster-key-slot';
import type { Store } from 'holdfast';
import { HoldfastError } from 'holdfast';
import { AckRecorder, monotonicMs } from './ack-spans.ts';
import { anyProduct, anyRemark } from './data.ts';
import type { PeerEvent, WriterOptions } from './messages.ts';
import {
  CHANNELS,
  idIn,
  type PlannedWrite,
  POINTS,
  parseWriteId,
  planWrite,
  type WorkloadKeys,
  withId,
  workloadKeys,
} from './plan.ts';

/** Number of sequence numbers in an announcement. */
const ANNOUNCE_BLOCK = 32;
const SLOT_BITS = 14;
/** The page shows one message per this many writes. The second write in each block is always a message. */
const REPORTED_EVERY = 800;
/** Messages are truncated, because a console user can publish anything on these channels. */
const TEXT_CHARS_MAX = 100;
const REPORT_EVERY_MS = 10;
const AFTER_FAILURE_MS = 50;
/** The maximum random delay before each write in the live demo, which may run for hours on a laptop. */
const LIVE_PAUSE_MS_MAX = 100;

/** Sends an event to the demo. Resolves when it has left this process. */
export type Tell = (news: PeerEvent) => Promise<void>;

/** Writes continuously with limited concurrency, and reports every result. */
export class Workload {
  readonly #store: Store;
  readonly #writer: string;
  readonly #round: WriterOptions['round'];
  readonly #keys: WorkloadKeys;
  readonly #shards: number;
  readonly #tell: Tell;
  readonly #recorder = new AckRecorder();
  readonly #timer: NodeJS.Timeout;
  #acknowledged: number[] = [];
  #refused: number[] = [];
  #next = 0;
  /** Sequence numbers below this one may be used. */
  #announced = 0;
  #announcing: Promise<void> | undefined;
  #stopping = false;
  readonly #lanes: Promise<void>[];

  /** Starts to write. */
  constructor(store: Store, options: WriterOptions, shards: number, tell: Tell) {
    this.#store = store;
    this.#writer = options.writer;
    this.#round = options.round;
    this.#keys = workloadKeys(options.round?.number);
    this.#shards = shards;
    this.#tell = tell;
    this.#timer = setInterval(() => void this.#report(), REPORT_EVERY_MS);
    this.#lanes = Array.from({ length: options.inFlight }, () => this.#lane());
  }

  /** Resolves when all writes have a result, and all results are reported. */
  async stop(): Promise<{ writer: string; issued: number }> {
    this.#stopping = true;
    await Promise.all(this.#lanes);
    clearInterval(this.#timer);
    await this.#report();
    return { writer: this.#writer, issued: this.#next };
  }

  async #lane(): Promise<void> {
    for (;;) {
      if (this.#round !== undefined) await sleep(Math.random() * LIVE_PAUSE_MS_MAX);
      if (this.#stopping || this.#next === this.#round?.writesMax) return;
      const sequence = this.#next++;
      await this.#announce(sequence);
      await this.#write(sequence);
    }
  }

  /** Announces a sequence number before it is used, because this process can be killed at any time. */
  async #announce(sequence: number): Promise<void> {
    if (sequence + ANNOUNCE_BLOCK >= this.#announced && this.#announcing === undefined) {
      const below = this.#announced + 2 * ANNOUNCE_BLOCK;
      this.#announcing = this.#tell({ type: 'issuing', writer: this.#writer, below }).then(() => {
        this.#announced = below;
        this.#announcing = undefined;
      });
    }
    while (sequence >= this.#announced) await (this.#announcing ?? this.#announce(sequence));
  }

  async #write(sequence: number): Promise<void> {
    const write = planWrite(this.#writer, sequence, this.#keys);
    try {
      await (this.#round === undefined ? perform : performLive)(this.#store, write);
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      if (!error.mayTakeEffect) this.#refused.push(sequence);
      await sleep(AFTER_FAILURE_MS);
      return;
    }
    this.#recorder.note((slotOf(write.key) * this.#shards) >> SLOT_BITS, monotonicMs());
    this.#acknowledged.push(sequence);
  }

  async #report(): Promise<void> {
    const spans = this.#recorder.take();
    const [acknowledged, refused] = [this.#acknowledged, this.#refused];
    if (acknowledged.length + refused.length === 0) return;
    this.#acknowledged = [];
    this.#refused = [];
    await this.#tell({ type: 'written', writer: this.#writer, acknowledged, refused, spans });
  }
}

/**
 * Subscribes to the live demo's messages until the store closes. Reports only a sample, because the full
 * stream would scroll by too fast to read.
 */
export async function receiveMessages(store: Store, by: string, tell: Tell): Promise<void> {
  const messages = await store.subscribe(CHANNELS);
  const report = async (): Promise<void> => {
    for await (const { message } of messages) {
      const sequence = parseWriteId(idIn(message))?.sequence ?? 0;
      if (sequence % REPORTED_EVERY === 1)
        void tell({ type: 'received', text: message.slice(0, TEXT_CHARS_MAX), by });
    }
  };
  // The subscription throws if the store faults, which the process reports separately.
  report().catch(() => {});
}

/** Like {@link perform}, but a cart contains the names of products, and each entry of a feed is also published. */
function performLive(store: Store, write: PlannedWrite): Promise<unknown> {
  const { key, id } = write;
  const seed = randomInt(2 ** 32);
  if (write.kind === 'cart') return store.hincrby(key, withId(anyProduct(seed), id), write.quantity);
  if (write.kind !== 'feed') return perform(store, write);
  const message = withId(anyRemark(seed), id);
  return store.multi().lpush(key, id).publish(write.channel, message).exec();
}

function perform(store: Store, write: PlannedWrite): Promise<unknown> {
  switch (write.kind) {
    case 'cart':
      return store.hincrby(write.key, write.id, write.quantity);
    case 'score':
      return store.zincrby(write.key, POINTS, write.member);
    case 'feed':
      return store.lpush(write.key, write.id);
    case 'order':
      return store.multi().decr(write.stockKey).rpush(write.key, write.id).exec();
  }
}
