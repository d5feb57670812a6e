import { backoffMs } from '../../base/backoff.ts';
import { rethrowBug } from '../../base/bugs.ts';
import { messageOf } from '../../base/kinds.ts';
import type { SnapshotFiles } from '../../disk/snapshot-files.ts';
import type { EntryId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Work } from '../../status/progress.ts';
import type { Clock } from '../clock.ts';
import { failureOf } from '../failure.ts';
import type { Failure, Fault } from '../protocol.ts';
import type { LogStorage } from '../shard/log-storage.ts';
import type { SnapshotIo } from '../shard/platform.ts';

/** The pauses between verifications. A receiver that can load nothing blames the file after every transfer. */
const VERIFY_PAUSES = { minMs: 10_000, maxMs: 600_000 } as const;

interface Deps {
  readonly shard: ShardId;
  readonly store: { readonly files?: SnapshotFiles | undefined; readonly io: SnapshotIo };
  readonly log: Pick<LogStorage, 'base'>;
  readonly clock: Clock;
  /** Reports a damaged snapshot. */
  readonly failed: (failure: Failure) => void;
  readonly fault: (fault: Fault) => void;
}

interface Suspicion {
  /** The object in `log.base`. Every new snapshot replaces that object, even one at the same index. */
  readonly base: EntryId;
  readonly reason: string;
  readonly isConfirmed: boolean;
}

/** Decides whether the snapshot file that the next start needs is damaged (rule S9). */
export class SnapshotHealth {
  readonly #deps: Deps;
  readonly #signal: AbortSignal;
  #last: Suspicion | undefined;
  #verifying: Promise<void> | undefined;
  #verified = { done: 0, total: 0 };
  #backoff = { count: 0, untilMs: 0 };

  constructor(deps: Deps, signal: AbortSignal) {
    this.#deps = deps;
    this.#signal = signal;
  }

  /** Why the file may be damaged, until it has been verified or replaced. */
  get suspicion(): Suspicion | undefined {
    return this.#last?.base === this.#deps.log.base ? this.#last : undefined;
  }

  /** Why the file has to be written again. */
  get damage(): string | undefined {
    return this.suspicion?.isConfirmed ? this.suspicion.reason : undefined;
  }

  get work(): Work | undefined {
    const { shard } = this.#deps;
    return this.#verifying && { step: 'verify', shard, ...this.#verified, position: this.#verified.done };
  }

  /** Looks for signs of damage, in constant time. */
  inspect(): void {
    const { store, log } = this.#deps;
    const sign = log.base.index > 0 ? store.files?.signOfDamage(log.base) : undefined;
    if (sign !== undefined) this.suspect(sign.reason, sign.isCertain);
  }

  suspect(reason: string, isConfirmed = false): void {
    const { store, log, failed } = this.#deps;
    const isKnown = (isConfirmed ? this.damage : this.suspicion) !== undefined;
    if (isKnown || log.base.index === 0 || !store.files?.isInPlace) return;
    this.#last = { base: log.base, reason, isConfirmed };
    store.files.markSuspect();
    if (isConfirmed)
      failed({ code: 'CORRUPT', message: `${reason}. A new snapshot replaces it; check the disk` });
  }

  /** Starts verifying a suspect file if that is due. Returns the running verification, which never rejects. */
  verify(): Promise<void> | undefined {
    if (this.suspicion?.isConfirmed === false && this.#deps.clock.now() >= this.#backoff.untilMs)
      this.#verifying ??= this.#verify()
        .catch((error) => this.#deps.fault(failureOf(error)))
        .finally(() => {
          this.#verifying = undefined;
        });
    return this.#verifying;
  }

  async #verify(): Promise<void> {
    const { store, log, clock } = this.#deps;
    const { base } = log;
    const { files, io } = store;
    if (files === undefined) return;
    const onProgress = (done: number, total: number) => {
      this.#verified = { done, total };
    };
    // Any failure but a bug counts, because a file that this process cannot verify may not load at the next start either.
    const checked = io.check(files.path(base), { signal: this.#signal, onProgress });
    const failure = await checked.then(
      () => undefined,
      (error) => {
        rethrowBug(error);
        return messageOf(error);
      },
    );
    if (this.#signal.aborted || base !== log.base || this.damage !== undefined) return;
    const { count } = this.#backoff;
    this.#backoff = { count: count + 1, untilMs: clock.now() + backoffMs(count, VERIFY_PAUSES) };
    this.#last = undefined;
    if (failure === undefined) files.markIntact(base);
    else this.suspect(failure, true);
  }

  resetBackoff(): void {
    this.#backoff = { count: 0, untilMs: 0 };
  }

  /** Resolves when the file is no longer being read. The signal must have been aborted. */
  async close(): Promise<void> {
    await this.#verifying;
  }
}
