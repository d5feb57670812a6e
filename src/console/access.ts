/** The way of the console to the data of its store, as its ACL user. */
import { randomUUID } from 'node:crypto';
import { HoldfastError } from '../errors.js';
import type { Health } from '../health.js';
import type { StoreInside } from '../monitoring/health-source.js';
import { type Grant, Permissions } from '../resp/acl/permissions.js';
import { TRUSTED } from '../resp/acl/users.js';
import type { Store } from '../store.js';
import { Connection, isDenial } from './connection.js';
import type { ConsoleOptions } from './options.js';
import { scopeOf } from './read-only.js';

/** The parts of a store that the console reads. */
export type Inside = StoreInside<Store>;

/** Returns the newest store of `health`, which may still be opening. */
export function insideOf(health: Health): Inside | undefined {
  return health.watched.inside as Inside | undefined;
}

const latin1 = (text: string): string => Buffer.from(text).toString('latin1');

/** Whether a user of another server may read all keys. Only the pattern `*` matches a random name. */
export async function readsAllKeys(connection: Connection): Promise<boolean> {
  const [reply] = await connection.pipeline([['GET', randomUUID()]]);
  return !isDenial(reply);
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
    if (fault !== undefined) throw fault;
    if (!isOpen || inside === undefined)
      throw new HoldfastError('NOT_READY', 'the store is not open yet; the cluster screen shows why');
    if (inside.store.isClosed) throw new HoldfastError('CLOSED', 'the store is closed');
    return inside;
  }

  /** Returns the present permissions of the user, or `undefined` if another process has the data and the ACL. */
  async permissions(): Promise<Permissions | undefined> {
    const inside = this.opened();
    if (inside.engine.data === undefined) return undefined;
    if (this.#user === undefined) return Permissions.of(TRUSTED);
    const user = (await inside.users()).verify(latin1(this.#user.username), latin1(this.#user.password));
    if (user !== undefined) return Permissions.of(user);
    throw new HoldfastError('WRONGPASS', 'the user of the console is disabled or has another password');
  }

  /** Opens a connection, which the caller must close. */
  open(signal: AbortSignal): Promise<Connection> {
    return this.#openAs(this.#user, signal);
  }

  async #openAs(user: ConsoleOptions['user'], signal: AbortSignal): Promise<Connection> {
    const { store, engine } = this.opened();
    const connection = new Connection(await store.connectClient(), engine.kind === 'redis' ? undefined : 0);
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
    const [reply] = await (await this.connect(signal)).pipeline([['SUBSCRIBE', randomUUID()]]);
    return () => !isDenial(reply);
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
    const anyChannel = Buffer.from(randomUUID());
    const coversScope = (grant: Grant) =>
      (scope === 'channels' || grant.readablePatterns.includes('*')) &&
      (scope === 'keys' || grant.readsChannel(anyChannel));
    // Another server does not show its selectors, so the console can only try single requests there.
    const tryRequests = async () =>
      (scope === 'channels' || (await readsAllKeys(await this.connect(signal)))) &&
      (scope === 'keys' || (await this.channelFilter(signal))(anyChannel));
    if ((await this.permissions())?.grantsOf(argv).some(coversScope) ?? (await tryRequests())) return;
    const reason = `this shows the data of other users, so it needs a user that may run it and read all ${scope}`;
    throw new HoldfastError('NOPERM', `NOPERM ${reason}`);
  }
}
