import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { HoldfastError } from 'holdfast';
import type { FromPeer, PeerCall, PeerCalls, PeerEvent } from './messages.ts';
import { canSendSignals } from './signals.ts';

const ENTRY = fileURLToPath(new URL('peer-main.ts', import.meta.url));
/** Number of characters of stderr to keep for error messages. */
const STDERR_CHARS_MAX = 4_096;

/** Receives the events of a peer process. */
export interface PeerListener {
  /** The peer has sent an event. */
  news(news: PeerEvent): void;
  /** Peer `name` exited unexpectedly. */
  failed(error: HoldfastError, name: string): void;
}

interface Waiting {
  resolve: (answer: unknown) => void;
  reject: (error: Error) => void;
}

/** A peer in a child process. */
export class PeerProcess {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #listener: PeerListener;
  readonly #waiting = new Map<number, Waiting>();
  readonly #exited: Promise<unknown>;
  readonly #ending = new AbortController();
  #nextId = 1;
  #stderr = '';
  #killed = false;
  /** While the peer is paused, the watchdog shell that resumes it if the demo dies. */
  #pause: ChildProcess | undefined;
  #failure: HoldfastError | undefined;

  constructor(name: string, listener: PeerListener) {
    this.name = name;
    this.#listener = listener;
    this.#child = fork(ENTRY, [], {
      // An inherited debugger or preloaded agent would start in every peer and fail on a port conflict.
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: '' },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    // Messages can arrive after the process exits, but not after `disconnect`.
    const disconnected = once(this.#child, 'disconnect');
    this.#exited = Promise.all([once(this.#child, 'close'), disconnected]).catch(() => {});
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_CHARS_MAX);
    });
    this.#child.on('message', (message: FromPeer) => this.#receive(message));
    this.#child.on('error', (error) => this.#fail(`failed to start: ${error.message}`));
    this.#child.on('close', (code, signal) => this.#fail(`exited with ${signal ?? `code ${code}`}`));
  }

  /** `undefined` if the process could not be started. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Sends a request. Rejects with the error of the peer, or with `PEER_ENDED`. */
  call<C extends PeerCall>(call: C, params: PeerCalls[C]['params']): Promise<PeerCalls[C]['answer']> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) {
        reject(this.#failure);
        return;
      }
      const id = this.#nextId++;
      this.#waiting.set(id, { resolve: (answer) => resolve(answer as PeerCalls[C]['answer']), reject });
      // If sending fails, the process is exiting, and the `close` handler rejects the request.
      this.#child.send({ id, call, params }, () => {});
    });
  }

  /** Kills the process with SIGKILL, which resembles a power failure. */
  kill(): void {
    this.#killed = true;
    this.#child.kill('SIGKILL');
  }

  get isPaused(): boolean {
    return this.#pause !== undefined;
  }

  /**
   * Pauses the process with SIGSTOP to simulate a frozen machine. A stopped peer can't notice that the demo
   * was killed and would linger forever, so a watchdog shell resumes the peer when its pipe from this process
   * closes.
   */
  pause(): void {
    if (this.#killed || this.#failure !== undefined || !canSendSignals) return;
    this.#pause ??= spawn('/bin/sh', ['-c', `read line; kill -CONT ${this.pid}`], {
      stdio: ['pipe', 'ignore', 'ignore'],
      // Otherwise, Ctrl-C or closing the terminal would kill the watchdog first.
      detached: true,
    }).on('error', () => {});
    this.#child.kill('SIGSTOP');
  }

  /** Resumes a paused process. */
  resume(): void {
    this.#pause?.kill('SIGKILL');
    this.#pause = undefined;
    this.#child.kill('SIGCONT');
  }

  /** Waits for `delayMs`. Rejects with `PEER_ENDED` as soon as the process exits. */
  async idle(delayMs: number): Promise<void> {
    const { signal } = this.#ending;
    await sleep(delayMs, undefined, { signal }).catch(() => signal.throwIfAborted());
  }

  /** Resolves once the process has exited. */
  async ended(): Promise<void> {
    await this.#exited;
  }

  #receive(message: FromPeer): void {
    if (message.type !== 'answer' && message.type !== 'failed') {
      this.#listener.news(message);
      return;
    }
    const waiting = this.#waiting.get(message.id);
    this.#waiting.delete(message.id);
    if (message.type === 'answer') waiting?.resolve(message.answer);
    else waiting?.reject(new HoldfastError(message.code, `peer ${this.name}: ${message.message}`));
  }

  #fail(how: string): void {
    if (this.#failure !== undefined) return;
    if (this.isPaused) this.resume();
    const said = this.#stderr.trim().split('\n');
    // In a stack trace, the line with the error is the most helpful.
    const line = said.findLast((text) => /^\S*(Error|error)\b.*:/.test(text)) ?? said.at(-1) ?? '';
    const text = `peer ${this.name} ${how}${line === '' ? '' : `; stderr: ${line.trim()}`}`;
    this.#failure = new HoldfastError('PEER_ENDED', text, { cause: this.#stderr });
    for (const { reject } of this.#waiting.values()) reject(this.#failure);
    this.#waiting.clear();
    this.#ending.abort(this.#failure);
    if (!this.#killed) this.#listener.failed(this.#failure, this.name);
  }
}
