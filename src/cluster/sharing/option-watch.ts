/**
 * Compares store-wide options between the processes of a directory (rule I7). The options of the active process (the
 * one with the lock) apply to all of them, so a mismatch is reported and can trigger a hand-over of the lock. The
 * active process publishes its options in the lock file, and each waiting process in a file next to its presence file.
 * The options in effect are recorded separately in `store-options`, because operators delete lock files that look
 * stale. A visitor (rule W9) neither publishes, compares nor records options, and any open process replaces it.
 */

import { closeSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../base/backoff.ts';
import { attempt } from '../../base/bugs.ts';
import {
  boolean,
  listOf,
  objectOf,
  optional,
  parseJson,
  recordOf,
  type Shape,
  shapeOf,
  string,
} from '../../base/json-shape.ts';
import { replaceFile, writeAll } from '../../disk/durable-file.ts';
import {
  destructiveOptions,
  differingOptions,
  isCompared,
  riskyOptions,
  type StoreOptions,
  type StoreSecrets,
  shouldReplace,
  withRetentionInForce,
} from '../../options/store-options.ts';
import { openPrivateSync, readPrivateSync } from '../../platform/private-files.ts';
import type { Clock } from '../clock.ts';
import { type Presence, processesFolder } from './presence.ts';
import { comparable, type SecretProofs, SecretProver } from './secret-comparison.ts';

const PREFIX = 'options-';
const RECORD_FILE = 'store-options';
/**
 * Backoff between hand-overs of the directory lock. Each one stalls client writes, so this limits the harm of an
 * application in a crash loop.
 */
const HAND_OVER_PAUSES = { minMs: 2_000, maxMs: 60_000 } as const;
/**
 * How long a process must have been open before the directory lock is handed to it. Most scripts have exited by then.
 */
const CANDIDATE_AGE_MS = 2_000;
/**
 * How long a process must have been active before it deletes the digests that 0.1.0 has recorded of the remembered options
 * (rule D8). By then the application has started too, and the store has recorded its options. The remaining digests are
 * those of old scripts, which could otherwise apply an option that evicts keys, however long after the upgrade.
 */
const INHERITED_MS = 3_600_000;

/** What a process publishes to the other processes of its directory. */
interface Published {
  /** The process's label in messages, such as `process 12 on web-1`. */
  readonly process: string;
  readonly options: StoreOptions;
  /** Whether the process has finished opening, and so can be handed the directory lock. */
  readonly isOpen: boolean;
  readonly proofs?: SecretProofs | undefined;
  /** The remembered options that the process has passed. Unlike `options`, this includes explicit defaults. */
  readonly given?: readonly string[] | undefined;
}

/** The content of {@link RECORD_FILE}. */
interface OptionRecord {
  /** The options of the last process that has run the store. */
  readonly options: StoreOptions;
  /** The most recent value of every option that the store has ever run with. */
  readonly inForce: StoreOptions;
}

/** JSON has turned `Infinity` into null, which all comparisons treat like a missing value. */
const KEEPS = shapeOf<number | undefined>((value) => typeof (value ?? 0) === 'number');
const STORE_OPTIONS = recordOf(objectOf<StoreOptions[string]>({ digest: string, keeps: KEEPS }));
const PUBLISHED = objectOf<Published>({
  process: string,
  options: STORE_OPTIONS,
  isOpen: boolean,
  given: optional(listOf(string)),
  proofs: optional(objectOf<SecretProofs>({ publicKey: string, macs: recordOf(recordOf(string)) })),
});
const OPTION_RECORD = objectOf<OptionRecord>({ options: STORE_OPTIONS, inForce: STORE_OPTIONS });

/** Receives the findings of an {@link OptionWatch}. */
export interface OptionListener {
  /** Receives the current mismatches, one sentence per process. */
  onDifferences(differences: readonly string[]): void;
  /**
   * Called for a new mismatch, or when the store's options change because a different process now has the directory
   * lock.
   */
  onWarning(warning: { readonly options: readonly string[]; readonly message: string }): void;
}

/**
 * Compares this process's options with those of the directory's other processes. I/O errors are ignored, because the
 * next call retries.
 */
export class OptionWatch {
  readonly #dir: string;
  readonly #presence: Presence;
  readonly #clock: Clock;
  readonly #listener: OptionListener;
  readonly #prover: SecretProver | undefined;
  #own: Published;
  /**
   * The last process seen holding the lock. Undefined at startup, when the lock file is left over from a process that
   * has exited.
   */
  #active: Published | undefined;
  #inForce: StoreOptions = {};
  /** The process that had the directory lock before, if it set options that this process does not set. */
  #predecessor: Published | undefined;
  /** The process that should hold the lock instead, and when it was first seen. */
  #candidate: { readonly process: string; readonly sinceMs: number } | undefined;
  #hasFile = false;
  /** When this process, if it has the lock, deletes the digests of 0.1.0. */
  #expiresAtMs = Number.POSITIVE_INFINITY;
  #differences: readonly string[] = [];
  /**
   * Backoff state. `to` identifies the lock's recipient by its options, because a restarted process has a different
   * pid.
   */
  #lastHandOver:
    | { readonly to: StoreOptions; readonly count: number; readonly retryAtMs: number }
    | undefined;

  constructor(
    presence: Presence,
    options: StoreOptions,
    secrets: StoreSecrets,
    listener: OptionListener,
    clock: Clock,
    given: readonly string[] = [],
  ) {
    this.#dir = presence.dir;
    this.#presence = presence;
    this.#clock = clock;
    this.#listener = listener;
    this.#own = { process: presence.label, options, isOpen: false, given };
    if (Object.keys(secrets).length > 0) this.#prover = attempt(() => new SecretProver(secrets));
    this.#proveTo([]);
  }

  /** The differences that were last passed to {@link OptionListener.onDifferences}. */
  get differences(): readonly string[] {
    return this.#differences;
  }

  /** Whether the store could lose data if this process got the lock. */
  get isRisky(): boolean {
    return this.#presence.isVisitor || riskyOptions(this.#effective(this.#own), this.#inForce).length > 0;
  }

  /** Returns the options with which the store would run under that process. */
  #effective({ options, given }: Published, inForce = this.#inForce): StoreOptions {
    return withRetentionInForce(options, given, inForce);
  }

  /** Whether 0.1.0, which remembers no options in the store, has run the directory with this process's value (rule D8). */
  wasInForce(name: string): boolean {
    const digest = this.#own.options[name]?.digest;
    return !isCompared(name) && digest !== undefined && digest === this.#inForce[name]?.digest;
  }

  /** Whether `name` is an option that the store remembers, and that the process with the lock does not set (rule D8). */
  isOmittedByActive(name: string): boolean {
    if (isCompared(name) || this.#active === undefined) return false;
    const { options, given = Object.keys(options) } = this.#active;
    return !given.includes(name);
  }

  /** Returns the line that this process writes to the lock file while it has the lock. */
  lockFileText(): string {
    return this.#presence.isVisitor ? '' : JSON.stringify(this.#own);
  }

  /** Records this process's options as those in effect. Skipped until open, so a failed `open()` never counts. */
  record({ keepsInherited = true } = {}): void {
    if (!this.#own.isOpen || this.#presence.isVisitor) return;
    const before = this.#readRecord();
    const { options } = this.#own;
    const kept = keepsInherited ? this.#inForce : onlyCompared(this.#inForce);
    // The store remembers the other options itself, and may have left them pending.
    this.#inForce = { ...kept, ...onlyCompared(this.#effective(this.#own)) };
    const text = JSON.stringify({ options, inForce: this.#inForce } satisfies OptionRecord);
    if (text !== JSON.stringify(before)) attempt(() => replaceFile(join(this.#dir, RECORD_FILE), text));
  }

  /** Called regularly while this process has the lock. See {@link INHERITED_MS}. */
  expireInherited(): void {
    const nowMs = this.#clock.now();
    if (nowMs < this.#expiresAtMs) return;
    // A standby that still runs 0.1.0 publishes no `given`. The process that replaces it needs the digests.
    if (attempt(() => this.#waiters().every(({ given }) => given !== undefined)))
      this.record({ keepsInherited: false });
    this.#expiresAtMs = nowMs + INHERITED_MS;
  }

  #readRecord(): OptionRecord | undefined {
    const record = parse(OPTION_RECORD, tryRead(join(this.#dir, RECORD_FILE)));
    if (record !== undefined) this.#inForce = { ...onlyCompared(this.#inForce), ...record.inForce };
    return record;
  }

  #proveTo(others: readonly Published[]): void {
    this.#own = { ...this.#own, proofs: attempt(() => this.#prover?.proofsFor(others)) };
  }

  /** Marks this process as open, so it may be handed the directory lock. Called just before `open()` resolves. */
  opened(): void {
    this.#own = { ...this.#own, isOpen: true };
  }

  /**
   * Compares our options with those that the lock holder published in `lockFileText`. Called periodically while this
   * process waits for the directory lock.
   */
  checkAsWaiter(lockFileText: string | undefined): void {
    if (this.#presence.isVisitor) return;
    this.#predecessor = undefined;
    this.#readRecord();
    const active = this.#noteActive(lockFileText);
    this.#proveTo(active === undefined ? [] : [active]);
    this.#publish();
    if (active !== undefined) this.#report([[active, this.#own]]);
  }

  /** Called regularly while this process has the lock. Can change {@link lockFileText}. */
  checkAsActive(): void {
    if (this.#presence.isVisitor) return;
    const waiters = this.#waiters();
    this.#proveTo(waiters);
    this.#report(waiters.map((waiter) => [this.#own, waiter]));
    this.#removeLeftFiles();
  }

  /** Called after acquiring the lock, with the lock file's previous line. Warns if the store's options change. */
  lockAcquired(previousText: string | undefined): void {
    if (this.#presence.isVisitor) return;
    const previous = this.#active && this.#noteActive(previousText);
    const record = this.#readRecord();
    // Record ourselves as the last lock holder rather than clearing `#active`. If we hand the lock over and the
    // recipient exits before we have read its options, the next call must still treat that as a failover, not a fresh
    // start.
    this.#active = this.#own;
    this.#expiresAtMs = this.#clock.now() + INHERITED_MS;
    this.#predecessor = previous && this.#dropped(previous.options).length > 0 ? previous : undefined;
    this.withdraw();
    this.#report([]);
    if (previous !== undefined) this.#warnOfPromotion(previous);
    else if (record !== undefined) this.#warnOfRestart(record);
  }

  #dropped(before: StoreOptions): string[] {
    return Object.keys(before).filter((name) => isCompared(name) && !(name in this.#own.options));
  }

  /**
   * Warns that the store's options have changed because this process took over the directory lock from `previous`.
   * Options that this process merely adds cause no warning, unless they risk data loss.
   */
  #warnOfPromotion(previous: Published): void {
    const options = differingOptions(...comparable(previous, this.#own));
    if (!options.some((name) => name in previous.options) && !(this.isRisky && options.length > 0)) return;
    this.#listener.onWarning({ options, message: `${this.#describePromotion(previous)}. ${ADVICE}` });
  }

  /**
   * A restart is the usual way to change a value, so only a dropped option and a change that can lose data are
   * reported.
   */
  #warnOfRestart(record: OptionRecord): void {
    const dropped = this.#dropped(record.options);
    const destructive = destructiveOptions(this.#effective(this.#own), this.#inForce);
    const changes = listGroups([
      ['without a value for', dropped.filter((name) => name !== 'peers')],
      ['with a value that can lose data for', destructive],
    ]);
    if (dropped.includes('peers'))
      changes.push(
        'with the members recorded in the directory, because omitting peers does not change cluster membership',
      );
    if (changes.length === 0) return;
    const text = `the options of ${this.#dir} have changed since its last run: the store now runs ${changes.join(', and ')}`;
    const message = `${text}. If that is not intended, stop this process and pass the previous options`;
    this.#listener.onWarning({ options: [...dropped, ...destructive], message });
  }

  #describePromotion(previous: Published): string {
    const text = `${this.#own.process} is now the active process of ${this.#dir}, so the options of the store have changed`;
    return `${text}: ${describe(previous, this.#own)}`;
  }

  #noteActive(text: string | undefined): Published | undefined {
    this.#active = parse(PUBLISHED, text) ?? this.#active;
    return this.#active;
  }

  /** Returns a waiting process that should hold the lock instead of this process, if any. */
  betterCandidate(): Published | undefined {
    const isBetter = (waiter: Published) => {
      const [own, other] = comparable(this.#own, { ...waiter, options: this.#effective(waiter) });
      return waiter.isOpen && (this.#presence.isVisitor || shouldReplace(own, other, this.#inForce));
    };
    return this.#waiters().find(isBetter);
  }

  /**
   * Returns whether this process should hand the lock over now, and if so records the attempt for the backoff.
   *
   * @param isServing - Whether this process is running the store, so that a hand-over costs a failover.
   */
  beginHandOver({ isServing }: { isServing: boolean }): boolean {
    const candidate = this.betterCandidate();
    const nowMs = this.#clock.now();
    if (this.#presence.isVisitor) return candidate !== undefined;
    if (candidate?.process !== this.#candidate?.process)
      this.#candidate = candidate && { process: candidate.process, sinceMs: nowMs };
    if (candidate === undefined || (isServing && nowMs < (this.#candidate?.sinceMs ?? 0) + CANDIDATE_AGE_MS))
      return false;
    const last = this.#lastHandOver;
    const isRepeated =
      last !== undefined &&
      isDeepStrictEqual(last.to, candidate.options) &&
      nowMs < last.retryAtMs + HAND_OVER_PAUSES.maxMs;
    if (isRepeated && nowMs < last.retryAtMs) return false;
    const count = isRepeated ? last.count + 1 : 0;
    this.#lastHandOver = {
      to: candidate.options,
      count,
      retryAtMs: nowMs + backoffMs(count, HAND_OVER_PAUSES),
    };
    return true;
  }

  /** Removes the file in which this process has published its options. */
  withdraw(): void {
    if (this.#hasFile) attempt(() => rmSync(this.ownFile, { force: true }));
    this.#hasFile = false;
  }

  #report(pairs: readonly (readonly [active: Published, waiter: Published])[]): void {
    const before = this.#differences;
    const found = pairs.flatMap(([active, waiter]) => {
      const options = differingOptions(...comparable(active, waiter));
      const text = `${describe(active, waiter)}. The options of ${active.process} apply until it stops or hands over the lock of ${this.#dir}`;
      // A promotion cannot tell a stray script from a reload that changes a value on purpose, so warn while there is time.
      const inForce = { ...this.#inForce, ...this.#effective(active) };
      const destructive = destructiveOptions(this.#effective(waiter, inForce), inForce);
      const risk = listGroups([
        [`If ${waiter.process} is then promoted, the store can lose data because of its`, destructive],
      ]);
      return options.length === 0 ? [] : { options, text: [text, ...risk].join('. ') };
    });
    const dropped = this.#predecessor === undefined ? [] : [this.#describePromotion(this.#predecessor)];
    this.#differences = [...dropped, ...found.map(({ text }) => text)];
    if (!isDeepStrictEqual(before, this.#differences)) this.#listener.onDifferences(this.#differences);
    for (const { options, text } of found)
      if (!before.includes(text)) this.#listener.onWarning({ options, message: `${text}. ${ADVICE}` });
  }

  #fileOf(presenceFile: string): string {
    return join(processesFolder(this.#dir), PREFIX + basename(presenceFile));
  }

  /** The file in which this process publishes its options while it waits for the lock. */
  get ownFile(): string {
    return this.#fileOf(this.#presence.path);
  }

  /** Whether the active process can read the current options of this waiting process. A write fails on a full disk. */
  get isPublished(): boolean {
    return tryRead(this.ownFile) === JSON.stringify(this.#own);
  }

  #publish(): void {
    this.#hasFile = true;
    if (this.isPublished) return;
    attempt(() => {
      const fd = openPrivateSync(this.ownFile, 'w');
      attempt(() => writeAll(fd, JSON.stringify(this.#own)));
      closeSync(fd);
    });
  }

  #waiters(): Published[] {
    const read = (file: string) => parse(PUBLISHED, tryRead(this.#fileOf(file)));
    return this.#presence.others().flatMap((file) => read(file) ?? []);
  }

  /** Removes the option files of killed processes, whose presence files {@link Presence.others} has already removed. */
  #removeLeftFiles(): void {
    const folder = processesFolder(this.#dir);
    if (!existsSync(folder)) return;
    attempt(() => {
      for (const name of readdirSync(folder))
        if (name.startsWith(PREFIX) && !existsSync(join(folder, name.slice(PREFIX.length))))
          rmSync(join(folder, name));
    });
  }
}

function onlyCompared(options: StoreOptions): StoreOptions {
  return Object.fromEntries(Object.entries(options).filter(([name]) => isCompared(name)));
}

const ADVICE =
  'These options describe the store, so pass the same ones in every process that opens its directory';

/** Describes how two processes' options differ, such as `only process 12 on web-1 sets backup, resp`. */
function describe(one: Published, other: Published): string {
  const names = differingOptions(...comparable(one, other));
  const groups = [
    [`only ${one.process} sets`, names.filter((name) => !(name in other.options))],
    [`only ${other.process} sets`, names.filter((name) => !(name in one.options))],
    [
      `${one.process} and ${other.process} differ in`,
      names.filter((name) => name in one.options && name in other.options),
    ],
  ] as const;
  return listGroups(groups).join('; ');
}

/** Returns `text a, b` for each group that has names. */
function listGroups(groups: readonly (readonly [text: string, names: readonly string[]])[]): string[] {
  return groups.flatMap(([text, names]) => (names.length === 0 ? [] : `${text} ${names.join(', ')}`));
}

const tryRead = (path: string): string | undefined => attempt(() => readPrivateSync(path));

/** Returns undefined for missing, partially written or damaged JSON. */
function parse<T>(shape: Shape<T>, text: string | undefined): T | undefined {
  const parsed = parseJson(text ?? '');
  return shape(parsed) === undefined ? parsed : undefined;
}
