/** The users of a store in this process. Both threads see a change before their next request. */
import { timingSafeEqual } from 'node:crypto';
import type { Request } from '../../commands/executor.ts';
import { SharedValue } from '../shared/shared-value.ts';
import { Permissions } from './permissions.ts';
import { hashOf, newUser, type User, withRules } from './rules.ts';
import { type AclSetup, type AclState, openSetup } from './setup.ts';

/** The user of in-process clients until they send `AUTH`. No command can change it. */
export const TRUSTED: User = withRules(newUser('default'), ['on', '~*', '&*', '+@all']);

/** Replaces missing digests, so that the time of `AUTH` does not reveal which users exist. */
const NO_HASH = '-'.repeat(64);

/** What {@link Users} needs of a client. */
export interface Login {
  /** `undefined` until the client has authenticated. */
  user: Pick<User, 'id' | 'name'> | undefined;
  readonly origin: { readonly isRemote: boolean };
}

/** An entry of `ACL LOG`. */
export interface LogEntry {
  readonly id: number;
  count: number;
  readonly reason: 'auth' | 'command' | 'key' | 'channel';
  readonly context: string;
  readonly object: string;
  readonly username: string;
  client: string;
  readonly createdAtMs: number;
  updatedAtMs: number;
}

/** The view of one thread. */
export class Users {
  readonly setup: AclSetup;
  readonly state: SharedValue<AclState>;
  /** The entries of `ACL LOG` that clients of this thread have caused, newest first, and how many were ever created. */
  readonly log = { entries: [] as LogEntry[], createdCount: 0 };
  #indexed: readonly User[] = [];
  #byName = new Map<string, User>();

  constructor(setup = openSetup()) {
    this.setup = setup;
    this.state = new SharedValue(setup.stateMemory, setup.initial);
  }

  get all(): readonly User[] {
    return this.state.get().users;
  }

  /** Whether new connections need no password. */
  get isOpen(): boolean {
    const user = this.named('default');
    return user?.isOn === true && user.acceptsAnyPassword;
  }

  /** Whether protected mode refuses clients beyond loopback. */
  get isProtected(): boolean {
    return this.isOpen && this.state.get().protectedMode;
  }

  /** Whether an argument in the wrong place can be a password, so that errors must not quote it. */
  get hasPasswords(): boolean {
    return this.all.some(({ hashes }) => hashes.length > 0);
  }

  named(name: string): User | undefined {
    const { all } = this;
    if (all !== this.#indexed) {
      this.#indexed = all;
      this.#byName = new Map(all.map((user) => [user.name, user]));
    }
    return this.#byName.get(name);
  }

  /** Replaces the users atomically. If `change` throws, they remain. */
  update(change: (users: readonly User[]) => readonly User[]): void {
    this.state.update((state) => ({ ...state, users: change(state.users) }));
  }

  /** Like {@link update}, for users from a file or another process. The clients of the remaining users stay logged in. */
  replace(change: (users: readonly User[]) => readonly User[]): void {
    this.update((users) => {
      const ids = new Map(users.map(({ name, id }) => [name, id]));
      return change(users).map((user) => ({ ...user, id: ids.get(user.name) ?? user.id }));
    });
  }

  /** Applies rules to a user, which is created if it is missing. Throws a `RuleError` for an invalid rule. */
  set(name: string, rules: readonly string[]): void {
    this.update((users) => {
      const known = users.find((user) => user.name === name);
      return [...users.filter((user) => user !== known), withRules(known ?? newUser(name), rules)];
    });
  }

  /** Returns the user if it is on and has this password. */
  verify(name: string, password: string): User | undefined {
    const user = this.named(name);
    const given = Buffer.from(hashOf(password));
    const hashes = user?.hashes.length ? user.hashes : [NO_HASH];
    const matches = hashes.filter((hash) => timingSafeEqual(Buffer.from(hash), given));
    return user?.isOn && (user.acceptsAnyPassword || matches.length > 0) ? user : undefined;
  }

  /**
   * Returns the permissions of a client, or `undefined` if it has to authenticate. While `default` needs no password,
   * a client without a user becomes `default`, unless protected mode refuses it.
   */
  permissionsOf(client: Login): Permissions | undefined {
    if (client.user === undefined && this.isOpen && !(client.origin.isRemote && this.isProtected))
      client.user = this.named('default');
    if (client.user === undefined) return undefined;
    const user = client.user === TRUSTED ? TRUSTED : this.named(client.user.name);
    return user?.id === client.user.id ? Permissions.of(user) : undefined;
  }

  /** See {@link Permissions.restrict}. The other thread can delete the user after the request has passed the gate. */
  restrict(request: Request, client: Login): Request {
    return (this.permissionsOf(client) ?? Permissions.of(newUser(''))).restrict(request);
  }
}
