/**
 * Rule I7: the store-wide options of the process with the lock apply to all processes of a directory, so a difference is
 * reported, and can move the lock. The holder publishes its options in the lock file, and each waiting process in a file next
 * to its presence file.
 */
import { closeSync, existsSync, readdirSync, rmSync, writeSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../base/backoff.js';
import { openPrivateSync, readPrivateSync } from '../../files/private-files.js';
import { ownNote } from '../../log/directory-lock.js';
import { native } from '../../native/addon.js';
import {
  differingOptions,
  riskyOptions,
  type StoreOptions,
  shouldReplace,
} from '../../options/store-options.js';
import { otherProcesses, ownFile, processesFolder } from './presence.js';

const PREFIX = 'options-';
/** Each hand-over pauses the writes, so these pauses limit what an application in a crash loop can cause. */
const HAND_OVER_PAUSES = { minMs: 2_000, maxMs: 60_000 } as const;
/** How long a process must have been open before the holder hands over to it. Most scripts have exited by then. */
const HEIR_AGE_MS = 2_000;

/** What a process tells the others of its directory. */
interface Published {
  /** Such as `process 12 on web-1`. */
  readonly process: string;
  readonly options: StoreOptions;
  /** Whether it has the data, so that it can take over. */
  readonly isOpen: boolean;
  /** In the lock file: the last value with which the store has run, for each option that it has ever had. */
  readonly inForce?: StoreOptions;
}

/** Receives the findings of an {@link OptionWatch}. */
export interface OptionListener {
  /** The differences that exist now, one sentence for each other process. */
  onDifferences(differences: readonly string[]): void;
  /** A difference is new, or has just changed the options of the store. */
  onWarning(warning: { readonly options: readonly string[]; readonly message: string }): void;
}

/** Compares the options of this process with those of the others. No method throws, because the next call tries again. */
export class OptionWatch {
  readonly #dir: string;
  readonly #listener: OptionListener;
  #own: Published;
  /** The last other process that had the lock. */
  #holder: Published | undefined;
  #inForce: StoreOptions = {};
  /** The process from which this one has inherited the lock, if the store has lost options by that. */
  #predecessor: Published | undefined;
  /** The process that should have the lock, and when this one first saw that. */
  #heir: { readonly process: string; readonly sinceMs: number } | undefined;
  #hasFile = false;
  #differences: readonly string[] = [];
  /** `to` contains the options of the heir, because a restarted process has another pid. */
  #lastHandOver:
    | { readonly to: StoreOptions; readonly count: number; readonly retryAtMs: number }
    | undefined;

  constructor(dir: string, options: StoreOptions, listener: OptionListener) {
    this.#dir = dir;
    this.#listener = listener;
    this.#own = { process: ownNote().split('\n')[0] ?? '', options, isOpen: false };
  }

  /** The differences that were last passed to {@link OptionListener.onDifferences}. */
  get differences(): readonly string[] {
    return this.#differences;
  }

  /** Whether the store could lose data if this process got the lock. */
  get isRisky(): boolean {
    return riskyOptions(this.#own.options, this.#inForce).length > 0;
  }

  /** Returns the line for the lock file, which this process holds. The options of a failed `open()` were never in force. */
  holderText(): string {
    if (this.#own.isOpen) this.#inForce = { ...this.#inForce, ...this.#own.options };
    return JSON.stringify({ ...this.#own, inForce: this.#inForce });
  }

  /** `open()` is about to resolve. */
  opened(): void {
    this.#own = { ...this.#own, isOpen: true };
  }

  /** Called regularly while this process waits for the lock. `holderText` is the line in the lock file. */
  checkAsWaiter(holderText: string | undefined): void {
    this.#predecessor = undefined;
    this.#publish();
    const holder = this.#noteHolder(holderText);
    if (holder !== undefined) this.#report([[holder, this.#own]]);
  }

  /** Called regularly while this process has the lock. */
  checkAsHolder(): void {
    this.#report(this.#waiters().map((waiter) => [this.#own, waiter]));
    this.#removeLeftFiles();
  }

  /**
   * This process has got the lock, and `previousText` was in the lock file. Warns if that changes the options of the store. A
   * restart is the usual way to change a value, so in an unused directory only a dropped or a new risky option is reported.
   */
  tookOver(previousText: string | undefined): void {
    const hasWaited = this.#holder !== undefined;
    const [previous, own] = [this.#noteHolder(previousText), this.#own];
    const before = previous?.options ?? {};
    const dropsOption = Object.keys(before).some((name) => !(name in own.options));
    const addsRisk = riskyOptions(own.options, this.#inForce).some((name) => !(name in before));
    const options = differingOptions(before, own.options);
    const changesValue = options.some((name) => name in before);
    this.#holder = undefined;
    this.#predecessor = hasWaited && dropsOption ? previous : undefined;
    this.withdraw();
    this.#report([]);
    if (previous === undefined || !(dropsOption || addsRisk || (hasWaited && changesValue))) return;
    this.#listener.onWarning({ options, message: `${this.#describeTakeOver(previous)}. ${ADVICE}` });
  }

  #describeTakeOver(previous: Published): string {
    const text = `${this.#own.process} has taken over ${this.#dir}, so the options of the store have changed`;
    return `${text}: ${describe(previous, this.#own)}`;
  }

  #noteHolder(text: string | undefined): Published | undefined {
    const parsed = parse(text);
    this.#inForce = { ...this.#inForce, ...parsed?.inForce };
    this.#holder = parsed ?? this.#holder;
    return this.#holder;
  }

  /** Returns the waiting process that should have the lock rather than this one, if there is any. */
  betterHolder(): Published | undefined {
    const isBetter = ({ isOpen, options }: Published) =>
      isOpen && shouldReplace(this.#own.options, options, this.#inForce);
    return this.#waiters().find(isBetter);
  }

  /**
   * Returns whether this process should leave the lock to another one now, and if so counts that as an attempt.
   *
   * @param isServing - Whether this process runs the store, so that a hand-over costs a failover.
   */
  beginHandOver({ isServing }: { isServing: boolean }): boolean {
    const [heir, nowMs] = [this.betterHolder(), native.boottimeMs()];
    if (heir?.process !== this.#heir?.process) this.#heir = heir && { process: heir.process, sinceMs: nowMs };
    if (heir === undefined || (isServing && nowMs < (this.#heir?.sinceMs ?? 0) + HEIR_AGE_MS)) return false;
    const last = this.#lastHandOver;
    const isRepeated =
      last !== undefined &&
      isDeepStrictEqual(last.to, heir.options) &&
      nowMs < last.retryAtMs + HAND_OVER_PAUSES.maxMs;
    if (isRepeated && nowMs < last.retryAtMs) return false;
    const count = isRepeated ? last.count + 1 : 0;
    this.#lastHandOver = { to: heir.options, count, retryAtMs: nowMs + backoffMs(count, HAND_OVER_PAUSES) };
    return true;
  }

  /** Removes the file of this process. */
  withdraw(): void {
    if (this.#hasFile) attempt(() => rmSync(this.#fileOf(ownFile(this.#dir)), { force: true }));
    this.#hasFile = false;
  }

  #report(pairs: readonly (readonly [holder: Published, waiter: Published])[]): void {
    const before = this.#differences;
    const found = pairs.flatMap(([holder, waiter]) => {
      const options = differingOptions(holder.options, waiter.options);
      const text = `${describe(holder, waiter)}. The options of ${holder.process} apply until it stops or hands over the lock of ${this.#dir}`;
      return options.length === 0 ? [] : { options, text };
    });
    const dropped = this.#predecessor === undefined ? [] : [this.#describeTakeOver(this.#predecessor)];
    this.#differences = [...dropped, ...found.map(({ text }) => text)];
    if (!isDeepStrictEqual(before, this.#differences)) this.#listener.onDifferences(this.#differences);
    for (const { options, text } of found)
      if (!before.includes(text)) this.#listener.onWarning({ options, message: `${text}. ${ADVICE}` });
  }

  #fileOf(presenceFile: string): string {
    return join(processesFolder(this.#dir), PREFIX + basename(presenceFile));
  }

  #publish(): void {
    this.#hasFile = true;
    const path = this.#fileOf(ownFile(this.#dir));
    const text = JSON.stringify(this.#own);
    if (attempt(() => readPrivateSync(path)) === text) return;
    attempt(() => {
      const fd = openPrivateSync(path, 'w');
      attempt(() => writeSync(fd, text));
      closeSync(fd);
    });
  }

  #waiters(): Published[] {
    const read = (file: string) => parse(attempt(() => readPrivateSync(this.#fileOf(file))));
    return otherProcesses(this.#dir).flatMap((file) => read(file) ?? []);
  }

  /** Removes the files of killed processes, whose presence files {@link otherProcesses} has removed. */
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

const ADVICE =
  'These options describe the store, so pass the same ones in every process that opens its directory';

/** Such as `only process 12 on web-1 sets backup, resp`. */
function describe(one: Published, other: Published): string {
  const names = differingOptions(one.options, other.options);
  const groups = [
    [`only ${one.process} sets`, names.filter((name) => !(name in other.options))],
    [`only ${other.process} sets`, names.filter((name) => !(name in one.options))],
    [
      `${one.process} and ${other.process} differ in`,
      names.filter((name) => name in one.options && name in other.options),
    ],
  ] as const;
  return groups.flatMap(([text, some]) => (some.length === 0 ? [] : `${text} ${some.join(', ')}`)).join('; ');
}

/** Returns undefined for a text that is still being written. */
function parse(text: string | undefined): Published | undefined {
  const parsed = attempt(() => JSON.parse(text ?? ''));
  return typeof parsed?.options === 'object' && parsed.options !== null ? parsed : undefined;
}

/** Returns undefined if `work` fails, as it does for a file that has just been removed, or on a full disk. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
