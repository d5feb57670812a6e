import { rethrowBug } from '../../base/bugs.ts';
import { native } from '../../native/addon.ts';
import { Field } from '../../raft/native-log.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { Work } from '../../status/progress.ts';
import type { Failure } from '../protocol.ts';
import type { LogStorage } from '../shard/log-storage.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';

/** Dependencies of a {@link LogHealth}. */
export interface LogHealthDeps {
  readonly replicated: ReplicatedLog;
  readonly log: LogStorage;
  readonly snapshots: {
    readonly isCompacting: boolean;
    readonly isReceiving: boolean;
    inspect(): void;
    request(): void;
  };
  /** Reports a damaged log file. */
  readonly failed: (failure: Failure) => void;
  readonly fault: (failure: Failure) => void;
}

/** Notices damaged files in the log of a running shard, and has a snapshot replace them (rules S10, S12). */
export class LogHealth {
  readonly #deps: LogHealthDeps;
  #lastDamage: ReturnType<ReplicatedLog['native']['damage']> = null;
  #isRemoving = false;

  constructor(deps: LogHealthDeps) {
    this.#deps = deps;
  }

  /** What is wrong with a log file that has not been replaced yet. */
  get damage(): string | undefined {
    return this.#deps.replicated.native.damage()?.message;
  }

  /** Called when the store closes, which is the last chance to notice a damaged file. */
  beginClose(): void {
    this.#deps.replicated.native.inspectFiles();
  }

  /** How far the inspection of {@link beginClose} has come, until it has finished. */
  get work(): Work | undefined {
    if (!this.#deps.replicated.native.isInspectingFiles()) return undefined;
    return { step: 'read', done: native.recoveredLogBytes(), total: 0 };
  }

  tick(): void {
    const { replicated, log, snapshots } = this.#deps;
    if (log.queue === undefined) return;
    // While a snapshot replaces the log, the files can be ahead of `replicated`, so a failed read proves nothing.
    if (snapshots.isCompacting || snapshots.isReceiving) return;
    this.#replaceDamage();
    if (replicated.native.takeSnapshotChange()) snapshots.inspect();
  }

  /**
   * Replaces a damaged or missing log file by a snapshot. The keyspace has the effects of its entries, so nothing is
   * lost, but the next start would refuse the file. Followers and the archive then get a snapshot instead of the entries.
   */
  #replaceDamage(): void {
    const { replicated, log, snapshots, failed, fault } = this.#deps;
    const damage = replicated.native.damage();
    const before = this.#lastDamage;
    this.#lastDamage = damage;
    if (damage === null) return;
    const { message } = damage;
    const code = damage.code === 'IO' ? 'IO' : 'CORRUPT';
    // No snapshot can cover an entry whose commit needs the follower that it cannot be sent to.
    if (damage.index > replicated.get(Field.commit)) return void fault({ code, message });
    const isNew = damage.until !== before?.until;
    if (isNew && message !== before?.message)
      failed({ code: 'CORRUPT', message: `${message}. A snapshot replaces it; check the disk` });
    // Whatever harmed the log may have harmed the snapshot too, and an idle shard would not write another one.
    if (isNew) snapshots.inspect();
    replicated.compact(Math.min(log.base.index, damage.until));
    if (log.base.index >= damage.until) void this.#remove(damage.until);
    else if (isNew || replicated.applied >= damage.until) {
      // The first snapshot does not wait for the file's last entry, whose commit may need the follower that is stuck.
      snapshots.request();
    }
  }

  /** Runs on each tick until the file is gone, because the disk thread cannot remove it while it is the newest one. */
  async #remove(until: LogIndex): Promise<void> {
    if (this.#isRemoving) return;
    this.#isRemoving = true;
    this.#deps.log.compact(until);
    // A failed log reports its own error.
    await this.#deps.log.drained().catch(rethrowBug);
    this.#isRemoving = false;
  }
}
