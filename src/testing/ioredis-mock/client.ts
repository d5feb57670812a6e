/** The class that replaces ioredis-mock: a client of ioredis with a connection to a test store. */

import type { ClusterNode, ClusterOptions, Command, NodeRole, Redis, RedisOptions } from 'ioredis';
import { HoldfastError } from '../../base/errors.ts';
import { testGlobal } from '../../base/test-global.ts';
import { keepImmediatesRunning } from '../clock/immediates.ts';
import { HANDSHAKE_ENDS } from './call-order.ts';
import { ioredis } from './installed.ts';
import { type MockData, MockServer } from './server.ts';

/** ioredis options, plus the ioredis-mock extensions. */
export interface MockOptions extends RedisOptions {
  /**
   * Initial data, written to database `db` with `keyPrefix` applied. Overwrites existing keys. An object is a hash, an
   * array a list, a `Set` a set and a `Map` a sorted set. Default: none.
   */
  data?: MockData | undefined;
  /** Sets the store's `notify-keyspace-events`, such as `'KEA'`. Default: no change. */
  notifyKeyspaceEvents?: string | undefined;
}

/** Constructor arguments, all optional: a port and host or a `redis://` URL, and options. */
type MockArguments = (number | string | MockOptions | null | undefined)[];

/** The client class. As in ioredis, the module's exports are also available as static properties. */
export interface RedisMock extends Pick<typeof import('ioredis'), OtherExports> {
  new (...args: MockArguments): Redis;
  readonly default: RedisMock;
  readonly Redis: RedisMock;
  /** A single client with a `nodes` method. Cross-slot commands are allowed. */
  readonly Cluster: new (
    nodes?: readonly ClusterNode[],
    options?: ClusterOptions & { redisOptions?: MockOptions },
  ) => Redis & { nodes(role?: NodeRole): Redis[] };
}

type OtherExports = 'Command' | 'Pipeline' | 'ReplyError' | 'ScanStream' | 'print';

/** What ioredis sends before a connection is ready. These commands must not wait for that moment. */
const HANDSHAKE = ['hello', 'auth', 'select', 'client', 'readonly', 'himport', 'info'];

/** Returns the store for the address of a client. Each class has its own stores. */
type ServerOf = (options: RedisOptions) => MockServer;

function connectorFor(serverOf: ServerOf) {
  return class Connector extends ioredis.AbstractConnector {
    readonly #options: RedisOptions;

    constructor(options: RedisOptions) {
      super(options.disconnectTimeout ?? 0);
      this.#options = options;
    }

    async connect() {
      const stream = serverOf(this.#options).connect();
      if (stream === undefined)
        throw new HoldfastError('CLOSED', 'the test file has finished, and its stores are closed');
      this.stream = stream as typeof this.stream;
      return this.stream;
    }
  };
}

/** Separates the address from the options, because ioredis accepts at most three arguments. */
function split(args: MockArguments): { address: (number | string)[]; options: MockOptions } {
  const address = args.filter((one) => typeof one === 'number' || typeof one === 'string');
  return { address, options: Object.assign({}, ...args.filter((one) => typeof one === 'object')) };
}

function clientClass(serverOf: ServerOf) {
  const Connector = connectorFor(serverOf);
  const Base = ioredis.default as new (...args: unknown[]) => Redis;
  return class Redis extends Base {
    constructor(...args: MockArguments) {
      const { address, options } = split(args);
      const { data, notifyKeyspaceEvents, ...others } = options;
      super(...address, { ...others, Connector });
      const server = serverOf(this.options);
      if (notifyKeyspaceEvents) server.notifyAbout(notifyKeyspaceEvents);
      if (data) server.write(data, this.options.db ?? 0, String(this.options.keyPrefix ?? ''));
    }

    override sendCommand(command: Command, stream?: never): unknown {
      if (this.status === 'connect' && HANDSHAKE.includes(command.name))
        return super.sendCommand(command, stream);
      // With `lazyConnect`, the first command connects.
      // Catch-all: ioredis reports a failure to the waiting commands.
      if (this.status === 'wait' && this.options.enableOfflineQueue) this.connect().catch(() => {});
      serverOf(this.options).order.add(this, () => super.sendCommand(command, stream));
      return command.promise;
    }

    /** A listener would not do: after a test's `removeAllListeners()`, all clients of the address would wait forever. */
    override emit(event: string | symbol, ...args: unknown[]): boolean {
      try {
        return super.emit(event, ...args);
      } finally {
        if (HANDSHAKE_ENDS.includes(event)) serverOf(this.options).order.handshakeEnded(this);
      }
    }

    /** Earlier commands still run, as in ioredis-mock. ioredis itself sets `reconnect`, also during a handshake. */
    override disconnect(reconnect = false): void {
      if (reconnect) super.disconnect(true);
      else serverOf(this.options).order.add(this, () => super.disconnect());
    }

    override duplicate(override?: object): never {
      return new Redis({ ...this.options, ...override }) as never;
    }
  };
}

/** Returns a class of clients for the running test file. Its stores are empty, and no other class shares them. */
export function createMock(): RedisMock {
  // ioredis connects in `nextTick`, which the default fake timers of Sinon replace.
  keepImmediatesRunning(testGlobal());
  const servers = new Map<string, MockServer>();
  const serverOf = ({ host, port, path }: RedisOptions): MockServer => {
    const address = path || JSON.stringify([host, String(port)]);
    return servers.getOrInsertComputed(address, () => new MockServer());
  };
  const Client = clientClass(serverOf);
  // A pipeline of ioredis asks for slots if the class of its client has the name `Cluster`.
  class MockCluster extends Client {
    constructor(_nodes?: unknown, { keyPrefix, lazyConnect, redisOptions }: ClusterOptions = {}) {
      super({ keyPrefix, lazyConnect, ...redisOptions } as MockOptions);
    }

    nodes(role: NodeRole = 'all'): Redis[] {
      return role === 'slave' ? [] : [this];
    }
  }
  const { Command, Pipeline, ReplyError, ScanStream, print } = ioredis;
  const properties = {
    default: Client,
    Redis: Client,
    Cluster: MockCluster,
    Command,
    Pipeline,
    ScanStream,
    print,
    ReplyError,
    createClient: (...args: MockArguments) => new Client(...args),
  };
  // The class inherits getters with these names from ioredis, so an assignment would throw.
  return Object.defineProperties(
    Client,
    Object.getOwnPropertyDescriptors(properties),
  ) as unknown as RedisMock;
}
