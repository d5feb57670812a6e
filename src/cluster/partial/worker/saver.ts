/**
 * Coordinates a point-in-time save of all shards under partial replication, with one file per shard (rule H12). It runs
 * on the shard worker, because a busy application event loop would otherwise prolong the cluster-wide write pause.
 */

import { randomInt } from 'node:crypto';
import { open } from 'node:fs/promises';
import type { MessagePort } from 'node:worker_threads';
import { HoldfastError, ioError } from '../../../base/errors.ts';
import { sleep } from '../../../base/timers.ts';
import { writerWithHeadroom } from '../../../disk/log-headroom.ts';
import { ThreadLink } from '../../../native/thread-link.ts';
import type { MemberId, Milliseconds } from '../../../raft/types.ts';
import type { SaveFormat } from '../../../rdb/partial-files.ts';
import { processClock } from '../../clock.ts';
import type { SaveCalls, SaveJob } from '../../partial-protocol.ts';
import type { PartialModeShard } from './partial-shard.ts';
import { POSTPONED_MS_MAX, type SaveReply, type SaveRequest } from './save-frames.ts';

/** How many times a save is attempted. Each attempt can pause client writes on all shards. */
const ATTEMPTS_MAX = 5;
/** The delay between save attempts, so that leaders can apply the client writes that the last attempt held up. */
const RETRY_MS = 250;
/** The delay before resending a request that was answered with `wait`. */
const POLL_MS = 20;
/** The progress is reported when it has grown by this fraction. */
const PROGRESS_STEP = 0.01;
const ADVICE = 'Try again, or use the stale option, with which each shard has its own point in time';

type Shard = Pick<PartialModeShard, 'saves' | 'describe' | 'isIsolated'>;

/** A transient failure, which aborts only the current attempt. */
class Interruption extends Error {}

/** Runs the save that the application thread requests through `port`. Closing `port` aborts it. */
export function serveSave(shards: readonly Shard[], port: MessagePort): void {
  const ending = new AbortController();
  port.once('close', () => ending.abort());
  let reported = 0;
  const onProgress = (done: number): void => {
    if (done < reported + PROGRESS_STEP) return;
    reported = done;
    link.tell('progress', done);
  };
  const link = ThreadLink.over<SaveCalls['worker'], SaveCalls['application']>(port, {
    save: (job) =>
      save(shards, job, ending.signal, onProgress).catch((error: unknown) => {
        throw ioError(error, 'a temporary file of the save');
      }),
  });
}

async function save(
  shards: readonly Shard[],
  job: SaveJob,
  signal: AbortSignal,
  onProgress: (done: number) => void,
): Promise<void> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await new Attempt(shards, job, signal).run(onProgress);
    } catch (error) {
      if (!(error instanceof Interruption)) throw error;
      const text = `the save was interrupted ${attempts} times, last at ${error.message}. ${ADVICE}`;
      if (attempts === ATTEMPTS_MAX) throw new HoldfastError('TIMEOUT', text);
      await sleep(RETRY_MS);
    }
  }
}

/** One shard's state during an attempt to save all shards. */
interface Part {
  readonly shard: Shard;
  readonly path: string;
  /** The presumed leader of the shard, to which the last save request went. */
  leader: MemberId;
  /** When a leader has last answered `prepare`. */
  ledAtMs: Milliseconds;
  /** The received fraction of the file. */
  done: number;
}

/** Returns the error for a shard whose leader cannot take part in a save. */
function unavailable({ shard, leader }: Part, last: Interruption): HoldfastError {
  if (leader !== 0 && !shard.isIsolated)
    return new HoldfastError('TIMEOUT', `cannot save ${last.message}. ${ADVICE}`);
  const advice = 'Start its members, or use the stale option to save the data that is left';
  return new HoldfastError('NO_QUORUM', `cannot save ${shard.describe()}: it has no leader. ${advice}`);
}

/**
 * One pass through the steps of {@link SaveRequest}. Each step begins when all shards have completed the previous one.
 */
class Attempt {
  readonly #request: SaveFormat & Pick<SaveRequest, 'save'>;
  readonly #parts: readonly Part[];
  readonly #beganAtMs = processClock.now();
  readonly #failing = new AbortController();
  readonly #signal: AbortSignal;

  constructor(shards: readonly Shard[], { paths, format }: SaveJob, signal: AbortSignal) {
    this.#request = { ...format, save: randomInt(2 ** 47) };
    const start = { leader: 0, ledAtMs: this.#beganAtMs, done: 0 };
    this.#parts = shards.map((shard, at) => ({ ...start, shard, path: paths[at] ?? '' }));
    this.#signal = AbortSignal.any([signal, this.#failing.signal]);
  }

  async run(onProgress: (done: number) => void): Promise<void> {
    const parts = this.#parts;
    const report = () => onProgress(parts.reduce((sum, { done }) => sum + done, 0) / parts.length);
    while ((await this.#all((part) => this.#prepareInTime(part))).includes(false)) await sleep(POLL_MS);
    await this.#all((part) => this.#ask(part, 'pause'));
    // This instant is the save's point in time, provided that every leader confirms it has stayed paused until now.
    await this.#all((part) => this.#ask(part, 'resume'));
    await this.#all((part) => this.#receive(part, report));
  }

  /**
   * Runs `step` for all shards. The first failure immediately ends every leader's pause, but is rethrown only after all
   * steps have settled, because the next attempt writes to the same files.
   */
  async #all<T>(step: (part: Part) => Promise<T>): Promise<T[]> {
    const steps = this.#parts.map(step);
    try {
      return await Promise.all(steps);
    } catch (error) {
      this.#failing.abort(error);
      for (const part of this.#parts) this.#end(part);
      // Catch-all: the first error is rethrown, and has aborted the other steps.
      await Promise.allSettled(steps);
      throw error;
    }
  }

  /**
   * Like {@link #prepare}, but aborts the attempt if the leaders are still not all ready after `POSTPONED_MS_MAX`. A
   * leaderless shard has its own timeout and error.
   */
  async #prepareInTime(part: Part): Promise<boolean> {
    const isReady = await this.#prepare(part);
    const isLate = processClock.now() - this.#beganAtMs >= POSTPONED_MS_MAX;
    if (isReady || !isLate || part.leader === 0) return isReady;
    const reason = `it was not ready after ${POSTPONED_MS_MAX / 1000} s, for example because of an upload to the archive`;
    throw new Interruption(`${part.shard.describe()}: ${reason}`);
  }

  /** Returns whether the current leader is ready. Writes are not paused yet, so an election only delays the attempt. */
  async #prepare(part: Part): Promise<boolean> {
    const { saves } = part.shard;
    if (part.leader !== saves.leader) this.#end(part);
    part.leader = saves.leader;
    try {
      const { state } = await this.#ask(part, 'prepare');
      part.ledAtMs = processClock.now();
      return state === 'done';
    } catch (error) {
      if (!(error instanceof Interruption)) throw error;
      const isOverdue = processClock.now() - part.ledAtMs >= saves.settings.timeoutMs;
      if (isOverdue || (saves.settings.failFast && part.shard.isIsolated)) throw unavailable(part, error);
      return false;
    }
  }

  async #receive(part: Part, onChunk: () => void): Promise<void> {
    // Open with `r+`: the application removes the file when it aborts the save, and it must not be recreated.
    const file = await open(part.path, 'r+');
    try {
      await file.truncate();
      const write = writerWithHeadroom(file, part.path);
      for (let receivedBytes = 0; part.done < 1;) {
        const { state, sizeBytes, bytes } = await this.#ask(part, 'read');
        if (state === 'wait') await sleep(POLL_MS);
        else {
          await write(bytes);
          receivedBytes += bytes.length;
          part.done = receivedBytes / sizeBytes;
          onChunk();
        }
      }
      this.#end(part);
    } finally {
      await file.close();
    }
  }

  /** Returns a reply with the state `done` or `wait`, and throws for the others. */
  async #ask({ shard, leader }: Part, step: SaveRequest['step']): Promise<SaveReply> {
    this.#signal.throwIfAborted();
    const name = shard.saves.nameOf(leader);
    const reply = await shard.saves.ask(leader, { ...this.#request, step });
    if (reply.state === 'done' || reply.state === 'wait') return reply;
    const where = `${shard.describe()}, led by ${name}`;
    if (reply.state === 'refused') throw new Interruption(`${where}: ${reply.bytes}`);
    const [code = 'IO', ...words] = String(reply.bytes).split(' ');
    const advice = code === 'IO' ? `. Check the free space of ${name}, or use the stale option` : '';
    throw new HoldfastError(code, `cannot save ${where}: ${words.join(' ')}${advice}`);
  }

  #end({ shard, leader }: Part): void {
    shard.saves.tell(leader, { ...this.#request, step: 'end', serial: 0 });
  }
}
