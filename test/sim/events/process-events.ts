import { HoldfastError } from '../../../src/base/errors.ts';
import { FIRST_NEWS_MS } from '../../../src/cluster/partial/events/shard-events.ts';
import { type NativeSubscriber, native, Topic } from '../../../src/native/addon.ts';
import type { LogIndex } from '../../../src/raft/types.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { decodeReplies } from '../../../src/resp/codec/reply.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import { Deliveries } from './deliveries.ts';
import { MESSAGES_KEY, type Messages, type ShardMessages } from './messages.ts';
import { VirtualWakeUps } from './wake-ups.ts';

const CHANNELS = ['c1', 'c2'];
const PUBLISH_EVERY_MS = 25;
const PENDING_MAX = 5;
/** The mean lifetimes of the subscriptions of a process. Short ones test the start, and long ones the changes of the source. */
const LIFETIMES_MS = [30, 300, 300, 1e9];

interface Subscription {
  readonly name: string;
  readonly subscriber: NativeSubscriber;
  /** By shard. */
  readonly deliveries: readonly Deliveries[];
  /** How many snapshots the process had loaded at the start of the subscription. */
  readonly loadsBefore: number;
}

/** One shard, as this process receives it. */
interface Source extends ShardMessages {
  /** The messages up to this index may be missing, because a journal that has served this process began after it. */
  skipped: LogIndex;
  /** Whether the process took the messages from its own journal after its last callback. */
  isHost: boolean;
  /** Whether `open()` no longer waits for the shard. */
  isOpen: boolean;
  /** Whether the process is sure to know an index. Before that, a subscription begins when it reaches a leader. */
  hasNews: boolean;
  /** The number of messages that are too old for any subscriber of this process. */
  old: number;
}

/** The publisher and the subscribers of one process. */
export class ProcessEvents {
  readonly wakeUps: VirtualWakeUps;
  readonly #world: World;
  readonly #messages: Messages;
  readonly #peer: Peer;
  readonly #process: Process;
  readonly #sources: readonly Source[];
  readonly #subscriptions = new Set<Subscription>();
  readonly #machines: number[] = [];
  readonly #startedAtMs: number;
  #count = 0;
  #pending = 0;
  #loads = 0;

  constructor(world: World, messages: Messages, peer: Peer, process: Process) {
    this.#world = world;
    this.#messages = messages;
    this.#peer = peer;
    this.#process = process;
    this.#startedAtMs = process.now;
    this.wakeUps = new VirtualWakeUps(process);
    this.#sources = messages.shards.map((known, shard) => {
      // A leader from before the start may be deposed without knowing it, and then reports an old index.
      const old = world.leader(shard) === undefined ? known.log.messages.length : 0;
      return { ...known, old, skipped: 0, isHost: false, isOpen: false, hasNews: false };
    });
  }

  /** Describes a message that a subscriber still has to receive, if there is one. */
  get missing(): string | undefined {
    for (const { name, deliveries } of this.#subscriptions) {
      for (const [shard, { skipped }] of this.#sources.entries()) {
        const message = deliveries[shard]?.missing(skipped);
        if (message !== undefined) return `${name} does not receive ${JSON.stringify(message)}`;
      }
    }
    return undefined;
  }

  /** All shards have had a leader for a while, so each subscription has begun, even if `open()` had no news of a shard. */
  requireStarts(): void {
    for (const { deliveries } of this.#subscriptions)
      for (const ofShard of deliveries) ofShard.requireStart();
  }

  /** Publishes a message on each channel of each shard, so that every subscriber is due one. Rejects if one fails. */
  async publishEverywhere(): Promise<void> {
    const ofShard = ({ channel }: Source, shard: number) =>
      [...CHANNELS, channel].map((one) => this.#publish(shard, one));
    await Promise.all(this.#sources.flatMap(ofShard));
  }

  /** Creates the native replica of the next shard. All of them share the subscribers, as in a real process. */
  createMachine(): number {
    const id = native.machineCreate(undefined, this.#machines[0]);
    // The cron thread runs in real time, and an outlet reports each of its sweeps with a frame.
    native.setActiveExpire(id, false);
    this.#machines.push(id);
    return id;
  }

  /** The worker has reported a shard as ready. After the last one, `open()` resolves and the application begins. */
  ready(shard: number): void {
    const source = this.#sources[shard] as Source;
    if (source.isOpen) return;
    source.isOpen = true;
    source.hasNews = this.#process.now < this.#startedAtMs + FIRST_NEWS_MS;
    if (!source.hasNews) source.old = 0;
    if (!this.#sources.every(({ isOpen }) => isOpen)) return;
    for (const lifetimeMs of LIFETIMES_MS) this.subscribe(lifetimeMs);
    this.#publishLater();
  }

  /** The process has loaded the snapshot at `index`. */
  restored(shard: number, index: LogIndex): void {
    const source = this.#sources[shard] as Source;
    this.#loads++;
    source.snapshots.set(this.#peer.id, Math.max(index, source.snapshots.get(this.#peer.id) ?? 0));
    // A host skips the entries of its snapshot, even if it turns to the leader in the same callback.
    if (source.isHost) source.skipped = Math.max(source.skipped, index);
  }

  /** Called after each callback of the process. */
  stepped(): void {
    for (const [shard, source] of this.#sources.entries()) {
      const driver = this.#peer.driver(shard);
      if (driver === undefined) continue;
      source.isHost = driver.isReady;
      const journal = driver.isReady ? this.#peer.id : driver.raft.status().leader;
      source.skipped = Math.max(source.skipped, source.snapshots.get(journal) ?? 0);
    }
    this.wakeUps.poll();
  }

  /** Adds a subscriber to a random name. Another one replaces it after about `lifetimeMs`. */
  subscribe(lifetimeMs: number): void {
    const { random } = this.#world;
    const [topic, channel] = random.pick([
      [Topic.channel, random.pick(CHANNELS)],
      [Topic.pattern, 'c*'],
      // Only the first subscriber to a name causes a request to the leader, so this pattern is unique.
      [Topic.pattern, `c[12${this.#count}]`],
      [Topic.shardChannel, random.pick(this.#sources).channel],
    ] as const);
    const name = `${this.#nextName()} (${channel})`;
    const matches = (other: string) => (topic === Topic.pattern ? CHANNELS : [channel]).includes(other);
    const subscription: Subscription = {
      name,
      loadsBefore: this.#loads,
      deliveries: this.#sources.map(
        ({ log, hasNews }, shard) =>
          new Deliveries(name, log, matches, hasNews, this.#peer.driver(shard)?.applied ?? 0),
      ),
      subscriber: this.wakeUps.register((socket) => native.subscriberOpen(this.#machines, socket), {
        ready: () => this.#read(subscription) || renew(),
        failed: () => {},
      }),
    };
    const renew = () => {
      if (!this.#subscriptions.delete(subscription)) return;
      this.wakeUps.close(subscription.subscriber);
      this.subscribe(lifetimeMs);
    };
    this.#world.trace(() => `${name} subscribes`);
    subscription.subscriber.subscribe(topic, Buffer.from(channel));
    this.#subscriptions.add(subscription);
    this.#process.after(random.around(lifetimeMs), 'io', () => this.#world.isCalm || renew());
  }

  /** Checks the messages in the inbox. Returns false if the subscriber was removed because messages are missing. */
  #read({ name, subscriber, deliveries, loadsBefore }: Subscription): boolean {
    for (let taken = subscriber.take(false); taken?.length !== 0; taken = subscriber.take(false)) {
      if (taken === null) {
        // The journals of a schedule stay far below their limit, so only a snapshot removes records. It concerns this
        // subscriber only if it covers entries that the subscriber has not passed.
        const isJournalShort = this.#sources.some(
          ({ skipped }, shard) => shard > 0 && skipped > (deliveries[shard]?.passedIndex ?? 0),
        );
        // Rule S13 also removes the subscribers of a host that loads a snapshot itself.
        const hasReason = subscriber.hasSkipped ? this.#loads > loadsBefore : isJournalShort;
        check(hasReason, 'no needless overflow', () => `${name} is removed`);
        return false;
      }
      for (const parts of decodeReplies(taken, false) as string[][]) {
        const [channel = '', text = ''] = parts.slice(-2);
        const shard = Number.parseInt(text, 10);
        const source = this.#sources[shard] as Source;
        this.#world.trace(() => `${name} receives ${text}`);
        deliveries[shard]?.received(channel, text, source.skipped);
        const isNew = (source.log.positionOf(text) ?? 0) >= source.old;
        check(isNew, 'no message from before a restart', () => `${name} receives ${text}`);
        source.hasNews = true;
        if (!this.#peer.driver(shard)?.isReady) this.#messages.forwarded++;
      }
    }
    return true;
  }

  #publishLater(): void {
    this.#process.after(this.#world.random.around(PUBLISH_EVERY_MS), 'io', () => {
      if (this.#world.isCalm) return;
      this.#publishLater();
      if (this.#pending >= PENDING_MAX) return;
      const { random } = this.#world;
      const shard = random.int(0, this.#sources.length - 1);
      const channel = random.pick([...CHANNELS, (this.#sources[shard] as Source).channel]);
      this.#publish(shard, channel).catch(
        (error) => error instanceof HoldfastError || this.#world.failed(error),
      );
    });
  }

  async #publish(shard: number, channel: string): Promise<void> {
    const text = `${shard}/${this.#nextName()}`;
    const commands = [
      ['RPUSH', MESSAGES_KEY, `${channel} ${text}`],
      [CHANNELS.includes(channel) ? 'PUBLISH' : 'SPUBLISH', channel, text],
    ];
    this.#pending++;
    try {
      await this.#process.clients[shard]?.transaction(commands, decodeText);
    } finally {
      this.#pending--;
    }
  }

  #nextName(): string {
    return `${this.#peer.id}.${this.#peer.runs}.${++this.#count}`;
  }
}
