/** Counts, times and traces the calls of a store's methods. */
import { tracingChannel } from 'node:diagnostics_channel';
import { HoldfastError } from '../../base/errors.ts';
import { addDuration, newDurations, stopwatchMs } from '../../base/histogram.ts';
import type { Argument } from '../../native/addon.ts';
import { timeSlice } from '../../native/time-slice.ts';
import { mayBlock } from '../blocking/blocking-request.ts';
import type { Executor, Request } from '../executor.ts';

/** A command is sampled while its calls follow each other faster than this. The clock costs as much as a read. */
const FREQUENT_MS = 0.02;
/** Calls for each sample. A prime, so that samples do not follow the batches of an application. */
const SAMPLE_CALLS = 61;
/** Scripts can return any code. Further codes are counted as `ERR`. */
const ERROR_CODES_MAX = 128;
const EXEC = ['EXEC'];

/** Returns `ERR` for a word that does not look like a code. The first word of a script's error can be any data. */
export const countedCode = (word: string): string => (/^[A-Z][A-Z\d_]{0,31}$/.test(word) ? word : 'ERR');

/** The meter of a client API. A symbol, so that it is not part of the public API. */
export const METER = Symbol('meter');

/** The context of the tracing channel `holdfast:command`. Node adds `result` or `error`. */
export interface CommandTrace {
  /** Name of the store. */
  readonly store: string;
  /** Name of the command in lower case, or `exec` for a transaction. */
  readonly command: string;
  /** The command name and arguments. Do not modify them. */
  readonly argv: readonly Argument[];
}

const tracing = tracingChannel<CommandTrace>('holdfast:command');

/** Receives the name and the arguments of a call before it runs. It must not throw, and must not keep them. */
type Observer = (argv: readonly Argument[]) => void;

/** The number of observers of all meters of this thread. */
let observerCount = 0;

/** Whether calls have to pass the executor, which traces them. */
export const isTraced = (): boolean => observerCount > 0 || tracing.hasSubscribers;

/** Record the end of a call. */
interface Handlers {
  resolved(): void;
  rejected(error: unknown): void;
}

/** The counts of one command. */
export class CommandCounts {
  readonly command: string;
  calls = 0;
  failed = 0;
  readonly durations = newDurations();
  /** Calls that are not timed share their handlers. */
  untimed: Handlers | undefined;
  /** The value of `calls` before the next timed call, and the number of calls that it stands for. */
  #sampleAt = 0;
  #weight = 1;
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  constructor(command: string) {
    this.command = command;
  }

  /** Returns the time if the next call is to be timed, and otherwise 0. */
  start(): number {
    return this.calls < this.#sampleAt ? 0 : stopwatchMs();
  }

  /** Counts a call. Returns the number of calls that its duration stands for. */
  count(startedAtMs: number): number {
    this.calls++;
    if (startedAtMs === 0) return 0;
    const weight = this.#weight;
    this.#weight = startedAtMs - this.#sampledAtMs < weight * FREQUENT_MS ? SAMPLE_CALLS : 1;
    this.#sampledAtMs = startedAtMs;
    this.#sampleAt = this.calls + this.#weight - 1;
    return weight;
  }

  /** Records a call that has ended. With a `weight`, it was already counted. */
  end(startedAtMs: number, weight = this.count(startedAtMs)): void {
    if (weight > 0) addDuration(this.durations, stopwatchMs() - startedAtMs, weight);
  }
}

/** The counts of all commands of one client API. */
export class Meter {
  readonly commands = new Map<string, CommandCounts>();
  /** Failed calls by the code of their error. */
  readonly errors = new Map<string, number>();
  /** Calls without a result yet. */
  pending = 0;
  /** Whether a loop of reads yields to the event loop. See {@link Executor.hasLog}. */
  yields = false;
  readonly #store: string;
  readonly #observers = new Set<Observer>();
  /** Saves a loop of reads the lookup in `commands`. */
  #latest: CommandCounts | undefined;

  /** `store`: its name, for traces. */
  constructor(store = '') {
    this.#store = store;
  }

  /** Returns the counts of a command. */
  of(command: string): CommandCounts {
    if (this.#latest?.command !== command) this.#latest = this.commands.get(command) ?? this.#add(command);
    return this.#latest;
  }

  #add(command: string): CommandCounts {
    const counts = new CommandCounts(command);
    this.commands.set(command, counts);
    return counts;
  }

  /** {@link CommandCounts.start} for a call that returns a promise. The time slice shares its samples of the clock. */
  start(counts: CommandCounts): number {
    const startedAtMs = counts.start();
    if (startedAtMs !== 0 && this.yields) timeSlice.note(startedAtMs);
    return startedAtMs;
  }

  /** Records a call that has failed, as {@link CommandCounts.end} does. */
  fail(counts: CommandCounts, { code: own }: HoldfastError, startedAtMs: number, weight?: number): void {
    counts.end(startedAtMs, weight);
    counts.failed++;
    const code = this.errors.size < ERROR_CODES_MAX || this.errors.has(own) ? countedCode(own) : 'ERR';
    this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
  }

  /**
   * Passes each call to `observer`, until the returned function is called. The tracing channel would not do, because it
   * identifies a store by its name, which two stores of a process can share.
   */
  observe(observer: Observer): () => void {
    this.#observers.add(observer);
    observerCount++;
    return () => {
      if (this.#observers.delete(observer)) observerCount--;
    };
  }

  /** Returns an executor that records the requests for `inner`. */
  around(inner: Executor): Executor {
    const { blockedClients, reads } = inner;
    this.yields = inner.hasLog ?? false;
    const newWatch = inner.watch?.bind(inner);
    return {
      reads,
      execute: (request) => this.#run(request.command.name, request.argv, () => inner.execute(request)),
      transaction: (requests) => this.#exec(requests, () => inner.transaction(requests)),
      blockedClients: {
        wait: (request, runner, end) => {
          const { command, argv } = request;
          return this.#run(
            command.name,
            argv,
            () => blockedClients.wait(request, runner, end),
            mayBlock(command),
          );
        },
      },
      ...(newWatch && {
        watch: () => {
          const watch = newWatch();
          const commit = (requests: readonly Request[]) => this.#exec(requests, () => watch.commit(requests));
          return { commit, add: (keys) => watch.add(keys), release: () => watch.release() };
        },
      }),
    };
  }

  #exec<T>(requests: readonly Request[], call: () => Promise<T>): Promise<T> {
    if (observerCount > 0) for (const { argv } of requests) this.#show(argv);
    return this.#run('exec', EXEC, call);
  }

  #show(argv: readonly Argument[]): void {
    for (const observer of this.#observers) observer(argv);
  }

  /** The time for which a command blocks is no latency of the store. */
  #run<T>(command: string, argv: readonly Argument[], call: () => Promise<T>, blocks = false): Promise<T> {
    if (observerCount > 0) this.#show(argv);
    const counts = this.of(command);
    // `XREAD` may block, but can also reply from memory immediately.
    if (blocks && this.yields) timeSlice.note(stopwatchMs());
    const startedAtMs = blocks ? 0 : this.start(counts);
    const reply = isTraced() ? tracing.tracePromise(call, { store: this.#store, command, argv }) : call();
    const weight = counts.count(startedAtMs);
    this.pending++;
    const { resolved, rejected } =
      weight === 0 ? this.#untimed(counts) : this.#handlers(counts, startedAtMs, weight);
    // Catch-all: this only counts, and the caller receives `reply`.
    reply.then(resolved, rejected);
    return reply;
  }

  #untimed(counts: CommandCounts): Handlers {
    counts.untimed ??= this.#handlers(counts, 0, 0);
    return counts.untimed;
  }

  #handlers(counts: CommandCounts, startedAtMs: number, weight: number): Handlers {
    return {
      resolved: () => {
        this.pending--;
        counts.end(startedAtMs, weight);
      },
      rejected: (error) => {
        this.pending--;
        // The caller's own signal can abort a blocking command with any reason.
        if (error instanceof HoldfastError) this.fail(counts, error, startedAtMs, weight);
      },
    };
  }
}
