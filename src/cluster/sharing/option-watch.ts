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
import { differingOptions, type StoreOptions, shouldReplace } from '../../options/store-options.js';
import { otherProcesses, ownFile, processesFolder } from './presence.js';

const PREFIX = 'options-';
/** Each hand-over pauses the writes. So a process that has not taken the lock, or has lost it again, rarely gets another one. */
const HAND_OVER_PAUSES = { minMs: 2_000, maxMs: 3_600_000 } as const;

/** What a process tells the others of its directory. */
interface Published {
  /** Such as `process 12 on web-1`. */
  readonly process: string;
  readonly options: StoreOptions;
  /** Whether it has the data, so that it can take over. */
  readonly isOpen: boolean;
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
  /** `name=digest` for each option of the other processes that have had the lock. */
  readonly #wasInForce = new Set<string>();
  #hasFile = false;
  #differences: readonly string[] = [];
  #lastHandOver: { readonly to: string; readonly count: number; readonly retryAtMs: number } | undefined;

  constructor(dir: string, options: StoreOptions, listener: OptionListener) {
    this.#dir = dir;
    this.#listener = listener;
    this.#own = { process: ownNote().split('\n')[0] ?? '', options, isOpen: false };
  }

  /** The line for the lock file. */
  get text(): string {
    return JSON.stringify(this.#own);
  }

  /** `open()` is about to resolve. */
  opened(): void {
    this.#own = { ...this.#own, isOpen: true };
  }

  /** Called regularly while this process waits for the lock. `holderText` is the {@link text} in the lock file. */
  checkAsWaiter(holderText: string | undefined): void {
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
   * This process has got the lock, and `previousText` was in the lock file. Warns if the store loses an option by that. Another
   * value is also reported, unless this process has found the directory unused: a restart is the usual way to change a value.
   */
  tookOver(previousText: string | undefined): void {
    const hasWaited = this.#holder !== undefined;
    const [previous, own] = [this.#noteHolder(previousText), this.#own];
    this.#holder = undefined;
    this.withdraw();
    this.#report([]);
    if (previous === undefined) return;
    const options = differingOptions(previous.options, own.options);
    if (!options.some((name) => name in previous.options && (hasWaited || !(name in own.options)))) return;
    const text = `${own.process} has taken over ${this.#dir}, so the options of the store have changed`;
    this.#listener.onWarning({ options, message: `${text}: ${describe(previous, own)}. ${ADVICE}` });
  }

  #noteHolder(text: string | undefined): Published | undefined {
    this.#holder = parse(text) ?? this.#holder;
    for (const option of Object.entries(this.#holder?.options ?? {})) this.#wasInForce.add(option.join('='));
    return this.#holder;
  }

  /** Returns the waiting process that should have the lock rather than this one, if there is any. */
  #betterHolder(): string | undefined {
    const wasInForce = (name: string, digest?: string) => this.#wasInForce.has(`${name}=${digest}`);
    const isBetter = ({ isOpen, options }: Published) =>
      isOpen && shouldReplace(this.#own.options, options, wasInForce);
    return this.#waiters().find(isBetter)?.process;
  }

  /** Returns whether this process should hand the lock over now, and if so counts that as an attempt. */
  beginHandOver(): boolean {
    const [to, nowMs] = [this.#betterHolder(), native.boottimeMs()];
    const { count = 0, retryAtMs = 0 } = this.#lastHandOver?.to === to ? (this.#lastHandOver ?? {}) : {};
    if (to === undefined || nowMs < retryAtMs) return false;
    this.#lastHandOver = { to, count: count + 1, retryAtMs: nowMs + backoffMs(count, HAND_OVER_PAUSES) };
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
      const text = `${describe(holder, waiter)}. The options of ${holder.process} apply while it has the lock of ${this.#dir}`;
      return options.length === 0 ? [] : { options, text };
    });
    this.#differences = found.map(({ text }) => text);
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
    if (attempt(() => readPrivateSync(path)) === this.text) return;
    attempt(() => {
      const fd = openPrivateSync(path, 'w');
      attempt(() => writeSync(fd, this.text));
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
