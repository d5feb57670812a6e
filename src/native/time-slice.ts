/**
 * Keeps local reads from starving the event loop.
 *
 * A local read has its reply immediately, so a loop of awaited reads consists only of microtasks, and no timer or
 * request runs until it ends. Once reads have filled a time slice, the event loop is *overdue*: they still run at their
 * call, but their promises settle only in the next turn.
 */
import { nextTurn } from '../base/timers.ts';
import { native } from './addon.ts';

/** A turn can cost 0.1 ms on a virtual machine, so a shorter slice would noticeably slow a loop of reads. */
const SLICE_MS = 6;

class TimeSlice {
  #endMs = 0;
  /** Set from the start of the slice until the event loop turns. */
  #turn: Promise<void> | undefined;
  /** The same promise, once the slice is used up. Only this class sets it. */
  overdueTurn: Promise<void> | undefined;

  /** Records a call at `nowMs` of `stopwatchMs`. Callers of very fast reads may record only a sample. */
  note(nowMs: number): void {
    if (nowMs < this.#endMs || this.overdueTurn !== undefined) return;
    if (this.#turn === undefined) {
      this.#endMs = nowMs + SLICE_MS;
      this.#turn = nextTurn().then(this.#turned);
    } else {
      this.overdueTurn = this.#turn;
      native.setOverdue(true);
    }
  }

  readonly #turned = (): void => {
    if (this.overdueTurn !== undefined) native.setOverdue(false);
    this.#turn = undefined;
    this.overdueTurn = undefined;
  };

  /** Like `Promise.resolve`, but waits for the next turn if the event loop is overdue. */
  resolve<R>(reply: R): Promise<R> {
    return this.overdueTurn === undefined ? Promise.resolve(reply) : resolveAfter(this.overdueTurn, reply);
  }

  /** The same for `Promise.reject`. */
  reject(error: unknown): Promise<never> {
    return this.overdueTurn?.then(() => Promise.reject(error)) ?? Promise.reject(error);
  }
}

/** A separate function, because a closure would make every read allocate a context. */
const resolveAfter = <R>(turn: Promise<void>, reply: R): Promise<R> => turn.then(() => reply);

/** The time slice of this thread, which all its stores share. */
export const timeSlice = new TimeSlice();
