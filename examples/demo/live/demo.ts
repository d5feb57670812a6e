import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from 'holdfast';
import { Health, HoldfastError, open } from 'holdfast';
import { DemoCluster, PEER_NAMES } from '../cluster.ts';
import { messageOf } from '../failure.ts';
import type { PeerEvent, PeerSettings, WriterOptions } from '../messages.ts';
import type { DemoOptions } from '../run.ts';
import { reasonOf } from '../signals.ts';
import { deleteKeys, prepareKeys } from '../trace.ts';
import { receiveMessages, Workload } from '../workload.ts';
import { History, shopState } from './display.ts';
import { LivePeer, type PeerDependencies } from './peer.ts';
import type { DemoAction, DemoState } from './protocol.ts';
import { type Findings, Round, Rounds } from './rounds.ts';

/** Options of the live demo. */
export interface LiveOptions extends Omit<DemoOptions, 'seconds'> {
  /** The number of writes after which a new round begins. */
  roundWrites?: number;
}

const MAJORITY = Math.floor(PEER_NAMES.length / 2) + 1;
const ROUND_WRITES = 30_000;
const SAMPLE_EVERY_MS = 250;
/** The name of the replica in this process. */
const OWN_NAME = 'console';
const SETTINGS: PeerSettings = {
  // A restarted peer may have no majority until the user restarts another peer, however long that takes.
  openTimeoutMs: '24d',
  // A short log limits disk usage and restart time.
  snapshotLogBytes: '8mb',
};
const DONE: Record<DemoAction['action'], string> = {
  kill: 'killed',
  pause: 'paused',
  resume: 'resumed',
  restart: 'restarted',
};

/**
 * Three peer processes that write continuously, plus a non-voting replica in this process. The console runs
 * on the replica, so it survives the loss of any peer without counting toward the majority.
 */
export class LiveDemo implements AsyncDisposable {
  /** The replica's `health` option, which gives the console access to the replica. */
  readonly health = new Health();
  /** Aborts when the demo is interrupted or has failed. */
  readonly signal: AbortSignal;
  readonly #ending = new AbortController();
  readonly #options: LiveOptions;
  readonly #cluster: DemoCluster;
  readonly #peers: LivePeer[];
  readonly #rounds = new Rounds();
  readonly #history = new History();
  readonly #note: (text: string) => void;
  readonly #tell = async (news: PeerEvent): Promise<void> => this.#receive(news);
  #store: Store | undefined;
  #sampler: NodeJS.Timeout | undefined;
  /** Tracks startup, and then the replica's background work. Never rejects. */
  #work: Promise<unknown> | undefined;

  /** `note` receives a line for each action and each failure of a peer. */
  constructor(options: LiveOptions, note: (text: string) => void, signal: AbortSignal) {
    this.#options = options;
    this.#note = note;
    this.signal = AbortSignal.any([signal, this.#ending.signal]);
    const failed = (name: string, error: unknown): void => {
      this.#history.mark(`${name} exited`);
      note(messageOf(error));
    };
    this.#cluster = new DemoCluster(
      { ...options, settings: SETTINGS },
      { news: (news) => this.#receive(news), failed: (error, name) => failed(name, error) },
    );
    const addWriter = (name: string) => this.#addWriter(name);
    const dependencies: PeerDependencies = {
      cluster: this.#cluster,
      rounds: this.#rounds,
      signal: this.signal,
      addWriter,
      failed,
    };
    this.#peers = PEER_NAMES.map((name) => new LivePeer(name, dependencies));
    process.on('SIGCONT', this.#pauseAgain);
  }

  get dir(): string {
    return this.#cluster.dir;
  }

  /** Resolves when the data is restored and the writes begin. Rejects with the reason of {@link signal}. */
  async start(): Promise<void> {
    const started = this.#start().catch((error) => this.#ending.abort(error));
    this.#work = started;
    await Promise.race([started, reasonOf(this.signal)]);
    this.signal.throwIfAborted();
    this.#sampler = setInterval(() => this.#sample(), SAMPLE_EVERY_MS);
    for (const peer of this.#peers) peer.begin();
    this.#work = this.#runRounds(this.#store as Store).catch((error) => this.#ending.abort(error));
  }

  state(): DemoState {
    const { acknowledged, checkedAtMs: atMs, current } = this.#rounds;
    return {
      peers: this.#peers.map((peer) => peer.state()),
      acknowledged,
      check: atMs === undefined ? undefined : { atMs, ...this.findings() },
      ...this.#history.state(),
      ...shopState(this.#store, current.keys),
    };
  }

  /** Returns what the checks have found since the start. */
  findings(): Findings {
    return this.#rounds.findings();
  }

  /** Starts an action. Returns false if the peer's state does not allow it. */
  act({ peer, action }: DemoAction): boolean {
    const stopped = action === 'resume' ? [] : this.#shardsThatNeed(peer);
    if (this.signal.aborted || !this.#peers.find(({ name }) => name === peer)?.act(action)) return false;
    this.#history.mark(`${DONE[action]} ${peer}`, stopped);
    this.#note(`${DONE[action]} ${peer}`);
    return true;
  }

  /** Stops all processes and removes the data, unless `keep` is set. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort(new HoldfastError('CLOSED', 'the demo has stopped'));
    clearInterval(this.#sampler);
    process.off('SIGCONT', this.#pauseAgain);
    // Closing the replica waits for its pending writes, so resume any paused peers first.
    for (const peer of this.#peers) peer.act('resume');
    await this.#store?.close();
    await this.#cluster.dispose();
    await this.#work;
  }

  #running(): DemoState['peers'] {
    return this.#peers.map((peer) => peer.state()).filter(({ state }) => state === 'running');
  }

  /** Returns the shards that would lose their leader or their majority if this peer stopped. */
  #shardsThatNeed(name: string): readonly number[] {
    const running = this.#running();
    const peer = running.find((one) => one.name === name);
    if (peer === undefined) return [];
    return running.length > MAJORITY ? peer.leads : [...Array(this.#options.shards).keys()];
  }

  #sample(): void {
    this.#history.sample(this.#rounds.acknowledged);
    const running = this.#running();
    const led = running.length < MAJORITY ? [] : running.flatMap(({ leads }) => leads);
    const pauseMs = this.#history.measurePause(this.#options.shards, (shard) => led.includes(shard));
    if (pauseMs !== undefined) this.#note(`writes resumed after ${pauseMs} ms`);
  }

  async #start(): Promise<void> {
    const { signal, health } = this;
    await this.#cluster.startAll();
    const rdb = await this.#cluster.rdbFile(this.#options.rdb);
    await this.#cluster.peer('a').call('load', { path: rdb });
    const on = {
      fault: (error: Error) => this.#ending.abort(error),
      failover: ({ shard, leader }: { shard: number; leader: string }) => {
        // Marking every shard's election would clutter the plot.
        if (shard === 0) this.#history.mark(`${leader} elected`);
      },
    };
    const clusterOptions = await this.#cluster.clusterOptions();
    this.#store = await open({ ...clusterOptions, name: OWN_NAME, replica: true, signal, health, on });
    await prepareKeys(this.#store, this.#rounds.current.keys);
    await receiveMessages(this.#store, OWN_NAME, this.#tell);
  }

  /**
   * Starts and deletes rounds from the replica. A peer can't do this safely: it could be paused midway
   * and reset the keys much later. The replica also writes, so that the console has local activity to show.
   */
  async #runRounds(store: Store): Promise<never> {
    const { shards, roundWrites = ROUND_WRITES } = this.#options;
    let stopping: Promise<unknown> | undefined;
    for (;;) {
      const round = this.#rounds.current;
      const workload = new Workload(store, this.#addWriter(OWN_NAME), shards, this.#tell);
      try {
        await stopping;
        for (const { keys } of this.#rounds.removeOld()) await this.#persist(() => deleteKeys(store, keys));
        while (round.ledger.issued < roundWrites)
          await sleep(SAMPLE_EVERY_MS, undefined, { signal: this.signal });
        const next = new Round(round.number + 1);
        await this.#persist(() => prepareKeys(store, next.keys));
        this.#rounds.begin(next);
      } finally {
        stopping = workload.stop().then(({ writer }) => round.writers.delete(writer));
      }
    }
  }

  /** Retries `write` until a majority accepts it. */
  async #persist(write: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        await sleep(SAMPLE_EVERY_MS, undefined, { signal: this.signal });
      }
    }
  }

  #addWriter(name: string): WriterOptions {
    const { inFlight, roundWrites = ROUND_WRITES } = this.#options;
    // No new round can start without a majority, so cap the writes to keep failures from filling the ledger.
    const round = { number: this.#rounds.current.number, writesMax: roundWrites };
    return { writer: this.#rounds.addWriter(name), inFlight, round };
  }

  #receive(news: PeerEvent): void {
    if ('writer' in news) this.#rounds.record(news);
    if (news.type === 'written') this.#history.availability.add(news.spans);
    if (news.type === 'received') this.#history.received(news.text, news.by);
  }

  /**
   * After Ctrl-Z and `fg`, the shell resumes every demo process, including peers that the user had paused.
   */
  readonly #pauseAgain = (): void => {
    for (const peer of this.#peers)
      if (peer.state().state === 'paused') this.#cluster.peer(peer.name).pause();
  };
}
