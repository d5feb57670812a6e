/** The stream `state`. All pages share one survey, and without a page the console asks nothing. */
import type { Health } from '../../health.js';
import type { PastEvent } from '../../monitoring/emitter.js';
import type { StoreMetrics } from '../../monitoring/metrics.js';
import { native } from '../../native/addon.js';
import { clearTimeout, performance, setTimeout, sleep } from '../../timers.js';
import { insideOf } from '../access.js';
import type { DemoControl } from '../options.js';
import { type ClusterView, SAMPLES_MAX, type Sample, STATE_EVERY_MS, type StateLine } from '../protocol.js';
import { clusterEventOf } from './event-texts.js';
import { sampleOf } from './samples.js';
import { Survey } from './survey.js';
import { clusterViewOf } from './view.js';

const DEMO_EVERY_MS = 250;
/** The samples outlive the last page by this time, so that the plots survive a reload. */
const KEEP_SAMPLES_MS = 60_000;
/** Timers are not exact, so a survey can come a little before the end of an interval. */
const SAMPLE_MS_MIN = 0.9 * STATE_EVERY_MS;

/** Returns the items after `last`, or all items if it is no longer among them. */
const after = <T>(items: readonly T[], last: T | undefined): T[] => items.slice(items.indexOf(last as T) + 1);

export class Watcher {
  readonly #health: Health;
  readonly #demo: DemoControl | undefined;
  readonly #everyMs: number;
  #pages = 0;
  #survey: Survey | undefined;
  #newest: { readonly atMs: number; readonly view: Promise<ClusterView> } | undefined;
  #samples: Sample[] = [];
  /** The metrics at the end of the last sample. */
  #sampled: StoreMetrics | undefined;
  #forgetting: NodeJS.Timeout | undefined;

  constructor(health: Health, demo: DemoControl | undefined) {
    this.#health = health;
    this.#demo = demo;
    this.#everyMs = demo === undefined ? STATE_EVERY_MS : DEMO_EVERY_MS;
  }

  /** Ends after a line with the state `closing`, because an open stream would delay the end of the HTTP server. */
  async *lines(signal: AbortSignal): AsyncIterable<StateLine> {
    this.#pages++;
    clearTimeout(this.#forgetting);
    let [lastSample, lastEvent]: [Sample | undefined, PastEvent | undefined] = [undefined, undefined];
    try {
      for (;;) {
        const { atMs, view } = this.#current();
        const cluster = await view;
        const recent = this.#survey?.inside.events.recent ?? [];
        const [samples, events] = [
          after(this.#samples, lastSample),
          after(recent, lastEvent).map(clusterEventOf),
        ];
        [lastSample, lastEvent] = [this.#samples.at(-1), recent.at(-1)];
        yield { type: 'state', cluster, samples, events, ...(this.#demo && { demo: this.#demo.state() }) };
        if (cluster.state === 'closing') return;
        await sleep(Math.max(0, atMs + this.#everyMs - performance.now()), undefined, { signal });
      }
    } finally {
      if (--this.#pages === 0) await this.#rest();
    }
  }

  /** Returns the newest view, or starts the next one if that is due. */
  #current() {
    const atMs = performance.now();
    if (this.#newest === undefined || atMs - this.#newest.atMs > this.#everyMs / 2)
      this.#newest = { atMs, view: this.#look() };
    return this.#newest;
  }

  async #look(): Promise<ClusterView> {
    const inside = insideOf(this.#health);
    // While `open()` repairs a directory, it replaces its store.
    if (inside !== this.#survey?.inside) {
      void this.#survey?.close();
      [this.#survey, this.#sampled] = [inside && new Survey(inside), undefined];
    }
    const survey = this.#survey;
    await survey?.refresh();
    if (survey?.metrics !== undefined) this.#sample(survey.metrics);
    return clusterViewOf(this.#health, survey);
  }

  #sample(metrics: StoreMetrics): void {
    this.#sampled ??= metrics;
    if (metrics.uptimeMs - this.#sampled.uptimeMs < SAMPLE_MS_MIN) return;
    this.#samples = [...this.#samples, sampleOf(native.wallMs(), this.#sampled, metrics)].slice(-SAMPLES_MAX);
    this.#sampled = metrics;
  }

  async #rest(): Promise<void> {
    const survey = this.#survey;
    [this.#survey, this.#newest, this.#sampled] = [undefined, undefined, undefined];
    this.#forgetting = setTimeout(() => this.forget(), KEEP_SAMPLES_MS).unref();
    await survey?.close();
  }

  /** Releases the samples. */
  forget(): void {
    clearTimeout(this.#forgetting);
    this.#samples = [];
  }
}
