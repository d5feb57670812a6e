/** Finds out whether a signal was sent to this process alone, or to its whole process group. */

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { Waiters } from '../base/wait.ts';
import { canSendSignals } from '../platform/processes.ts';
import { DUPLICATE_MS } from './common/interrupt.ts';

/**
 * A terminal sends Ctrl-C to all processes of the group, so a child has already received it. If it were passed on, a
 * test runner would take it for the second Ctrl-C, and skip its cleanup. `kill` and Docker send a signal to one process,
 * which has to pass it on.
 *
 * Node.js does not report the sender of a signal. So this class keeps an idle `cat` in the group, which any of these
 * signals ends. If `cat` still echoes a byte, the group has received nothing. `cat` also ends when this process is killed,
 * because its input closes. On a system without `cat`, each signal counts as sent to this process alone.
 */
export class GroupSignals implements AsyncDisposable {
  #cat: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #last: { signal: string; atMs: number } | undefined;
  /** Callers that wait for the echo or for the end of `cat`. */
  readonly #reaction = new Waiters();
  #isDisposed = false;

  constructor() {
    if (canSendSignals) this.#start();
  }

  /** Returns whether `signal`, which this process has just received, was sent to the whole group. */
  async hasReceived(signal: NodeJS.Signals): Promise<boolean> {
    // The end of `cat` can be reported before the signal of this process, or after it.
    const hasEndedCat = () =>
      this.#last?.signal === signal && performance.now() - this.#last.atMs < DUPLICATE_MS;
    if (hasEndedCat()) return true;
    await this.#afterReaction((input) => input.write('?'));
    return hasEndedCat();
  }

  /** Ends `cat`, and waits for its end. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    while (this.#cat !== undefined) await this.#afterReaction((input) => input.end());
  }

  async #afterReaction(act: (input: Writable) => void): Promise<void> {
    if (this.#cat === undefined) return;
    act(this.#cat.stdin);
    await this.#reaction.wait();
  }

  #start(): void {
    const cat = spawn('cat', [], { stdio: ['pipe', 'pipe', 'ignore'] }).on('error', () => {});
    if (cat.pid === undefined) return;
    this.#cat = cat;
    // A write fails if a signal has just ended `cat`, which the event `exit` reports.
    cat.stdin.on('error', () => {});
    cat.stdout.on('data', () => this.#reaction.wake());
    cat.once('exit', (_, signal) => {
      this.#cat = undefined;
      if (signal !== null) this.#last = { signal, atMs: performance.now() };
      if (signal !== null && !this.#isDisposed) this.#start();
      this.#reaction.wake();
    });
  }
}
