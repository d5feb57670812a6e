import { HoldfastError } from 'holdfast';
import { Availability, monotonicMs } from './ack-spans.ts';
import { examine, judge } from './check.ts';
import { DEMO_RDB, DemoCluster, PEER_NAMES, type PeerName } from './cluster.ts';
import { Ledger } from './ledger.ts';
import type { PeerEvent } from './messages.ts';
import { type DemoResult, number } from './result.ts';
import type { Picture, View } from './view.ts';

export interface DemoOptions {
  /** The RDB file to restore. Default: the data of `data.ts`. */
  rdb: string | undefined;
  shards: number;
  /** Duration of the workload, including the failover. */
  seconds: number;
  /** Number of concurrent writes of each peer. */
  inFlight: number;
  /** Do not remove the data directory. */
  keep: boolean;
}

interface Failover {
  killed: PeerName;
  newLeader: PeerName;
  term: number;
  unavailableMs: number;
}

type Restart = Pick<DemoResult, 'startMs' | 'catchUpMs'>;
type Cost = Pick<DemoResult, 'lastWritesPerSecond' | 'cpuUsPerWrite'>;

const DRAW_EVERY_MS = 100;
const POLL_EVERY_MS = 10;
const START_WITHIN_MS = 30_000;
const FAILOVER_WITHIN_MS = 30_000;
const CATCH_UP_WITHIN_MS = 60_000;
const SETTLE_WITHIN_MS = 30_000;
const DIGEST_TRIES = 3;
const DIGEST_AGAIN_MS = 250;
/** Number of screen updates over which the write rate is averaged. */
const RATE_WINDOW_DRAWS = 10;

/** Runs the demo: starts a cluster, writes to it, kills the leader, and checks the data. */
export class Demo {
  readonly #options: DemoOptions;
  readonly #view: View;
  readonly #signal: AbortSignal;
  readonly #cluster: DemoCluster;
  readonly #ledger = new Ledger();
  readonly #availability = new Availability();
  readonly #recentTotals: { atMs: number; acknowledged: number }[] = [];
  #restore: Picture['restore'];
  #writing = false;
  #writingMs = 0;
  /** When the most recently started peer first reached another peer. */
  #peerStartedMs = 0;

  /** `signal` aborts the demo. `run` then rejects with its reason. */
  constructor(options: DemoOptions, view: View, signal: AbortSignal) {
    this.#options = options;
    this.#view = view;
    // Abort the demo if a peer exits unexpectedly.
    const failure = new AbortController();
    this.#signal = AbortSignal.any([signal, failure.signal]);
    this.#cluster = new DemoCluster(options, {
      news: (news) => this.#receive(news),
      failed: (error) => failure.abort(error),
    });
  }

  get dir(): string {
    return this.#cluster.dir;
  }

  /** Runs all steps. Always stops the peers, and removes the data unless `keep` is set. */
  async run(): Promise<DemoResult> {
    const painter = setInterval(() => this.#draw(), DRAW_EVERY_MS);
    try {
      return await this.#steps();
    } finally {
      clearInterval(painter);
      this.#view.close();
      await this.#cluster.dispose();
    }
  }

  async #steps(): Promise<DemoResult> {
    const phaseMs = (this.#options.seconds * 1_000) / 3;
    await this.#start();
    const restored = await this.#restoreFile();
    await this.#interruptible(this.#cluster.peer('a').call('prepare', null));
    const startedMs = monotonicMs();
    await this.#write(PEER_NAMES, 1);
    await this.#pass(phaseMs);
    const failover = await this.#killLeader();
    await this.#pass(phaseMs);
    const restart = await this.#restart(failover.killed);
    await this.#write([failover.killed], 2);
    const cost = await this.#measure(phaseMs);
    await this.#stopWriting();
    this.#writingMs = monotonicMs() - startedMs;
    return { ...(await this.#check()), ...restored, ...failover, ...restart, ...cost };
  }

  async #start(): Promise<void> {
    const { shards } = this.#options;
    this.#view.note(`starting three peers, data in ${this.dir}`);
    await this.#interruptible(this.#cluster.startAll());
    await this.#until('every shard to elect a leader', START_WITHIN_MS, () =>
      Array.from({ length: shards }, (_, shard) => shard).every((shard) => this.#cluster.leader(shard)),
    );
    const leaders = Array.from({ length: shards }, (_, shard) => this.#cluster.leader(shard)?.name);
    this.#view.note(
      shards === 1 ? `peer ${leaders[0]} is the leader` : `shard leaders: ${leaders.join(' ')}`,
    );
  }

  async #restoreFile(): Promise<Pick<DemoResult, 'keysRestored' | 'restoreMs'>> {
    const rdb = await this.#cluster.rdbFile(this.#options.rdb);
    this.#view.note(`restoring ${rdb} into the cluster`);
    const startedMs = monotonicMs();
    const { keys } = await this.#interruptible(this.#cluster.peer('a').call('load', { path: rdb }));
    this.#restore = undefined;
    const restoreMs = Math.round(monotonicMs() - startedMs);
    this.#view.note(`restored ${number(keys)} keys in ${number(restoreMs)} ms`);
    return { keysRestored: keys, restoreMs };
  }

  async #write(names: readonly PeerName[], incarnation: number): Promise<void> {
    const { inFlight } = this.#options;
    this.#writing = true;
    const start = (name: PeerName) =>
      this.#cluster.peer(name).call('write', { writer: `${name}${incarnation}`, inFlight });
    await this.#interruptible(Promise.all(names.map(start)));
    const from = names.length === 1 ? `peer ${names[0]} again` : 'all peers';
    this.#view.note(`writing from ${from}, ${inFlight} concurrent writes per peer`);
  }

  async #killLeader(): Promise<Failover> {
    const leader = this.#cluster.leader(0);
    if (leader === undefined) throw new HoldfastError('NO_QUORUM', 'shard 0 has no leader');
    const killed = leader.name;
    const led = this.#shardsLedBy(killed);
    this.#view.note(`killing the leader (peer ${killed}) with SIGKILL`);
    const killedMs = monotonicMs();
    await this.#cluster.kill(killed);
    let leadsMs: number | undefined;
    await this.#until('writes to resume under a new leader', FAILOVER_WITHIN_MS, () => {
      if (this.#shardsLedBy(killed).length > 0 || led.some((shard) => !this.#cluster.leader(shard)))
        return false;
      leadsMs ??= monotonicMs();
      return led.every((shard) => this.#availability.since(shard, leadsMs ?? Infinity));
    });
    const servesMs = monotonicMs();
    const gapsMs = led.map((shard) => this.#availability.longestGapMs(shard, killedMs, servesMs));
    const unavailableMs = Math.round(Math.max(...gapsMs));
    const next = this.#cluster.leader(0);
    if (next === undefined) throw new HoldfastError('NO_QUORUM', 'shard 0 lost its leader again');
    this.#view.note(
      `peer ${next.name} is the new leader (term ${next.term}); writes resumed after ${unavailableMs} ms`,
    );
    return { killed, newLeader: next.name, term: next.term, unavailableMs };
  }

  #shardsLedBy(name: PeerName): number[] {
    const shards = Array.from({ length: this.#options.shards }, (_, shard) => shard);
    return shards.filter((shard) => this.#cluster.leader(shard)?.name === name);
  }

  async #restart(name: PeerName): Promise<Restart> {
    this.#view.note(`restarting peer ${name}`);
    const startedMs = monotonicMs();
    await this.#interruptible(this.#cluster.start(name));
    // The peer has caught up when it has applied everything that the leaders have applied now.
    const goals = this.#cluster.views().map((peer) => peer.shards.map((shard) => shard.applied));
    await this.#until(`peer ${name} to catch up`, CATCH_UP_WITHIN_MS, () => {
      const { shards } = this.#cluster.view(name);
      if (shards.length < this.#options.shards) return false;
      return shards.every((shard, at) => goals.every((goal) => shard.applied >= (goal[at] ?? 0)));
    });
    const startMs = Math.round(this.#peerStartedMs - startedMs);
    const catchUpMs = Math.round(monotonicMs() - this.#peerStartedMs);
    this.#view.note(
      `peer ${name} started in ${number(startMs)} ms and caught up in another ${number(catchUpMs)} ms`,
    );
    return { startMs, catchUpMs };
  }

  /** Lets all peers write for `durationMs`, and returns the write rate and CPU cost. */
  async #measure(durationMs: number): Promise<Cost> {
    const sample = async () => {
      const asked = PEER_NAMES.map((name) => this.#cluster.peer(name).call('cpu', null));
      const cpuUs = (await this.#interruptible(Promise.all(asked))).reduce((sum, us) => sum + us);
      return { cpuUs, atMs: monotonicMs(), writes: this.#ledger.acknowledged };
    };
    const before = await sample();
    await this.#pass(durationMs);
    const after = await sample();
    const writes = after.writes - before.writes;
    return {
      lastWritesPerSecond: Math.round((writes * 1_000) / (after.atMs - before.atMs)),
      cpuUsPerWrite: Math.round((after.cpuUs - before.cpuUs) / Math.max(1, writes)),
    };
  }

  async #stopWriting(): Promise<void> {
    this.#view.note('stopping the workload');
    const stopping = PEER_NAMES.map((name) => this.#cluster.peer(name).call('stop', null));
    for (const { writer, issued } of await this.#interruptible(Promise.all(stopping))) {
      this.#ledger.settle(writer, issued);
    }
    this.#writing = false;
  }

  /** Waits until every peer has applied the whole log. */
  async #settle(): Promise<void> {
    const deadlineMs = monotonicMs() + SETTLE_WITHIN_MS;
    for (;;) {
      const views = await this.#interruptible(
        Promise.all(PEER_NAMES.map((name) => this.#cluster.peer(name).call('status', null))),
      );
      const applied = views.map((shards) => shards.map((shard) => shard.applied).join());
      const commits = views.map((shards) => shards.map((shard) => shard.commit).join());
      if (new Set([...applied, ...commits]).size === 1) return;
      if (monotonicMs() > deadlineMs)
        throw late('all peers to reach the same applied index', SETTLE_WITHIN_MS);
      await this.#pass(POLL_EVERY_MS);
    }
  }

  async #check(): Promise<
    Omit<DemoResult, keyof (Failover & Restart & Cost) | 'keysRestored' | 'restoreMs'>
  > {
    this.#view.note('verifying the data on every peer');
    const digests = await this.#digests();
    const ask = async (name: PeerName) => {
      const trace = await this.#cluster.peer(name).call('trace', {});
      return { name, digest: digests[name], verdict: examine(this.#ledger, trace) };
    };
    const peers = await this.#interruptible(Promise.all(PEER_NAMES.map(ask)));
    const { acknowledged, unknown, refused } = this.#ledger.totals();
    return {
      ...judge(peers, acknowledged),
      rdb: this.#options.rdb ?? DEMO_RDB,
      shards: this.#options.shards,
      acknowledged,
      unknown,
      refused,
      digests,
      writesPerSecond: Math.round((acknowledged * 1_000) / this.#writingMs),
    };
  }

  /**
   * Returns each peer's digest. Retries on a mismatch, since digests can differ briefly while a key expires.
   */
  async #digests(): Promise<Record<PeerName, string>> {
    for (let tries = 1; ; tries++) {
      await this.#settle();
      const asked = PEER_NAMES.map((name) => this.#cluster.peer(name).call('digest', null));
      const [a, b, c] = (await this.#interruptible(Promise.all(asked))) as [string, string, string];
      if ((a === b && b === c) || tries === DIGEST_TRIES) return { a, b, c };
      await this.#pass(DIGEST_AGAIN_MS);
    }
  }

  #receive(news: PeerEvent): void {
    if (news.type === 'started') this.#peerStartedMs = monotonicMs();
    if (news.type === 'restored') this.#restore = news;
    if ('writer' in news) this.#ledger.record(news);
    if (news.type === 'written') this.#availability.add(news.spans);
  }

  #draw(): void {
    const now = { atMs: monotonicMs(), acknowledged: this.#ledger.acknowledged };
    this.#recentTotals.push(now);
    if (this.#recentTotals.length > RATE_WINDOW_DRAWS) this.#recentTotals.shift();
    const then = this.#recentTotals[0] ?? now;
    const elapsedMs = Math.max(1, now.atMs - then.atMs);
    this.#view.draw({
      peers: this.#cluster.views(),
      acknowledged: now.acknowledged,
      writesPerSecond: ((now.acknowledged - then.acknowledged) * 1_000) / elapsedMs,
      writing: this.#writing,
      restore: this.#restore,
    });
  }

  /** Rejects as soon as the demo is aborted. */
  async #interruptible<T>(promise: Promise<T>): Promise<T> {
    let interrupt: () => void = () => {};
    const interrupted = new Promise<never>((_, reject) => {
      interrupt = () => reject(this.#signal.reason);
      if (this.#signal.aborted) interrupt();
      else this.#signal.addEventListener('abort', interrupt);
    });
    try {
      // The race also handles a late rejection of `promise`, which would otherwise crash the process.
      return await Promise.race([interrupted, promise]);
    } finally {
      this.#signal.removeEventListener('abort', interrupt);
    }
  }

  async #pass(durationMs: number): Promise<void> {
    const untilMs = monotonicMs() + durationMs;
    while (monotonicMs() < untilMs) {
      const waitMs = Math.min(DRAW_EVERY_MS, Math.max(1, untilMs - monotonicMs()));
      await this.#interruptible(new Promise((resolve) => setTimeout(resolve, waitMs)));
    }
  }

  async #until(what: string, withinMs: number, condition: () => boolean): Promise<void> {
    const deadlineMs = monotonicMs() + withinMs;
    while (!condition()) {
      if (monotonicMs() > deadlineMs) throw late(what, withinMs);
      await this.#pass(POLL_EVERY_MS);
    }
  }
}

function late(what: string, withinMs: number): HoldfastError {
  return new HoldfastError('TIMEOUT', `timed out after ${withinMs} ms waiting for ${what}`);
}
