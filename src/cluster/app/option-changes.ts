/** Applies a process's options to the settings of its store (rule D8). */

import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { forgetArchive } from '../../disk/known-archive.ts';
import { readSettledOptions, writeSettledOptions } from '../../disk/settled-options.ts';
import { pendingOptionsOf, settingsStateOf } from '../../engine/settings.ts';
import type { CheckedOptions } from '../../options/open.ts';
import {
  type Applicant,
  acceptedOptions,
  type OptionChange,
  optionChangeOf,
  pick,
  SETTING_NAMES,
  SETTINGS,
  type SettingName,
  type Settings,
  type SettingsState,
  settledOptionsOf,
  unrecordedOptions,
} from '../../options/settings.ts';
import { afterAllShards } from '../../requests/all-shards.ts';
import { decodeText } from '../../requests/reply-format.ts';
import { missingBackupText, pendingOptionsText } from '../../status/problems.ts';
import type { Reporter } from '../../status/reporter.ts';
import type { ShardClient } from './client.ts';
import type { Peer } from './peer.ts';

/** The pause before another attempt, as after a full disk or while a shard has no leader. */
const RETRY_MS = 1_000;
/** How often a process with pending options checks whether `CONFIG SET` has brought them into force. */
const PENDING_EVERY_MS = 500;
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
  #cancelCheck: (() => void) | undefined;
  /** The options that the last attempt has left pending, and that the store has not recorded since. */
  #pending: Partial<Settings> = {};
  /** The settings that this process was responsible for at its last attempt. */
  #attempted: string | undefined;
  /** What the shards have logged of an unfinished change. Sending that again would undo a `CONFIG SET`. */
  readonly #logged = new Map<ShardClient, string>();

  constructor(deps: OptionChangesDeps) {
    this.#deps = deps;
  }

  /** Resolves after the first attempt, and retries in the background if that has failed. A bug faults the store. */
  async apply(): Promise<void> {
    const { options, peer } = this.#deps;
    this.stop();
    if (options.peerKind !== 'member' || options.isVisitor || !peer.state.isIn('open')) return;
    const applicant = this.#applicant();
    this.#attempted = Object.keys(applicant.given).join();
    if (peer.isStandby && this.#attempted === '') return;
    await this.#attempt(applicant)
      .catch((error) => {
        rethrowBug(error);
        this.stop();
        if (peer.state.isIn('open'))
          this.#cancelRetry = peer.clock.after(RETRY_MS, () => void this.apply(), { ref: false });
      })
      .catch((bug) => peer.fail(bug));
  }

  /** Called regularly. A standby applies its options when a process without them has become active. */
  followActive(): void {
    if (this.#attempted === undefined || !this.#deps.peer.state.isIn('standby')) return;
    if (this.#attempted !== Object.keys(this.#applicant().given).join()) void this.apply();
  }

  stop(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #applicant(): Applicant {
    const { options, peer } = this.#deps;
    const { givenSettings } = options;
    const watch = peer.directory?.options;
    const inherited = SETTING_NAMES.filter((name) => watch?.wasInForce(SETTINGS[name].option));
    if (!peer.isStandby) {
      const settled = this.#peerDir === undefined ? {} : readSettledOptions(this.#peerDir);
      return {
        given: givenSettings,
        inherited,
        settled,
        role: peer.hasFoundStoreUnused ? 'first' : 'active',
      };
    }
    // A queue worker that opens just `{ dir }` can keep the lock through any number of the application's deploys.
    const isLeft = (name: SettingName) =>
      name in givenSettings && watch?.isOmittedByActive(SETTINGS[name].option);
    return { given: pick(givenSettings, SETTING_NAMES.filter(isLeft)), inherited, role: 'standby' };
  }

  async #attempt(applicant: Applicant): Promise<void> {
    const { options, peer } = this.#deps;
    // A standby may not have applied the last writes of the process that it replaces.
    if (applicant.role !== 'first') await peer.link.mailbox.clients[0]?.barrier();
    if (!peer.state.isIn('open')) return;
    const state = this.#stateOf(0);
    const change = optionChangeOf(applicant, state);
    const applied = { ...state.applied, ...change.applied };
    const isIdle = applicant.role === 'standby' && Object.keys(change.applied).length === 0;
    if (!isIdle) await this.#send(change, applied);
    // After `close()` or a fault, another process may have the directory (rule I8).
    if (!peer.state.isIn('open')) return;
    if (
      applicant.given['backup-archive'] === '' &&
      options.dir &&
      peer.directory?.isLocked &&
      !forgetArchive(options.dir)
    )
      throw new HoldfastError('IO', `cannot record in ${options.dir} that its backups have ended`);
    this.#settle(applicant, applied);
    this.#watchPending(unrecordedOptions(applicant.given, applied));
    this.#report(applicant, { ...state, applied });
  }

  /** The directory, if this process holds its lock and the store can have other peers. */
  get #peerDir(): string | undefined {
    const { options, peer } = this.#deps;
    return peer.directory?.isLocked && !options.isOneMachine ? options.dir : undefined;
  }

  #settle(applicant: Applicant, applied: Partial<Settings>): void {
    const dir = this.#peerDir;
    if (dir !== undefined && applicant.role !== 'standby')
      writeSettledOptions(dir, settledOptionsOf(applicant, applied));
  }

  #watchPending(pending: Partial<Settings>): void {
    const { peer } = this.#deps;
    this.#pending = pending;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
    if (Object.keys(pending).length === 0) return;
    const check = () => void this.#recordAccepted().catch((bug) => peer.fail(bug));
    this.#cancelCheck = peer.clock.after(PENDING_EVERY_MS, check, { ref: false, isShared: true });
  }

  /**
   * Records the pending options that `CONFIG SET` has brought into force. Otherwise a rollback to the previous option would
   * look like no change, and the store would keep the value from `CONFIG SET`. After a failure, the next check tries again.
   */
  async #recordAccepted(): Promise<void> {
    const { peer } = this.#deps;
    if (!peer.state.isIn('open')) return;
    const state = this.#stateOf(0);
    const accepted = acceptedOptions(this.#pending, state);
    if (Object.keys(accepted).length === 0)
      return this.#watchPending(unrecordedOptions(this.#pending, state.applied));
    const applied = { ...state.applied, ...accepted };
    const isRecorded = await this.#send({ applied: accepted, overrides: {} }, applied).then(
      () => true,
      rethrowBug,
    );
    if (!peer.state.isIn('open')) return;
    if (isRecorded) this.#settle(this.#applicant(), applied);
    this.#watchPending(this.#pending);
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
    await afterAllShards(others.map((client) => this.#logOnce(client, ofOthers)));
    await first?.transaction(requestsOf(change), decodeText);
    this.#logged.clear();
  }

  async #logOnce(client: ShardClient, requests: string[][]): Promise<void> {
    const text = JSON.stringify(requests);
    if (this.#logged.get(client) === text) return;
    await client.transaction(requests, decodeText);
    this.#logged.set(client, text);
  }

  /** Warns of pending options, and of a remembered archive that this process must not open, because it may be a copy. */
  #report({ given, role }: Applicant, state: SettingsState): void {
    const { options, reporter } = this.#deps;
    const pending = pendingOptionsOf(state, given, options);
    if (pending !== undefined) {
      const message = pendingOptionsText(options.self.name, pending).join('. ');
      reporter.warn('optionsDiffer', 'HOLDFAST_OPTIONS_DIFFER', {
        options: Object.keys(pending.values),
        message,
      });
    }
    const archive = state.applied?.['backup-archive'];
    if (!archive || role === 'standby' || options.backup !== undefined) return;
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
