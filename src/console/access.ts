/** The way of the console to the data of its store, as its ACL user. */
import { randomUUID } from 'node:crypto';
import { logBug } from '../base/bugs.ts';
import { HoldfastError, storeClosed } from '../base/errors.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { type Grant, Permissions } from '../resp-server/users/permissions.ts';
import { TRUSTED } from '../resp-server/users/users.ts';
import type { Health } from '../status/health.ts';
import type { StoreInside } from '../store/monitoring/health-source.ts';
import type { Store } from '../store/store.ts';
import { Connection, fieldOf, isDenial, itemsOf } from './connection.ts';
import type { ConsoleOptions } from './options.ts';
import { scopeOf } from './read-only.ts';

/** The parts of a store that the console reads. */
export type Inside = StoreInside<Store>;

/** Returns the newest store of `health`, which may still be opening. */
export function insideOf(health: Health): Inside | undefined {
  return health.watched.inside as Inside | undefined;
}

const latin1 = (text: string): string => Buffer.from(text).toString('latin1');

/**
 * Returns names that only a user with the pattern `*` may all use. A random name alone is not enough, because `*-*` matches
 * each UUID, and `a*` one of 16. A pattern that matches the empty name has nothing but stars.
 */
const probeNames = (): string[] => [randomUUID(), ''];

/** Whether a user of another server may read all keys. */
export async function readsAllKeys(connection: Connection): Promise<boolean> {
  // In Redis, `%R~*` does not match the empty name. The closest substitute is a space, which no pattern can contain.
  const names = probeNames().map((name) => (connection.isRedis ? name || ' ' : name));
  return !(await connection.pipeline(names.map((name) => ['GET', name]))).some(isDenial);
}

function closedBy(signal: AbortSignal, connection: Connection): Connection {
  if (signal.aborted) connection.close();
  else signal.addEventListener('abort', () => connection.close());
  return connection;
}

/** Opens connections as the user of a console, and looks up what this user may see. It keeps no state of the store. */
export class Access {
  readonly #health: Health;
  readonly #user: ConsoleOptions['user'];

  constructor(health: Health, user: ConsoleOptions['user']) {
    this.#health = health;
    this.#user = user;
  }

  /** Returns the store if it can be used. Before `open()` has resolved, it has neither its data nor its ACL. */
  opened(): Inside {
    const { isOpen, fault } = this.#health.watched;
    const inside = insideOf(this.#health);
    // `open()` can also fail for misuse or with the reason of a signal, which must not be logged as a bug of the console.
    if (fault !== undefined) throw new HoldfastError(codeOf(fault) ?? 'INTERNAL', messageOf(fault));
    if (!isOpen || inside === undefined)
      throw new HoldfastError('NOT_READY', 'the store is not open yet; the cluster screen shows why');
    if (inside.store.isClosed) throw storeClosed();
    return inside;
  }

  /** Returns the present permissions of the user, or `undefined` if another process has the data and the ACL. */
  async permissions(): Promise<Permissions | undefined> {
    const inside = this.opened();
    if (inside.engine.data === undefined) return undefined;
    if (this.#user === undefined) return Permissions.of(TRUSTED);
    const user = (await inside.users()).verify(latin1(this.#user.username), latin1(this.#user.password));
    if (user !== undefined) return Permissions.of(user);
    throw new HoldfastError('WRONGPASS', 'the console user is disabled or has a different password');
  }

  /** Whether the user may see the path of the data directory. False if its permissions cannot be checked right now. */
  async maySeeDir(): Promise<boolean> {
    if (this.#user === undefined) return true;
    const permissions = await this.permissions().catch(logBug);
    const request = ['CONFIG', 'GET', 'dir'].map((word) => Buffer.from(word));
    return permissions !== undefined && permissions.grantsOf(request).length > 0;
  }

  /** Opens a connection, which the caller must close. */
  open(signal: AbortSignal): Promise<Connection> {
    return this.#openAs(this.#user, signal);
  }

  async #openAs(user: ConsoleOptions['user'], signal: AbortSignal): Promise<Connection> {
    const { store, engine } = this.opened();
    const connection = new Connection(await store.connectClient(), engine.kind === 'redis');
    const close = () => connection.close();
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      if (user !== undefined) await connection.call('AUTH', user.username, user.password);
      return connection;
    } catch (error) {
      close();
      throw error;
    } finally {
      signal.removeEventListener('abort', close);
    }
  }

  /** Opens a connection that ends with a request. The signal of a request is also aborted after its reply. */
  async connect(signal: AbortSignal): Promise<Connection> {
    return closedBy(signal, await this.open(signal));
  }

  /** As {@link connect}, but with all permissions of this process. The caller must check those of the user itself. */
  async connectTrusted(signal: AbortSignal): Promise<Connection> {
    return closedBy(signal, await this.#openAs(undefined, signal));
  }

  /** Returns a function that returns whether the user may see a channel in the list. */
  async channelFilter(signal: AbortSignal): Promise<(channel: Buffer) => boolean> {
    const permissions = await this.permissions();
    const grants = permissions?.grantsOf([Buffer.from('PUBSUB'), Buffer.from('CHANNELS')]);
    if (grants !== undefined) return (channel) => grants.some((grant) => grant.readsChannel(channel));
    // A request for each channel would fill the ACL log of the server, so a restricted user sees none.
    await this.refuseRemoteSelectors(signal);
    const readsAll = await this.#readsAllChannels(signal);
    return () => readsAll;
  }

  /** Whether the user may subscribe to all channels of another server. */
  async #readsAllChannels(signal: AbortSignal): Promise<boolean> {
    const connection = await this.connect(signal);
    const [reply] = await connection.pipeline([['SUBSCRIBE', ...probeNames()]]);
    connection.close();
    return !isDenial(reply);
  }

  /**
   * Rejects with `NOPERM` if another server has the ACL, and reports that the user has selectors. The console can only try
   * single requests there, so it would combine `SCAN` of one selector with the keys of another. If the store may not run
   * `ACL GETUSER`, the user passes, because nobody should have to grant a command that shows the hashes of passwords.
   */
  async refuseRemoteSelectors(signal: AbortSignal): Promise<void> {
    if (this.#user === undefined || this.opened().engine.data !== undefined) return;
    const connection = await this.connectTrusted(signal);
    const [rules = null] = await connection.pipeline([['ACL', 'GETUSER', this.#user.username]]);
    connection.close();
    if (itemsOf(fieldOf(rules, 'selectors')).length === 0) return;
    const reason =
      'only the console of a peer can apply selectors here; give this console a user without selectors';
    throw new HoldfastError('NOPERM', `NOPERM ${reason}`);
  }

  /**
   * Rejects with `NOPERM` unless one selector allows `request` and all that it shows.
   * A rule such as `+@all ~app:*` allows `MONITOR`, `SLOWLOG`
   * and `KEYS`, but they show the data of all other users. Even a name can be a secret, such as the id of a session.
   */
  async requireAll(request: readonly (string | Buffer)[], signal: AbortSignal): Promise<void> {
    const argv = request.map((word) => Buffer.from(word));
    const scope = scopeOf(argv);
    if (scope === undefined) return;
    await this.refuseRemoteSelectors(signal);
    const coversScope = (grant: Grant) =>
      (scope === 'channels' || grant.readablePatterns.includes('*')) &&
      (scope === 'keys' || probeNames().every((name) => grant.readsChannel(Buffer.from(name))));
    // If another server has the ACL, the console can only try single requests.
    const tryRequests = async () =>
      (scope === 'channels' || (await readsAllKeys(await this.connect(signal)))) &&
      (scope === 'keys' || (await this.#readsAllChannels(signal)));
    if ((await this.permissions())?.grantsOf(argv).some(coversScope) ?? (await tryRequests())) return;
    const reason = `this shows the data of other users, so it needs a user that may run it and read all ${scope}`;
    throw new HoldfastError('NOPERM', `NOPERM ${reason}`);
  }
}
