/**
 * Keeps the users equal in the processes that share a directory (rule W8). Only the active process has the port, but
 * in-process clients and the console log in on standbys too, and can change users there. For each name, the newest change
 * wins. Nothing is stored, so the directory never contains the digest of a password.
 */
import { logBug } from '../../base/bugs.ts';
import { digestOf } from '../../base/digest.ts';
import { HoldfastError } from '../../base/errors.ts';
import { sleep } from '../../base/timers.ts';
import { untilAborted } from '../../base/wait.ts';
import { type Cluster, isReply } from '../../engine/engine.ts';
import { native } from '../../native/addon.ts';
import { describeUser, type User } from './rules.ts';
import { readUsers } from './setup.ts';
import type { Users } from './users.ts';

/** How many deleted users are remembered for a process that has missed the deletion, besides configured ones. */
const DELETED_MAX = 1_000;
/** The pause before a new process asks for the users again. */
const JOIN_RETRY_MS = 250;

/** The options that end a wait in `open()`. */
export interface OpenLimits {
  readonly openTimeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** The newest known state of one name. */
interface Version {
  readonly name: string;
  /** Missing if there is no such user. */
  readonly user?: User | undefined;
  /** The time of the change on the lease clock, which the processes of a machine share. 0 if there was none. */
  readonly atMs: number;
  /** The fingerprint of the user in the options or the ACL file, at the time of the change. */
  readonly configured: string;
  /** When an active process found `configured` in the ACL file. This overrides only older contents of the file. */
  readonly readAtMs?: number;
}

/** What a process sends to the others. */
export interface UsersMessage {
  readonly versions: readonly Version[];
  /** Whether the sender may not know the changes from before its start yet. The receivers answer with their versions. */
  readonly isJoining: boolean;
}

/** What a command has done: changed users, written them to the ACL file, or read them from it. */
export type UsersChange = 'set' | 'save' | 'load';

const fingerprintOf = (user: User | undefined): string => (user ? digestOf(describeUser(user)) : '');

/** Runs on the application's thread. */
export class SharedUsers {
  readonly #users: Users;
  readonly #cluster: Cluster;
  readonly #disconnectDenied: () => Promise<unknown>;
  readonly #versions = new Map<string, Version>();
  /** The users that `#versions` were last compared with. */
  #seen: readonly User[];
  #isJoining = true;

  constructor(users: Users, cluster: Cluster, disconnectDenied: () => Promise<unknown>) {
    this.#users = users;
    this.#cluster = cluster;
    this.#disconnectDenied = disconnectDenied;
    this.#seen = users.setup.initial.users;
    for (const user of this.#seen)
      this.#versions.set(user.name, { name: user.name, user, atMs: 0, configured: fingerprintOf(user) });
    cluster.answerSiblings('users', async (value) => {
      const message = value as UsersMessage;
      await this.#receive(message);
      return message.isJoining ? this.#message : undefined;
    });
  }

  get #message(): UsersMessage {
    return { versions: [...this.#versions.values()], isJoining: this.#isJoining };
  }

  /**
   * Fetches the changes from before this process's start. Any process that has joined can tell them. Failing that, all
   * must reply, because one with a blocked event loop may know that a configured user has been revoked.
   */
  async join({ openTimeoutMs, signal }: OpenLimits): Promise<void> {
    const deadlineMs = native.boottimeMs() + openTimeoutMs;
    for (;;) {
      const answers = await this.send();
      const replies = answers.filter(isReply) as UsersMessage[];
      for (const reply of replies) await this.#receive(reply);
      if (replies.length === answers.length || replies.some(({ isJoining }) => !isJoining)) break;
      if (native.boottimeMs() >= deadlineMs) {
        const text = `the other processes that use ${this.#cluster.dir} have not sent their ACL users within ${openTimeoutMs} ms, the value of openTimeoutMs. Check whether their event loops are blocked, or stop them`;
        throw new HoldfastError('TIMEOUT', text);
      }
      await untilAborted(sleep(JOIN_RETRY_MS), signal);
    }
    this.#isJoining = false;
  }

  /** Resolves once the other processes have these users. One that is blocked for over a second gets them later. Rejects only for a bug. */
  send(): Promise<readonly unknown[]> {
    return this.#cluster.askSiblings({ topic: 'users', value: this.#message });
  }

  /** Sends the effect of a command in this process to the others. */
  async changed(change: UsersChange): Promise<void> {
    this.#record(this.#users.all);
    for (const { name, user, configured } of change === 'set' ? [] : this.#versions.values())
      if (change === 'load' || configured !== fingerprintOf(user))
        this.#stamp(name, user, fingerprintOf(user));
    await this.send();
  }

  /**
   * Applies the edits to the ACL file, as a restart would. Users whose line is unchanged keep their state, so that a
   * promotion does not undo `ACL DELUSER`. Rejects like {@link readUsers}.
   */
  async loadEdits(): Promise<void> {
    const { file, passwordHash } = this.#users.setup;
    if (file === undefined) return;
    const readAtMs = native.boottimeMs();
    const loaded = await readUsers(file, passwordHash);
    await this.#apply(() => {
      for (const [name, user] of this.#byName(loaded)) {
        const own = this.#versionOf(name);
        if (own.configured !== fingerprintOf(user)) this.#stamp(name, user, fingerprintOf(user));
        // A process that started before this one may have read an older file.
        else this.#versions.set(name, { ...own, readAtMs });
      }
    });
    this.send().catch(logBug);
  }

  async #receive({ versions }: UsersMessage): Promise<void> {
    await this.#apply(() => {
      for (const other of versions) {
        const own = this.#versionOf(other.name);
        this.#versions.set(other.name, this.#supersedes(other, own) ? other : own);
      }
    });
  }

  /**
   * A reload that configures a new password must not inherit the old one from the processes that it replaces. So if the
   * configurations of a user differ, only changes since this process's start count. Without an ACL file, the options
   * themselves differ, and only a revocation counts.
   */
  #supersedes(other: Version, own: Version): boolean {
    const { file, readAtMs = 0 } = this.#users.setup;
    if (other.configured === own.configured) return other.atMs > own.atMs;
    const timeOf = (version: Version) => Math.max(version.atMs, version.readAtMs ?? 0);
    return timeOf(other) > Math.max(timeOf(own), readAtMs) && (file !== undefined || !other.user?.isOn);
  }

  /** Runs `change` on the versions, and makes the result the users of both threads. */
  async #apply(change: () => void): Promise<void> {
    let applied = this.#seen;
    this.#users.replace((users) => {
      // The other thread may have run a command that it has not reported yet.
      this.#record(users);
      change();
      applied = [...this.#versions.values()].flatMap(({ user }) => user ?? []);
      return applied;
    });
    this.#seen = applied;
    await this.#disconnectDenied();
  }

  /** Gives a new version to each user that a command has changed, and forgets the oldest deletions. */
  #record(users: readonly User[]): void {
    const seen = this.#byName(this.#seen);
    for (const [name, user] of this.#byName(users))
      if (fingerprintOf(user) !== fingerprintOf(seen.get(name))) this.#stamp(name, user);
    this.#seen = users;
    const deleted = [...this.#versions.values()].filter(({ user, configured }) => !user && !configured);
    for (const { name } of deleted.sort((a, b) => b.atMs - a.atMs).slice(DELETED_MAX))
      this.#versions.delete(name);
  }

  #stamp(name: string, user: User | undefined, configured = this.#versionOf(name).configured): void {
    const atMs = Math.max(native.boottimeMs(), this.#versionOf(name).atMs + 1);
    this.#versions.set(name, { name, user, atMs, configured });
  }

  #versionOf(name: string): Version {
    return this.#versions.get(name) ?? { name, atMs: 0, configured: '' };
  }

  /** Indexes `users`. Every other known name maps to undefined. */
  #byName(users: readonly User[]): Map<string, User | undefined> {
    const absent = [...this.#versions.keys()].map((name) => [name, undefined] as const);
    return new Map<string, User | undefined>([...absent, ...users.map((user) => [user.name, user] as const)]);
  }
}
