/** The state of a Redis client, and of the server for commands such as `INFO`. */

import type { Cluster } from '../engine/engine.ts';
import type { MemberReply } from '../engine/member-requests.ts';
import type { SaveServices } from '../engine/saves.ts';
import type { UpstreamStatus } from '../engine/upstream-status.ts';
import type { Encoded, ReplyEncoding } from '../native/addon.ts';
import type { Discovery } from '../options/resp.ts';
import type { Caller } from '../requests/order.ts';
import type { RequestPath } from '../requests/path.ts';
import type { StoreEvents } from '../status/events.ts';
import type { StoreStatus } from '../status/status.ts';
import type { ClientLimits } from './client-limits.ts';
import type { ClientSettings } from './client-settings.ts';
import type { Distribution } from './distribution.ts';
import type { Inbox } from './inbox.ts';
import type { Topology } from './nodes.ts';
import type { ReplicaOfSettings } from './replicaof-settings.ts';
import type { SharedCounters } from './shared/shared-counters.ts';
import type { SharedValue } from './shared/shared-value.ts';
import type { Subscriptions } from './subscriptions.ts';
import type { Tracking } from './tracking.ts';
import type { User } from './users/rules.ts';
import type { UsersChange } from './users/shared-users.ts';
import type { Users } from './users/users.ts';

/** How `CLIENT UNBLOCK` ends a wait: like a timeout, or with an error. */
export type UnblockKind = 'TIMEOUT' | 'ERROR';

/** What commands can do with the connection of a client. */
export interface ClientConnection {
  /** Bytes that the client has not read yet. */
  readonly outputBytes: number;
  /** A number that changes whenever the client reads output. */
  readonly outputProgress: number;
  /** Whether a request of the client waits for its turn or its reply. */
  readonly isBusy: boolean;
  /** Whether a request of the client is on its way through the log. */
  readonly awaitsLog: boolean;
  /** Bytes of received requests that have not started yet. */
  readonly inputBytes: number;
  /** Whether the connection accepts no further requests and messages. */
  readonly isEnded: boolean;
  /** The file descriptor of the socket, or -1 for an in-process client. */
  readonly descriptor: number;
  /**
   * Sends a message that is not a reply. It follows the replies of all accepted requests, except that of a
   * blocking command, and the last ones for which `overtakes` returns true.
   * A client with too much unread output is disconnected instead.
   */
  push(message: Encoded, overtakes?: Overtakes): void;
  /** Like {@link push}. If the message has to wait for replies, a copy is also sent ahead of them, which only RESP3 allows. */
  pushAround(message: Encoded): void;
  /** Resolves when the socket accepts more output, or is closed. */
  drained(): Promise<void>;
  /** Dispatches a deferred request again. */
  resume(): void;
  /**
   * Accepts no further requests, and closes the connection after the last reply. With `invitesResend`, a light client is
   * told that its requests without a reply had no effect, so it sends them to the next peer.
   */
  end(options?: { invitesResend: boolean }): void;
  /** Closes the connection at once. */
  destroy(): void;
  /** Calls `listener` when the connection is closed. */
  onClose(listener: () => void): void;
  /** Returns whether the client has disconnected, even before the event loop notices. If so, its wait ends. */
  hasGone(): boolean;
}

/** Returns whether a message may be sent before the reply to a request. */
export type Overtakes = (argv: readonly Buffer[]) => boolean;

/** Where a client connects from. The server sets this before the first request. */
interface ClientOrigin {
  /** Whether its address is beyond loopback. */
  isRemote: boolean;
  /** Whether it has no socket, because it runs on the application's thread. */
  isInProcess: boolean;
  /** False for an in-process client, and on the Unix domain socket. */
  usesPort: boolean;
  /** Whether it has sent `HOLDFAST.FORWARD GOODBYE`. */
  wantsGoodbye: boolean;
}

/** What `CLIENT REPLY`, `CLIENT NO-EVICT`, `CLIENT NO-TOUCH` and `SCRIPT DEBUG` set. */
interface ClientModes {
  replies: 'ON' | 'OFF' | 'SKIP';
  noEvict: boolean;
  noTouch: boolean;
  /** Whether it has asked for the debugger, and has not sent its script yet. */
  expectsDebugger: boolean;
}

const DEFAULT_MODES: Readonly<ClientModes> = {
  replies: 'ON',
  noEvict: false,
  noTouch: false,
  expectsDebugger: false,
};

/** What other commands, such as `CLIENT LIST`, see of the commands between `MULTI` and `EXEC`. */
interface TransactionState {
  /** The number of these commands, or -1 outside of a transaction. */
  queued: number;
  /** Bytes of their arguments. */
  bytes: number;
}

/** Why a client is blocked: by its own commands, such as `BLPOP`, or by another client. */
interface BlockingState {
  /** Whether its next request waits because of `CLIENT PAUSE`. */
  isPaused: boolean;
  /** Ends the wait. `undefined` if the client is not blocked. */
  unblock: ((kind: UnblockKind) => void) | undefined;
  /** Whether the client waits for a key, with a timeout. */
  hasTimeout: boolean;
  /** The commands that are waiting. A light client can have several. */
  readonly requests: Set<readonly Buffer[]>;
}

/** How the option `resp.cluster` applies to a client. */
interface ClusterMode {
  /** Whether the RESP server acts as a Redis Cluster node for this client. */
  isEnabled: boolean;
  /** Whether requests for different shards may overtake each other even without `isEnabled`. */
  isUnordered: boolean;
  /** Whether the client has sent `READONLY`, so that its reads need not go to the master. */
  readsAnyShard: boolean;
  /** Whether the client has ever sent `READONLY`, so that its slots may still list this peer as a replica. */
  hasUsedReplica: boolean;
  /** When a read of such a client has last received `MOVED`. */
  readMovedAtMs: number;
  /** The topology when the client connected. Its list of masters may be as old: see `topology/coverage.ts`. */
  firstTopology?: Topology | undefined;
  /** The topology at its last `DBSIZE`. */
  countedTopology?: Topology;
}

/** The part of a client in `MONITOR`: as a monitor, and as the sender of the commands that monitors see. */
interface MonitorState {
  /** Ends `MONITOR`. `undefined` if the client is no monitor. */
  stop: (() => void) | undefined;
  /** While a request is dispatched: the trace that collects the commands of its scripts for monitors, or 0. */
  trace: number;
}

/** The delivery of messages that are not replies, for both subscriptions and tracking. */
interface MessageState {
  /** The inboxes of this thread with messages for this client, including those of clients that redirect to it. */
  readonly inboxes: Set<Inbox>;
  /** While it is set, it collects the messages that must follow a reply which the connection does not have yet. */
  held: Encoded[] | undefined;
}

/** How operators recognize a client in `CLIENT LIST`, `MONITOR` and the logs. */
class ClientInfo {
  readonly address: string;
  readonly localAddress: string;
  readonly connectedAtMs: number;
  name = '';
  readonly library = { name: '', version: '' };
  /** In lower case, such as `client|list`. */
  lastCommand = 'NULL';

  constructor(address: string, localAddress: string, connectedAtMs: number) {
    this.address = address;
    this.localAddress = localAddress;
    this.connectedAtMs = connectedAtMs;
  }

  /** The client in an entry of `SLOWLOG`. */
  get label(): string {
    return `${this.address} ${this.name}`;
  }
}

/** A connected Redis client. Its state is grouped by the feature that changes it. */
export class Client implements Caller {
  // The server sets these when it accepts the connection.
  /** Increases with each connection of this process, and is unique among the processes of a store with a log. */
  readonly id: number;
  readonly info: ClientInfo;
  readonly origin: ClientOrigin = {
    isRemote: false,
    isInProcess: false,
    usesPort: false,
    wantsGoodbye: false,
  };
  connection!: ClientConnection;

  // A client sets these with `HELLO`, `AUTH`, `SELECT` and `CLIENT`.
  /** 0 for a light client. */
  protocol: ReplyEncoding = 2;
  /** `undefined` until the client has authenticated. */
  user: Pick<User, 'id' | 'name'> | undefined;
  /** The selected database. */
  database = 0;
  readonly modes: ClientModes = { ...DEFAULT_MODES };

  /** When its last request has arrived. */
  lastCommandAtMs: number;
  /** Whether `CLIENT KILL` or a limit has begun to close its connection. */
  isKilled = false;

  // Each of these belongs to one feature.
  readonly transaction: TransactionState = { queued: -1, bytes: 0 };
  readonly blocking: BlockingState = {
    isPaused: false,
    unblock: undefined,
    hasTimeout: false,
    requests: new Set(),
  };
  readonly cluster: ClusterMode = {
    isEnabled: false,
    isUnordered: false,
    readsAnyShard: false,
    hasUsedReplica: false,
    readMovedAtMs: Number.NEGATIVE_INFINITY,
  };
  readonly writtenShards = new Set<number>();
  readonly monitor: MonitorState = { stop: undefined, trace: 0 };
  readonly messages: MessageState = { inboxes: new Set(), held: undefined };
  /** `undefined` if the client has none. */
  subscriptions: Subscriptions | undefined;
  /** `undefined` without `CLIENT TRACKING ON`. */
  tracking: Tracking | undefined;
  /** The link after `PSYNC` or `SYNC`. `undefined` if the client is no replica. */
  replica: { acknowledge(offset: number): void } | undefined;

  constructor(id: number, address: string, localAddress: string, nowMs: number) {
    this.id = id;
    this.info = new ClientInfo(address, localAddress, nowMs);
    this.lastCommandAtMs = nowMs;
  }

  get ordersShards(): boolean {
    return !this.cluster.isEnabled && !this.cluster.isUnordered && this.protocol !== 0;
  }

  /** Closes the connection for a command of the client with the id `caller`, which still receives its reply. */
  kill(caller: number): void {
    this.isKilled = true;
    if (this.id === caller) this.connection.end();
    else this.connection.destroy();
  }

  /** Sends a message from one of its inboxes. */
  deliver(message: Encoded): void {
    (this.messages.held ?? this.connection).push(message);
  }

  /** Ends all messages that are not replies. */
  stopListening(): void {
    this.subscriptions?.close();
    this.tracking?.close();
  }

  /** Restores the state of a new connection. */
  reset(): void {
    this.stopListening();
    this.protocol = 2;
    this.database = 0;
    this.info.name = '';
    Object.assign(this.modes, DEFAULT_MODES);
    this.cluster.readsAnyShard = false;
    this.cluster.hasUsedReplica = false;
    this.monitor.stop?.();
  }
}

/** The functions of `Store.upstream`. */
export interface UpstreamServices {
  /** Resolves when the server has accepted the store as its replica. */
  follow(url: string, replace: boolean): Promise<void>;
  cutOver(force: boolean): Promise<boolean>;
  upstreamStatus(): Promise<UpstreamStatus | undefined>;
}

/**
 * Functions of the store. They run on the application's thread, and wait while it is busy. Arguments and results
 * are structured clones.
 */
export interface StoreServices extends UpstreamServices, SaveServices {
  /** Saves all acknowledged writes as an RDB file. */
  save(path: string): Promise<void>;
  /** Returns the greatest possible age of this peer's data in milliseconds, or Infinity if it has not caught up. */
  staleness(): Promise<number>;
  /** Starts a snapshot of each shard. Returns false if the store has no log. */
  compactLogs(): Promise<boolean>;
  /** Asks the leader of shard 0 to transfer its leadership to the member `name`. */
  transferTo(name: string): Promise<MemberReply>;
  /** Emits the event `shutdown`. Returns false if it has no listener. */
  requestShutdown(client: string): Promise<boolean>;
  /** Emits the event `clientDropped`. */
  reportDropped(detail: StoreEvents['clientDropped'][0]): Promise<void>;
  status(): Promise<StoreStatus>;
}

/** Values of settings by name. */
export type Settings = ReadonlyMap<string, string>;

/** What commands such as `INFO` and `CLIENT` read from the server and its store. */
export interface ServerContext {
  /** A monotonic clock in milliseconds. */
  nowMs(): number;
  status(): Promise<StoreStatus>;
  /** The ids of the keyspaces, in the order of the shards. A step that needs all keys belongs in {@link distribution}. */
  readonly keyspaces: readonly number[];
  readonly store: StoreServices;
  readonly counters: SharedCounters;
  readonly clientSettings: SharedValue<ClientSettings>;
  readonly clientLimits: ClientLimits;
  readonly users: Users;
  /** Sends a change of users to the other processes that share the directory, if any. */
  readonly shareUsers?: ((change: UsersChange) => Promise<void>) | undefined;
  /** Asks the other processes of the directory or the store. Missing in a store without a log. */
  readonly askSiblings?: Cluster['askSiblings'] | undefined;
  readonly confirmSubscribers?: Cluster['confirmSubscribers'] | undefined;
  /** Runs a task of `onEveryThread` on the other thread, if the store runs a RESP server. */
  readonly otherThread?: ((name: string, args: readonly unknown[]) => Promise<unknown>) | undefined;
  /** The clients of this thread. */
  readonly clients: ReadonlyMap<number, Client>;
  readonly requestPath: RequestPath;
  readonly distribution: Distribution;
  /** The settings that never change. */
  readonly settings: Settings;
  readonly replicaOf: ReplicaOfSettings;
  readonly port: number;
  /** Missing without the option `resp`. */
  readonly discovery?: Discovery | undefined;
  /** Returns the topology after the last change. Only available on the RESP server thread. */
  readonly recentTopology?: (() => Topology | undefined) | undefined;
  /** When the store was opened, by `native.boottimeMs()`. */
  readonly startedAtMs: number;
}

/** The error for a name that {@link clientName} refuses. */
export const BAD_CLIENT_NAME = 'ERR Client names cannot contain spaces, newlines or special characters.';

/** Returns the name of a client or its library. Returns `undefined` for characters that `CLIENT LIST` cannot show. */
export function clientName(argument: Buffer): string | undefined {
  const name = argument.toString('latin1');
  return /^[!-~]*$/.test(name) ? name : undefined;
}
