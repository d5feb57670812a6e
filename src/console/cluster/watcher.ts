/** The stream `state`. All pages share one survey, and without a page the console asks no other peer. */

import { detached } from '../../base/async-context.ts';
import { logBug } from '../../base/bugs.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { clearInterval, setInterval, sleep } from '../../base/timers.ts';
import { within } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import { describeEvent } from '../../status/event-texts.ts';
import type { Health } from '../../status/health.ts';
import type { PastEvent } from '../../store/monitoring/emitter.ts';
import type { StoreMetrics } from '../../store/monitoring/metrics.ts';
import { type Access, type Inside, insideOf } from '../access.ts';
import {
  type ClusterEvent,
  type ClusterView,
  SAMPLES_MAX,
  type Sample,
  STATE_EVERY_MS,
  type StateLine,
  type StorageView,
} from '../protocol.ts';
import { DiskMeter } from './disk-usage.ts';
import { sampleOf } from './samples.ts';
import { PATIENCE_MS, Survey } from './survey.ts';
import { clusterViewOf } from './view.ts';

/** The time between two samples while no page is open. An operator opens the console only after something has happened. */
const IDLE_SAMPLE_MS = 5_000;
/** Timers are not exact, so a survey can come a little before the end of an interval. */
const SAMPLE_MS_MIN = 0.9 * STATE_EVERY_MS;

/** Returns the items after `last`, or all items if it is no longer among them. */
const after = <T>(items: readonly T[], last: T | undefined): T[] => items.slice(items.indexOf(last as T) + 1);

/** Looks at the store of a console at intervals, and keeps the samples for the plots. */
export class Watcher {
  readonly #health: Health;
  readonly #access: Access;
  /** Outlives the surveys, so that reloading the page cannot pile up calls to a hung disk. */
  readonly #disk = new DiskMeter();
  #pages = 0;
  #survey: Survey | undefined;
  #newest: { readonly atMs: number; readonly view: Promise<ClusterView> } | undefined;
  #samples: Sample[] = [];
  /** The metrics at the end of the last sample, and their store. */
  #sampled: { readonly inside: Inside; readonly metrics: StoreMetrics } | undefined;
  readonly #idleTimer: NodeJS.Timeout;

  constructor(health: Health, access: Access, idleSampleMs = IDLE_SAMPLE_MS) {
    this.#health = health;
    this.#access = access;
    // A missing sample must not end the application as an unhandled rejection.
    const sample = () => void this.#sampleWhileIdle().catch(logBug);
    this.#idleTimer = setInterval(sample, idleSampleMs).unref();
    sample();
  }

  /** Ends after a line with the state `closing`, because an open stream would delay the end of the HTTP server. */
  async *lines(signal: AbortSignal): AsyncIterable<StateLine> {
    this.#pages++;
    let lastSample: Sample | undefined;
    let lastEvent: PastEvent | undefined;
    try {
      for (;;) {
        const { atMs, view } = detached(() => this.#current());
        const cluster = await view;
        const recent = this.#survey?.inside.events.recent ?? [];
        const samples = after(this.#samples, lastSample);
        const events = after(recent, lastEvent).map(clusterEventOf);
        lastSample = this.#samples.at(-1);
        lastEvent = recent.at(-1);
        yield { type: 'state', cluster, samples, events };
        if (cluster.state === 'closing') return;
        await sleep(Math.max(0, atMs + STATE_EVERY_MS - stopwatchMs()), { signal });
      }
    } finally {
      if (--this.#pages === 0) await this.#rest();
    }
  }

  /** Returns the newest view, or starts the next one if that is due. */
  #current() {
    const atMs = stopwatchMs();
    if (this.#newest === undefined || atMs - this.#newest.atMs > STATE_EVERY_MS / 2)
      this.#newest = { atMs, view: this.#look() };
    return this.#newest;
  }

  async #look(): Promise<ClusterView> {
    const inside = insideOf(this.#health);
    // While `open()` repairs a directory, it replaces its store.
    if (inside !== this.#survey?.inside) {
      void this.#survey?.close();
      this.#survey = inside && new Survey(inside);
    }
    const survey = this.#survey;
    await survey?.refresh();
    if (survey?.metrics !== undefined) this.#sample(survey.inside, survey.metrics);
    const view = clusterViewOf(this.#health, survey);
    const isOneMachine = view.peers.length === 1 && view.peers[0]?.isSelf;
    return isOneMachine ? { ...view, storage: await this.#storageOf(inside?.engine.cluster?.dir) } : view;
  }

  async #storageOf(dir: string | undefined): Promise<StorageView> {
    if (dir === undefined) return { hasDir: false };
    await within(this.#disk.measure(dir), PATIENCE_MS);
    return { hasDir: true, dir: (await this.#access.maySeeDir()) ? dir : undefined, ...this.#disk.value };
  }

  async #sampleWhileIdle(): Promise<void> {
    // Otherwise the timer would keep a closed store in memory, if the application never closes its handler.
    if (this.#health.state === 'closing') return clearInterval(this.#idleTimer);
    const inside = insideOf(this.#health);
    if (this.#pages === 0 && inside !== undefined) this.#sample(inside, await inside.store.metrics());
  }

  #sample(inside: Inside, metrics: StoreMetrics): void {
    const earlier = this.#sampled?.inside === inside ? this.#sampled.metrics : undefined;
    if (earlier !== undefined && metrics.uptimeMs - earlier.uptimeMs < SAMPLE_MS_MIN) return;
    this.#sampled = { inside, metrics };
    if (earlier !== undefined)
      this.#samples = [...this.#samples, sampleOf(native.wallMs(), earlier, metrics)].slice(-SAMPLES_MAX);
  }

  async #rest(): Promise<void> {
    const survey = this.#survey;
    this.#survey = undefined;
    this.#newest = undefined;
    await survey?.close();
  }

  /** Stops sampling. The streams of the pages must have ended. */
  close(): void {
    clearInterval(this.#idleTimer);
    this.#samples = [];
  }
}

/** Other processes choose parts of some texts. */
const TEXT_CHARACTERS_MAX = 1_000;

function clusterEventOf({ atMs, level, event, detail }: PastEvent): ClusterEvent {
  return { atMs, level, event, text: describeEvent(event, detail).slice(0, TEXT_CHARACTERS_MAX) };
}
