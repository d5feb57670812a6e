/**
 * The load during faults: each process steadily writes its own keys and reads other processes' latest keys.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../systems/clients/client.ts';
import type { Place } from './application.ts';
import { randomFor } from './data.ts';
import { FAULT_TAG, type JournalEntry } from './journal.ts';
import { clockMs, follow } from './load.ts';

/** Each process starts a write and a read this often. It is also the shortest pause that can be measured. */
export const STEP_MS = 10;
/** A read asks for a key that was planned up to this many steps ago. */
const READ_STEPS_BACK = 3;
/** Writes still pending this long after the load stops count as failed. */
const DRAIN_MS = 2_000;

/** A running load. */
export class Probe {
  readonly #client: Client;
  readonly #place: Place;
  readonly #finished: Promise<void>;
  #file: number | undefined;
  #isStopped = false;
  #pending = 0;
  #newestAcknowledgedMs = Number.NEGATIVE_INFINITY;

  /** Starts the load. Its calls are recorded in the new file `journal`. */
  constructor(client: Client, place: Place, journal: string) {
    this.#client = client;
    this.#place = place;
    this.#file = openSync(journal, 'wx');
    this.#finished = this.#run();
  }

  /** The time at which the newest acknowledged write was sent. */
  get newestAcknowledgedMs(): number {
    return this.#newestAcknowledgedMs;
  }

  /** Stops the load, waits for pending calls, and closes the journal. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#finished;
    const deadlineMs = clockMs() + DRAIN_MS;
    while (this.#pending > 0 && clockMs() < deadlineMs) await sleep(STEP_MS);
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  /** Keys derive from the shared clock, so processes know each other's keys without communicating. */
  *#steps(): Iterable<number> {
    for (let step = Math.ceil(clockMs() / STEP_MS) + 1; !this.#isStopped; step++) yield step * STEP_MS;
  }

  async #run(): Promise<void> {
    const { index, count } = this.#place;
    const random = randomFor(this.#place);
    const keyOf = (writer: number, step: number) => `${FAULT_TAG}:${writer}:${step}`;
    this.#record({ kind: 'begin', atMs: clockMs() });
    await follow(this.#steps(), (plannedMs, nowMs) => {
      const other = (index + 1 + random.below(count - 1)) % count;
      // Read first, so the read never queues behind the write. `nowMs` keeps the key recent after a SIGSTOP.
      void this.#read(keyOf(other, Math.round(nowMs / STEP_MS) - 1 - random.below(READ_STEPS_BACK)));
      void this.#write(keyOf(index, plannedMs / STEP_MS));
    });
    this.#record({ kind: 'end', atMs: clockMs() });
  }

  async #write(key: string): Promise<void> {
    const sentMs = clockMs();
    this.#record({ kind: 'sent', atMs: sentMs, key });
    this.#pending++;
    try {
      await this.#client.count(key);
      this.#record({ kind: 'acknowledged', atMs: clockMs(), key });
      this.#newestAcknowledgedMs = Math.max(this.#newestAcknowledgedMs, sentMs);
    } catch {
      // A failed write appears in the journal as sent but never acknowledged.
    }
    this.#pending--;
  }

  async #read(key: string): Promise<void> {
    const atMs = clockMs();
    this.#pending++;
    // A read that fails returns no data, so it cannot be stale.
    const count = await this.#client.countOf(key).catch(() => undefined);
    if (count !== undefined) this.#record({ kind: count > 0 ? 'found' : 'absent', atMs, key });
    this.#pending--;
  }

  #record(entry: JournalEntry): void {
    if (this.#file !== undefined) writeSync(this.#file, `${JSON.stringify(entry)}\n`);
  }
}
