/** Starts and ends processes as a platform does that only waits for `open()` and `close()`, and judges their calls. */
import { join } from 'node:path';
import type { OpenOptions } from 'holdfast';
import { temporaryDirectory } from '../support/cluster.ts';
import { PeerProcess } from '../support/processes.ts';
import { AT_OPEN, type Call, describeCall, History, isOk, nowMs } from './history.ts';
import { readKeys } from './holdfast.ts';
import { judge } from './judge.ts';
import { type ClientOptions, PERIOD_MS } from './system.ts';

/** Result of a run. */
export interface PlatformResult {
  readonly calls: number;
  /** The longest time that a call, an `open()` or a `close()` took. */
  readonly longestCallMs: number;
  readonly longestOpenMs: number;
  readonly longestCloseMs: number;
  /** Empty if all is well. */
  readonly violations: readonly string[];
}

/** A process with a store and callers. */
export interface Application {
  /** Unique in a run. It is the `peer` of its calls. */
  readonly tag: string;
  readonly process: PeerProcess;
}

/** How the callers of each process work. */
type Load = Pick<ClientOptions, 'tickMs' | 'onlyMethods' | 'onlyFastCalls'>;

/** The processes of one run. */
export class Platform implements AsyncDisposable {
  readonly history = new History();
  /** What the platform has done and what the stores have logged, in order. It explains a failed run. */
  readonly journal: string[] = [];
  /** While this is false, calls are not added to {@link history}. */
  isRecording = true;
  readonly #load: Load | undefined;
  readonly #dir = temporaryDirectory();
  readonly #all: PeerProcess[] = [];
  #longestCloseMs = 0;
  #isDisposed = false;

  /** @param load - Only {@link open} uses it. */
  constructor(load?: Load) {
    this.#load = load;
  }

  /** Adds a line to {@link journal}, with the time in the clock of the history. */
  note(text: string): void {
    this.journal.push(`${((nowMs() - this.history.zeroMs) / 1_000).toFixed(3)} ${text}`);
  }

  /** Returns the path of a directory that no other application has used. */
  newDir({ tag }: Application): string {
    return join(this.#dir.path, tag);
  }

  /** Starts a process, whose tag begins with `name`. `prefix` is the command that runs it on a machine. */
  spawn(name: string, prefix?: readonly string[]): Application {
    if (this.#isDisposed) throw new Error('the run has ended');
    const process = new PeerProcess(this.#dir.path, prefix);
    const tag = `${name}${this.#all.push(process)}`;
    process.onRecord = (record) => {
      if (typeof record === 'string') this.note(`${tag}: ${record}`);
      else if (this.isRecording) this.history.add(record as Call);
    };
    return { tag, process };
  }

  /** Opens the store and starts the callers. `place` selects the periods in which they only read. */
  async open({ tag, process }: Application, options: OpenOptions, place: number): Promise<void> {
    await process.ask('open', options, { sendsLog: true });
    this.note(`${tag} is open`);
    await process.ask('startClients', { peer: tag, place, tag, periodMs: PERIOD_MS, ...this.#load });
  }

  /**
   * Ends a process, and returns the messages of its `unsafeClose` events. Like an HTTP server, the application ends its
   * own calls before it closes the store.
   */
  async close({ tag, process }: Application): Promise<string[]> {
    await process.ask('stopClients');
    this.note(`${tag} closes`);
    const beganMs = nowMs();
    await process.ask('close');
    this.#longestCloseMs = Math.max(this.#longestCloseMs, Math.round(nowMs() - beganMs));
    this.note(`${tag} has closed`);
    const messages = await process.ask<string[]>('unsafeCloses');
    await process.kill();
    return messages.map((message) => `unsafeClose of ${tag}: ${message}`);
  }

  /** Stops the callers of the running applications, and adds the final values to the history. */
  async finish(running: readonly Application[]): Promise<void> {
    await Promise.all(running.map(({ process }) => process.ask('stopClients')));
    await this.history.finish((keys) => readKeys((running[0] as Application).process, keys));
  }

  /** Submits the history to both checkers. A failed call is a violation too, unless `mayFail` accepts its error. */
  async judge(mayFail: (call: Call) => boolean = () => false): Promise<PlatformResult> {
    const { calls } = this.history;
    const failed = calls
      .filter((call) => !isOk(call) && !mayFail(call))
      .map((call) => `${call.key}: failed call: ${describeCall(call, this.history.zeroMs)}`);
    const { verdict, violations, illegal } = await judge(this.history);
    const rejected =
      verdict === 'passed' ? [] : [`the history is ${verdict}; porcupine-rs rejects [${illegal}]`];
    return {
      calls: calls.length,
      longestCallMs: longestMs(calls.filter(({ way }) => way !== AT_OPEN)),
      longestOpenMs: longestMs(calls.filter(({ way }) => way === AT_OPEN)),
      longestCloseMs: this.#longestCloseMs,
      violations: [...violations, ...rejected, ...failed],
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await Promise.all(this.#all.map((peer) => peer.kill()));
    this.#dir.remove();
  }
}

function longestMs(calls: readonly Call[]): number {
  return Math.round(calls.reduce((most, call) => Math.max(most, call.endedMs - call.beganMs), 0));
}
