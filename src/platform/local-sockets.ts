/** The sockets between the processes of one host: Unix domain sockets, and named pipes on Windows. */
import { closeSync, existsSync, fstatSync, openSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { rethrowBug } from '../base/bugs.ts';
import { digestOf } from '../base/digest.ts';
import { codeOf } from '../base/kinds.ts';
import { limits } from '../base/limits.ts';
import { isSameFile } from './files.ts';
import { isLinux, isWindows } from './system.ts';

/**
 * Whether a socket is a file. It then has the protection of its folder, and stays behind if its process is killed. A named
 * pipe lives in one namespace for all users of the machine, and ends when its server and its clients have closed it.
 */
export const socketsAreFiles = !isWindows;

const PIPES = '\\\\.\\pipe\\';
/** Node.js accepts both kinds of slashes, and `?` for the dot. */
const PIPE = /^[\\/]{2}[.?][\\/]pipe[\\/](?=.)/i;
const PIPE_LENGTH_MAX = 256;

/** Whether an address is the path of a socket, and not `host:port`. */
export function isSocketPath(address: string): boolean {
  return address.includes('/') || (isWindows && address.includes('\\'));
}

const fits = (path: string): boolean => Buffer.byteLength(path) <= limits.socketPathBytesMax;

/**
 * Checks the option `name`, and returns the path of its socket. `absolute` is the value as the absolute path of a file.
 *
 * @throws TypeError on Windows for anything but a named pipe. RangeError if the path is too long.
 */
export function checkedSocketPath(given: unknown, absolute: string, name: string): string {
  if (socketsAreFiles) {
    if (fits(absolute)) return absolute;
    throw new RangeError(`${name} must have at most ${limits.socketPathBytesMax} bytes: ${absolute}`);
  }
  if (typeof given !== 'string' || !PIPE.test(given)) {
    const reason = 'because Node.js has no Unix domain sockets on Windows';
    throw new TypeError(`${name} must be a named pipe such as ${PIPES}holdfast, ${reason}: ${given}`);
  }
  const pipe = given.replace(PIPE, PIPES);
  if (pipe.length <= PIPE_LENGTH_MAX) return pipe;
  throw new RangeError(`${name} must have at most ${PIPE_LENGTH_MAX} characters: ${pipe}`);
}

const SOCKET = 'socket';
/** No longer than `SOCKET`, so that both paths fit or neither does. */
const PAGES = 'pages';

/** The socket that belongs to a private folder. Only a process that can read the folder can use it. */
export class FolderSocket {
  /** The path for `listen` and `connect`. It is valid until {@link close}. */
  readonly path: string;
  /** What both sides of a connection must prove to know. Undefined if the folder itself protects the socket. */
  readonly secret: string | undefined;
  readonly #file: string;
  #folder: number | undefined;

  /** Returns the path of the socket in `folder`. On Windows, that file contains the secret instead. */
  static fileIn(folder: string): string {
    return join(folder, SOCKET);
  }

  /** Whether the system can reach the socket of `folder`. macOS cannot if the path is long. */
  static isPossible(folder: string): boolean {
    return isWindows || isLinux || fits(FolderSocket.fileIn(folder));
  }

  /**
   * @param secretIn - Returns the random text that the file at its argument keeps for all processes. Called only on Windows,
   * where any user can list the named pipes, and create one with the same name as soon as its process has ended.
   */
  constructor(folder: string, secretIn: (path: string) => string) {
    const file = FolderSocket.fileIn(folder);
    this.#file = file;
    if (isWindows) {
      this.secret = secretIn(file);
      // A copy of the folder has the same secret, but needs another pipe.
      this.path = `${PIPES}holdfast-${digestOf([this.secret, realpathSync.native(folder)])}`;
    } else if (fits(file)) this.path = file;
    else {
      // On Linux, a descriptor of the folder gives it a short name.
      this.#folder = openSync(folder, 'r');
      this.path = `/proc/self/fd/${this.#folder}/${SOCKET}`;
    }
  }

  /** Like {@link path}, for the folder's other socket, through which processes on Linux share memory. */
  get pagesPath(): string {
    return join(dirname(this.path), PAGES);
  }

  /** Whether other processes still find this socket. They do not after its file or the folder was removed. */
  isInFolder(): boolean {
    if (this.secret === undefined) return existsSync(this.path);
    try {
      return readFileSync(this.#file, 'utf8').includes(this.secret);
    } catch (error) {
      rethrowBug(error);
      // Another error, such as a lack of descriptors, proves nothing about the file.
      return codeOf(error) !== 'ENOENT';
    }
  }

  /** Whether the folder was deleted and created again, so that {@link path} no longer leads to its socket. */
  isOutdated(): boolean {
    if (this.#folder === undefined) return !socketsAreFiles && !this.isInFolder();
    const current = statSync(dirname(this.#file), { throwIfNoEntry: false });
    return current !== undefined && !isSameFile(current, fstatSync(this.#folder));
  }

  close(): void {
    if (this.#folder !== undefined) closeSync(this.#folder);
    this.#folder = undefined;
  }
}
