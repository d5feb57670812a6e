/** `holdfast serve --notify`: delivers the events that an operator must know to a command or a URL. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { logBug } from '../../base/bugs.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { isLoopback } from '../../net/address.ts';
import { weakKeyProblem } from '../../net/key-strength.ts';
import { SHELL } from '../../platform/processes.ts';
import type { StoreEvents } from '../../status/events.ts';
import { SECRET_VARIABLES } from '../common/arguments.ts';
import { UsageError } from '../common/failure.ts';
import { eventText, type Log } from './event-log.ts';

const NOTIFIED: readonly string[] = [
  'failover',
  'quorum',
  'shardQuorum',
  'fault',
  'disk',
  'repair',
  'unsafeClose',
  'directoryFailed',
  'optionsDiffer',
  'listFailed',
  'backupFailed',
  'emptyArchive',
  'scriptStopped',
  'certificateFailed',
] satisfies (keyof StoreEvents)[];

const LIMITS = {
  queueMax: 256,
  attempts: 5,
  attemptMs: 10_000,
  /** The pause after the first attempt. It doubles after each further one. */
  pauseMs: 500,
  closeMs: 10_000,
};

interface Notification {
  readonly event: string;
  readonly text: string;
}

/** Makes one attempt. Its error must not contain the target, which can include credentials. */
type Send = (notification: Notification, signal: AbortSignal) => Promise<void>;

/** Delivers notifications in order, one at a time. A fault does not wait for earlier ones. */
export class Notifier {
  readonly #send: Send;
  readonly #store: string;
  readonly #log: Log;
  readonly #limits: typeof LIMITS;
  readonly #queue: Notification[] = [];
  readonly #closed = new AbortController();
  #draining: Promise<void> | undefined;
  #fault: Promise<void> | undefined;

  /** `log` receives the failed deliveries. Throws a `UsageError` for an invalid target. */
  constructor(target: string, store: string, log: Log, limits: Partial<typeof LIMITS> = {}) {
    this.#send = senderOf(target.trim());
    this.#store = store;
    this.#log = log;
    this.#limits = { ...LIMITS, ...limits };
  }

  /** Starts the delivery of an event, if it is one for operators. */
  readonly notify: Log = (event, fields, level) => {
    if (!NOTIFIED.includes(event)) return;
    const store = this.#store;
    const text = `holdfast ${store}: ${eventText(event, fields)}`;
    const notification = { time: new Date().toISOString(), level, store, event, ...fields, text };
    if (event === 'fault') {
      this.#fault ??= this.#deliver(notification);
      return;
    }
    this.#queue.push(notification);
    const dropped = this.#queue.length > this.#limits.queueMax ? this.#queue.shift() : undefined;
    if (dropped !== undefined) this.#failed(dropped, 'too many notifications are waiting');
    this.#draining ??= this.#drain();
  };

  /** Waits for the deliveries for a limited time, and aborts the rest. */
  async close(): Promise<void> {
    const timer = setTimeout(() => this.#closed.abort(), this.#limits.closeMs);
    await Promise.all([this.#draining, this.#fault]);
    clearTimeout(timer);
  }

  async #drain(): Promise<void> {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift())
      await this.#deliver(next);
    this.#draining = undefined;
  }

  async #deliver(notification: Notification): Promise<void> {
    const { attempts, attemptMs, pauseMs } = this.#limits;
    const { signal } = this.#closed;
    let reason = '';
    for (let attempt = 0; attempt < attempts && !signal.aborted; attempt++) {
      const timeout = AbortSignal.timeout(attemptMs);
      try {
        return await this.#send(notification, AbortSignal.any([signal, timeout]));
      } catch (error) {
        // Catch-all: any error is logged as `notifyFailed`, and must not stop the peer.
        reason = timeout.aborted
          ? `no result within ${attemptMs} ms`
          : (weakKeyProblem(error) ?? codeOf(error) ?? messageOf(error));
      }
      if (attempt + 1 < attempts) await sleep(pauseMs * 2 ** attempt, undefined, { signal }).catch(logBug);
    }
    this.#failed(notification, signal.aborted ? 'the process is exiting' : reason);
  }

  #failed({ event }: Notification, reason: string): void {
    this.#log('notifyFailed', { about: event, reason }, 'error');
  }
}

function senderOf(target: string): Send {
  if (target !== '' && !/^\w+:\/\//.test(target)) {
    const shell = SHELL;
    if (shell !== undefined) return (...args) => runCommand(shell, target, ...args);
    throw new UsageError('--notify must be a URL on Windows, whose shell would parse the text of an event');
  }
  if (/^https?:/i.test(target) && URL.canParse(target)) return (...args) => post(new URL(target), ...args);
  throw new UsageError('--notify must be a command, or a valid URL that begins with http:// or https://');
}

/** The shell receives the event as arguments, and never parses it. */
async function runCommand(
  shell: string,
  command: string,
  notification: Notification,
  signal: AbortSignal,
): Promise<void> {
  const args = ['-c', `${command} "$@"`, 'holdfast-notify', notification.event, notification.text];
  const env = { ...process.env };
  for (const name of Object.values(SECRET_VARIABLES)) delete env[name];
  // With its own process group, the children of the command can be ended, too.
  const child = spawn(shell, args, { stdio: ['pipe', 'ignore', 'inherit'], detached: true, env });
  const exit = once(child, 'exit', { signal });
  // The command need not read its input.
  child.stdin?.on('error', () => {}).end(`${JSON.stringify(notification)}\n`);
  try {
    const [code, killedBy] = await exit;
    if (code !== 0) throw new Error(`the command exited with ${killedBy ?? `exit code ${code}`}`);
  } finally {
    if (signal.aborted && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  }
}

/** Unlike `fetch`, these clients send the user and the password of a URL as basic authentication. */
function post(url: URL, notification: Notification, signal: AbortSignal): Promise<void> {
  // The global agent obeys `--use-env-proxy`. For a proxy, a loopback address would mean its own machine.
  const agent = isLoopback(url.hostname.replace(/^\[|\]$/g, '')) ? false : undefined;
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent, signal };
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, options, (response) => {
      const { statusCode = 0 } = response.destroy();
      if (statusCode >= 200 && statusCode < 300) resolve();
      else reject(new Error(`HTTP status ${statusCode}`));
    });
    request.on('error', reject).on('close', () => reject(new Error('the connection was closed')));
    request.end(JSON.stringify(notification));
  });
}
