/**
 * The socket of a data directory, through which the waiting processes reach the one with the lock (rule W2). Its
 * folder is private, so only processes that can read the data can connect.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import { readIdentity, type StoredIdentity } from '../../log/identity.js';
import { firstProposal } from '../../log/kept-name.js';
import type { LinkTarget } from '../../net/link-targets.js';
import { FolderSocket, socketsAreFiles } from '../../platform/local-sockets.js';
import type { MemberId } from '../../raft/types.js';
import type { WorkerSetup } from '../protocol.js';
import { presenceFiles, processesFolder, protectProcessesFolder, protectSecret } from './presence.js';

/** What the connections of a shard worker do with the socket, on either side of it. */
export interface DirectorySocket {
  /** Whether this process connects to the socket. Otherwise it listens there when that is needed. */
  readonly dials: boolean;
  /** On the side that dials: the id of the process with the lock. */
  readonly holder?: MemberId;
  /** The secret of the connections through the socket, on a system where they need one. */
  readonly secret: string | undefined;
  /** Returns the processes to connect to, given the members that have an address. */
  route(targets: readonly LinkTarget[]): readonly LinkTarget[];
  /** Called at the start, and then regularly. `accept` receives the connections of other processes. */
  maintain(accept: (socket: Socket) => void): void;
  close(): void;
}

/** Returns undefined for a store without a directory, and with `copies`, where other processes only wait for the lock. */
export function directorySocketOf({ settings, joined }: WorkerSetup): DirectorySocket | undefined {
  if (joined !== undefined) return new SocketRoute(joined.dir, joined.identity);
  const { dir, copies } = settings;
  return dir === undefined || copies !== undefined ? undefined : new SocketListener(dir);
}

/** Throws `IO` if no process can reach the socket in `dir`, because its path is too long on this system. */
export function checkSocketPath(dir: string): void {
  if (FolderSocket.isPossible(processesFolder(dir))) return;
  const reason = `the path of the socket in it would exceed ${limits.socketPathBytesMax} bytes`;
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
 * The side of the process with the lock. It listens only after another process has appeared. So a store that is never shared
 * also works on a file system without sockets, and leaves nothing that tools for copying a directory refuse.
 */
class SocketListener implements DirectorySocket {
  readonly dials = false;
  readonly #dir: string;
  #listening: { readonly server: Server; readonly socket: FolderSocket } | undefined;

  constructor(dir: string) {
    this.#dir = dir;
  }

  get secret(): string | undefined {
    return this.#listening?.socket.secret;
  }

  route(targets: readonly LinkTarget[]): readonly LinkTarget[] {
    return targets;
  }

  maintain(accept: (socket: Socket) => void): void {
    const isListening = this.#listening?.server.listening && this.#listening.socket.isInFolder();
    if (!isListening) {
      this.close();
      if (!existsSync(processesFolder(this.#dir)) || presenceFiles(this.#dir).length === 0) return;
    }
    // After an error, such as a lack of descriptors, the next call finds no socket and tries again. Meanwhile the other
    // processes report that they cannot connect.
    try {
      protectProcessesFolder(this.#dir);
      if (isListening) return;
      const socket = socketOf(this.#dir);
      const server = createServer({ pauseOnConnect: true }, accept).on('error', () => {});
      this.#listening = { server, socket };
      // This process has the lock, so a socket that exists is from one that was killed.
      if (socketsAreFiles) rmSync(socket.path, { force: true });
      server.listen({ path: socket.path, exclusive: true });
    } catch {
      this.close();
    }
  }

  /** The server removes its socket. */
  close(): void {
    this.#listening?.server.close();
    this.#listening?.socket.close();
    this.#listening = undefined;
  }
}

/** The side of a waiting process. It reaches the member of its directory through the socket, and all others by their addresses. */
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

  get holder(): MemberId {
    return this.#member.id;
  }

  route(targets: readonly LinkTarget[]): readonly LinkTarget[] {
    const { name, id } = this.#member;
    const others = targets.filter((target) => (target.id ? target.id !== id : target.name !== name));
    return [{ name, id, address: this.#socket.path }, ...others];
  }

  /** The member gets a new id when it repairs itself (rule C10), and a store without peers can get a new name. */
  maintain(): void {
    try {
      this.#member = readIdentity(this.#dir) ?? this.#member;
      const old = this.#socket;
      if (!old.isOutdated()) return;
      this.#socket = socketOf(this.#dir);
      old.close();
    } catch {
      // The application's thread reports a directory that is gone.
    }
  }

  close(): void {
    this.#socket.close();
  }
}
