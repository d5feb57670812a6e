/**
 * The socket in a data directory, through which waiting processes reach the one with the directory lock (rule W2). Its
 * folder is private, so only processes that can read the data can connect.
 */

import { randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { attempt, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { readIdentity, type StoredIdentity } from '../../disk/identity.ts';
import { firstProposal } from '../../disk/kept-name.ts';
import { type NativeLaneSocket, type NativePageRequest, native } from '../../native/addon.ts';
import type { LinkTarget } from '../../net/link-targets.ts';
import { descriptorOf } from '../../net/socket-io.ts';
import { FolderSocket, socketsAreFiles } from '../../platform/local-sockets.ts';
import { isLinux } from '../../platform/system.ts';
import type { MemberId } from '../../raft/types.ts';
import type { WorkerSetup } from '../protocol.ts';
import type { PageOffer } from './commit-pages.ts';
import {
  Presence,
  presenceFiles,
  processesFolder,
  protectProcessesFolder,
  protectSecret,
} from './presence.ts';

/** What the listening side does with its sockets. */
export interface SocketHandlers {
  /** Receives each incoming connection. */
  accept(socket: Socket): void;
  /** Receives the outcome of each attempt to listen. */
  onListen(failure?: string): void;
  /** Returns the reply to a standby that asks for the commit pages. */
  offerPages(): PageOffer | undefined;
  /** May keep the connection of that standby. */
  acceptLane(socketOf: () => NativeLaneSocket): void;
}

/** The shard worker's interface to the socket, for both the listening and the dialing side. */
export interface DirectorySocket {
  /** True if this process connects to the socket, false if it listens on demand. */
  readonly dials: boolean;
  /** On the dialing side: the id of the process with the directory lock. */
  readonly active?: MemberId;
  /** While this process listens: counts the other processes of the directory, connected or not. */
  readonly standbys?: Pick<Presence, 'countLiveOthers' | 'countOpenOthers'> | undefined;
  /** The secret that authenticates connections through the socket, on platforms that need one. */
  readonly secret: string | undefined;
  /** Returns the processes to connect to, given the members that have an address. */
  route(targets: readonly LinkTarget[]): readonly LinkTarget[];
  /** Called at startup and then periodically. */
  maintain(handlers: SocketHandlers): void;
  /** On the dialing side: asks for the commit pages (rule F9). Throws `IO`. */
  requestPages?(): NativePageRequest;
  close(): void;
}

/**
 * Returns undefined for a store without a directory, and with `copies`, where other processes only wait for the lock.
 */
export function directorySocketOf({ settings, standbyOf, pid }: WorkerSetup): DirectorySocket | undefined {
  if (standbyOf !== undefined) return new SocketRoute(standbyOf.dir, standbyOf.identity);
  const { dir, copies } = settings;
  return dir === undefined || copies !== undefined ? undefined : new SocketListener(dir, pid);
}

/** Whether the path of the socket in `dir` is short enough for this platform. */
export const canBeShared = (dir: string): boolean => FolderSocket.isPossible(processesFolder(dir));

/** Throws `IO` if the path of the socket in `dir` is too long for this platform. */
export function checkSocketPath(dir: string): void {
  if (canBeShared(dir)) return;
  const reason = `its socket path would exceed ${limits.socketPathBytesMax} bytes`;
  throw new HoldfastError(
    'IO',
    `${dir} cannot be shared, because ${reason}; use a shorter path or a symbolic link`,
  );
}

/** Returns the socket of `dir`, which the caller must close. */
export function socketOf(dir: string): FolderSocket {
  protectSecret(dir);
  return new FolderSocket(processesFolder(dir), (path) => firstProposal(path, randomUUID()));
}

/**
 * Used by the process with the directory lock. It starts listening only once another process appears. A store that is
 * never shared therefore works on file systems without sockets, and leaves no socket file for directory copy tools to
 * reject.
 */
class SocketListener implements DirectorySocket {
  readonly dials = false;
  readonly #dir: string;
  readonly #presence: Presence;
  #listening: { readonly server: Server; readonly socket: FolderSocket } | undefined;
  #pages: Server | undefined;

  constructor(dir: string, pid: number) {
    this.#dir = dir;
    this.#presence = new Presence(dir, pid);
  }

  get secret(): string | undefined {
    return this.#listening?.socket.secret;
  }

  route(targets: readonly LinkTarget[]): readonly LinkTarget[] {
    return targets;
  }

  maintain(handlers: SocketHandlers): void {
    const { accept, onListen } = handlers;
    const isListening = this.#listening?.server.listening && this.#listening.socket.isInFolder();
    if (!isListening) {
      this.close();
      if (!existsSync(processesFolder(this.#dir)) || presenceFiles(this.#dir).length === 0) return;
    }
    // After an error, such as running out of file descriptors, the next call finds no socket and retries. Meanwhile the
    // other processes report why they cannot connect.
    try {
      protectProcessesFolder(this.#dir);
      const socket = this.#listening?.socket ?? socketOf(this.#dir);
      if (isLinux) attempt(() => this.#listenForPages(socket.pagesPath, handlers));
      if (isListening) return;
      const server = createServer({ pauseOnConnect: true }, accept);
      server.on('error', (error) => onListen(error.message));
      this.#listening = { server, socket };
      // This process holds the lock, so any existing socket file was left by a killed process.
      if (socketsAreFiles) rmSync(socket.path, { force: true });
      server.listen({ path: socket.path, exclusive: true }, onListen);
    } catch (error) {
      rethrowBug(error);
      onListen(messageOf(error));
      this.close();
    }
  }

  /** After a failure, the standbys keep their read leases, and their status says why. */
  #listenForPages(path: string, handlers: SocketHandlers): void {
    if (this.#pages?.listening && existsSync(path)) return;
    this.#pages?.close();
    rmSync(path, { force: true });
    this.#pages = createServer({ pauseOnConnect: true }, (socket) => sendPages(socket, handlers));
    this.#pages.on('error', () => {}).listen({ path, exclusive: true });
  }

  get standbys(): Presence | undefined {
    return this.#listening && this.#presence;
  }

  /** Closing a server also removes its socket file. */
  close(): void {
    this.#pages?.close();
    this.#pages = undefined;
    this.#listening?.server.close();
    this.#listening?.socket.close();
    this.#listening = undefined;
  }
}

/** Node.js cannot send a descriptor, so the addon writes the reply. If that fails, the standby asks again. */
function sendPages(socket: Socket, { offerPages, acceptLane }: SocketHandlers): void {
  const offer = offerPages();
  attempt(() => offer?.pages.send(descriptorOf(socket), offer.refusal));
  offer?.pages.close();
  acceptLane(() => native.laneSocketOf(descriptorOf(socket)));
  socket.destroy();
}

/**
 * Used while waiting for the directory lock. Reaches the process with the lock through the socket, and all other
 * members by address.
 */
class SocketRoute implements DirectorySocket {
  readonly dials = true;
  readonly #dir: string;
  #socket: FolderSocket;
  #member: Pick<StoredIdentity, 'name' | 'id'>;

  constructor(dir: string, member: StoredIdentity) {
    this.#dir = dir;
    this.#socket = socketOf(dir);
    this.#member = member;
  }

  get secret(): string | undefined {
    return this.#socket.secret;
  }

  get active(): MemberId {
    return this.#member.id;
  }

  route(targets: readonly LinkTarget[]): readonly LinkTarget[] {
    const { name, id } = this.#member;
    const others = targets.filter((target) => (target.id ? target.id !== id : target.name !== name));
    return [{ name, id, address: this.#socket.path }, ...others];
  }

  requestPages(): NativePageRequest {
    if (!isLinux) throw new HoldfastError('IO', 'only Linux can share it');
    return native.commitPagesRequest(this.#socket.pagesPath);
  }

  /** Rereads the identity: a repair changes the member's id (rule C10), and a store without peers can be renamed. */
  maintain(): void {
    try {
      this.#member = readIdentity(this.#dir) ?? this.#member;
      const old = this.#socket;
      if (!old.isOutdated()) return;
      this.#socket = socketOf(this.#dir);
      old.close();
    } catch (error) {
      // The application thread reports a missing directory.
      rethrowBug(error);
    }
  }

  close(): void {
    this.#socket.close();
  }
}
