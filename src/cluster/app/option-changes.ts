/** Applies a process's options to the settings of its store, when it opens as a member or is promoted (rule D8). */

import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { forgetArchive } from '../../disk/known-archive.ts';
import { settingsStateOf } from '../../engine/settings.ts';
import type { CheckedOptions } from '../../options/open.ts';
import {
  type OptionChange,
  optionChangeOf,
  SETTING_NAMES,
  SETTINGS,
  type SettingName,
  type Settings,
  type SettingsState,
} from '../../options/settings.ts';
import { missingBackupText } from '../../status/problems.ts';
import { decodeText } from './client.ts';
import { afterAllShards } from './executor.ts';
import type { Peer } from './peer.ts';
import type { Reporter } from './reporter.ts';

/** The pause before another attempt, as after a full disk or while a shard has no leader. */
const RETRY_MS = 1_000;
/** Begins a request that records options, and is remembered like one, so that a store without options has a record too. */
const MARK = { options: '1' } as const;

/** Dependencies of {@link OptionChanges}. */
export interface OptionChangesDeps {
  readonly options: CheckedOptions;
  readonly peer: Peer;
  readonly reporter: Reporter;
  /** Returns the shards of which this process has a copy. */
  readonly hostedShards: () => readonly number[];
}

/**
 * Applies the options once each time this process becomes active. If a leader applied them at each election instead, a peer
 * that a rollout has not reached yet would put the old values back.
 */
export class OptionChanges {
  readonly #deps: OptionChangesDeps;
  #cancelRetry: (() => void) | undefined;

  constructor(deps: OptionChangesDeps) {
    this.#deps = deps;
  }

  /** Resolves after the first attempt, and retries in the background if that has failed. A bug faults the store. */
  async apply(): Promise<void> {
    const { options, peer } = this.#deps;
    this.stop();
    if (options.peerKind !== 'member' || options.isVisitor) return;
    if (peer.isStandby || !peer.state.isIn('open')) return;
    await this.#attempt()
      .catch((error) => {
        rethrowBug(error);
        this.stop();
        if (peer.state.isIn('open'))
          this.#cancelRetry = peer.clock.after(RETRY_MS, () => void this.apply(), { ref: false });
      })
      .catch((bug) => peer.fail(bug));
  }

  stop(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  async #attempt(): Promise<void> {
    const { options, peer } = this.#deps;
    const { givenSettings: given } = options;
    // A standby may not have applied the last writes of the process that it replaces.
    if (!peer.hasFoundStoreUnused) await peer.link.mailbox.clients[0]?.barrier();
    if (!peer.state.isIn('open')) return;
    const state = this.#stateOf(0);
    const inherited = SETTING_NAMES.filter((name) =>
      peer.directory?.options.wasInForce(SETTINGS[name].option),
    );
    const change = optionChangeOf({ given, mayDelete: peer.hasFoundStoreUnused, inherited }, state);
    const applied = { ...state.applied, ...change.applied };
    await this.#send(change, applied);
    if (given['backup-archive'] === '' && options.dir !== undefined) this.#forgetArchive(options.dir);
    this.#reportUnusedArchive(applied['backup-archive'] ?? '');
  }

  #stateOf(shard: number): SettingsState {
    const { options, peer } = this.#deps;
    return settingsStateOf(peer.shards.keyspaces[shard] ?? 0, options.givenSettings);
  }

  /**
   * Logs `change` in all shards, unless there is nothing to do. Shard 0 is last, and decides. If a process is killed before
   * that, the next one finds other shards that differ from shard 0, and gives them `applied`, which has all options.
   */
  async #send(change: OptionChange, applied: Partial<Settings>): Promise<void> {
    const { peer, hostedShards } = this.#deps;
    const records = hostedShards().map((shard) => this.#stateOf(shard).applied);
    const valueIn = (values: Partial<Settings>, name: SettingName) => values[name] ?? SETTINGS[name].default;
    const differing = SETTING_NAMES.filter((name) =>
      records.some((record) => valueIn(record ?? {}, name) !== valueIn(applied, name)),
    );
    const isNew = records.includes(undefined) || Object.keys(change.applied).length > 0;
    if (!isNew && differing.length === 0) return;
    const repairs = Object.fromEntries(differing.map((name) => [name, valueIn(applied, name)]));
    const ofOthers = requestsOf({ ...change, applied: { ...applied, ...repairs } });
    const [first, ...others] = peer.link.mailbox.clients;
    await afterAllShards(others.map((client) => client.transaction(ofOthers, decodeText)));
    await first?.transaction(requestsOf(change), decodeText);
  }

  #forgetArchive(dir: string): void {
    // After `close()` or a fault, another process may have the directory (rule I8).
    const { state, directory } = this.#deps.peer;
    if (!state.isIn('open') || !directory?.isLocked || forgetArchive(dir)) return;
    throw new HoldfastError('IO', `cannot record in ${dir} that its backups have ended`);
  }

  /** Reports a remembered archive that gets no writes from this process. It may be running on a copy of the directory. */
  #reportUnusedArchive(archive: string): void {
    const { options, reporter } = this.#deps;
    if (archive === '' || 'backup-archive' in options.givenSettings) return;
    reporter.warn('backupFailed', 'HOLDFAST_BACKUP_FAILED', {
      code: 'ARCHIVE',
      message: missingBackupText(archive),
    });
  }
}

/**
 * Returns the requests of one transaction, so that no eviction sees a new policy with an old limit. The overrides are an
 * ordinary `CONFIG SET`, which an earlier release replays too. After a rollback, the old value would otherwise return.
 */
function requestsOf({ applied, overrides }: OptionChange): string[][] {
  return [overrides, { ...MARK, ...applied }]
    .map((values) => Object.entries(values).flat())
    .filter((pairs) => pairs.length > 0)
    .map((pairs) => ['HOLDFAST.CONFIG', ...pairs]);
}
