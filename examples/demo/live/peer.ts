import { HoldfastError } from 'holdfast';
import type { DemoCluster, PeerName } from '../cluster.ts';
import { codeOf } from '../failure.ts';
import type { WriterOptions } from '../messages.ts';
import type { PeerProcess } from '../peer-process.ts';
import { canSendSignals } from '../signals.ts';
import type { DemoAction, DemoState } from './protocol.ts';
import type { Round, Rounds } from './rounds.ts';

/** The delay after a check scales with the writes checked, so that checking uses a small share of the CPU. */
const CHECK_PAUSE_MS = 200;
const CHECKED_PER_PAUSE_MS = 15;

type PeerState = DemoState['peers'][number];

/** Pausing a peer requires SIGSTOP. */
const PAUSE = canSendSignals ? (['pause'] as const) : [];
const ACTIONS: Record<PeerState['state'], PeerState['actions']> = {
  starting: [],
  running: ['kill', ...PAUSE, 'restart'],
  'catching up': ['kill', ...PAUSE],
  paused: ['kill', 'resume', 'restart'],
  killed: ['restart'],
};

/** What the peers of a live demo share. */
export interface PeerDependencies {
  readonly cluster: DemoCluster;
  readonly rounds: Rounds;
  readonly signal: AbortSignal;
  /** Adds a writer for process `name` to the current round. */
  addWriter(name: string): WriterOptions;
  /** Reports an error that stopped a peer's work. */
  failed(name: PeerName, error: unknown): void;
}

/** One of the three peers, tracked across restarts. While running, it writes and has its data checked. */
export class LivePeer {
  readonly name: PeerName;
  readonly #dependencies: PeerDependencies;
  /** Resolves when the peer's latest process exits. Undefined until the demo has started. */
  #life: Promise<void> | undefined;
  /** Whether a restart is waiting for the killed process to exit and release its directory and port. */
  #isRestarting = false;

  constructor(name: PeerName, dependencies: PeerDependencies) {
    this.name = name;
    this.#dependencies = dependencies;
  }

  /** Starts the workload on the initial process, whose store is already open. */
  begin(): void {
    this.#life = this.#run(Promise.resolve());
  }

  state(): PeerState {
    const { name } = this;
    const { cluster } = this.#dependencies;
    const view = cluster.view(name);
    let state: PeerState['state'] = view.state;
    if (this.#life === undefined || this.#isRestarting) state = 'starting';
    else if (state !== 'killed' && cluster.peer(name).isPaused) state = 'paused';
    const led = state === 'running' ? view.shards.filter(({ role }) => role === 'leader') : [];
    const pid = state === 'killed' || state === 'starting' ? undefined : view.pid;
    return { name, pid, state, leads: led.map(({ shard }) => shard), actions: ACTIONS[state] };
  }

  /** Starts an action. Returns false if the peer's state does not allow it, such as after a double click. */
  act(action: DemoAction['action']): boolean {
    if (!this.state().actions.includes(action)) return false;
    const { cluster } = this.#dependencies;
    if (action === 'pause' || action === 'resume') cluster.peer(this.name)[action]();
    else void cluster.kill(this.name);
    if (action === 'restart') this.#life = this.#restart(this.#life);
    return true;
  }

  async #restart(previous: Promise<void> | undefined): Promise<void> {
    this.#isRestarting = true;
    await previous;
    if (this.#dependencies.signal.aborted) return;
    const opened = this.#dependencies.cluster.start(this.name);
    this.#isRestarting = false;
    await this.#run(opened);
  }

  /** Drives the peer's latest process until it exits. Never rejects. */
  async #run(opened: Promise<void>): Promise<void> {
    const { cluster, signal } = this.#dependencies;
    const peer = cluster.peer(this.name);
    const writers: { round: Round; writer: string }[] = [];
    try {
      await opened;
      await this.#work(peer, writers);
    } catch (error) {
      if (codeOf(error) !== 'PEER_ENDED' && !signal.aborted) this.#dependencies.failed(this.name, error);
    }
    await cluster.kill(this.name);
    // Only now have all of the process's results arrived. Any unreported writes stay `unknown`.
    for (const { round, writer } of writers) round.writers.delete(writer);
  }

  /** Writes and checks in a loop. Stalls while the process is paused, and rejects when it exits. */
  async #work(peer: PeerProcess, writers: { round: Round; writer: string }[]): Promise<never> {
    const { rounds } = this.#dependencies;
    await peer.call('subscribe', null);
    for (;;) {
      if (writers.at(-1)?.round !== rounds.current) {
        const options = this.#dependencies.addWriter(this.name);
        writers.push({ round: rounds.current, writer: options.writer });
        await peer.call('write', options);
      }
      // Stop the previous writer only after starting the next, so that the plot shows no gap.
      if (writers.length > 1) {
        const { writer } = await peer.call('stop', null);
        writers.shift()?.round.writers.delete(writer);
      }
      const checked = await rounds
        .check(({ number }) => peer.call('trace', { round: number }))
        .catch((error) => {
          // Reads are expected to fail without a majority. `INTERNAL` and non-holdfast errors are bugs, and
          // must not be mistaken for a clean check.
          if (!(error instanceof HoldfastError) || error.code === 'INTERNAL') throw error;
          return 0;
        });
      await peer.idle(CHECK_PAUSE_MS + checked / CHECKED_PER_PAUSE_MS);
    }
  }
}
