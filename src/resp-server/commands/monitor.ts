/** `MONITOR`, which shows the requests of all Redis clients of this process. */
import { threadId } from 'node:worker_threads';
import { logBug } from '../../base/bugs.ts';
import { limits } from '../../base/limits.ts';
import { queueMicrotask } from '../../base/timers.ts';
import { native } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import { decodeReplies } from '../../resp/codec/reply.ts';
import type { Client, ServerContext } from '../client.ts';
import { onEveryThread } from '../threads.ts';

/** The rest of a longer request is omitted. */
const LINE_CHARACTERS_MAX = 64 * 1024;
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
  '\x07': 'a',
  '\b': 'b',
};

/** The monitors of a store on this thread. */
interface Monitors {
  readonly clients: Set<Client>;
  /** The lines that are not sent yet. */
  lines: string;
  /** Bytes that the other thread has not received yet. */
  forwardedBytes: number;
}

const MONITORS = new WeakMap<ServerContext['clients'], Monitors>();
/** The clients that stop monitoring when they disconnect. */
const REGISTERED = new WeakSet<Client>();

function monitorsOf({ clients }: ServerContext): Monitors {
  return MONITORS.getOrInsertComputed(clients, () => ({ clients: new Set(), lines: '', forwardedBytes: 0 }));
}

/** Runs `MONITOR`. */
export function monitor(_: readonly Buffer[], client: Client, server: ServerContext): string {
  if (client.transaction.queued >= 0)
    return encode.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
  if (client.monitor.stop !== undefined) return '';
  const { clients } = monitorsOf(server);
  clients.add(client);
  server.counters.add('monitors', 1);
  client.monitor.stop = () => {
    client.monitor.stop = undefined;
    clients.delete(client);
    server.counters.add('monitors', -1);
  };
  if (!REGISTERED.has(client)) client.connection.onClose(() => client.monitor.stop?.());
  REGISTERED.add(client);
  return encode.OK;
}

function escaped(character: string): string {
  return `\\${ESCAPES[character] ?? `x${character.charCodeAt(0).toString(16).padStart(2, '0')}`}`;
}

function quoted(argv: readonly Buffer[]): string {
  let line = '';
  for (const argument of argv) {
    const remaining = Math.max(0, LINE_CHARACTERS_MAX - line.length);
    line += ` "${argument.toString('latin1', 0, remaining).replace(/[^ -~]|["\\]/g, escaped)}"`;
    if (argument.length >= remaining) return `${line} "(truncated)"`;
  }
  return line;
}

/** Sends a request to all monitors. `origin`: the database, a space and the address of the client. */
export function feedMonitors(server: ServerContext, origin: string, argv: readonly Buffer[]): void {
  const monitors = monitorsOf(server);
  if (monitors.lines === '') queueMicrotask(() => flush(server, monitors));
  const time = (native.wallMs() / 1000).toFixed(6);
  monitors.lines += encode.status(`${time} [${origin}]${quoted(argv)}`);
  if (monitors.lines.length > limits.respOutputBytesMax) flush(server, monitors);
}

/** Sends the commands of a script to all monitors. `script` is an item of the result of `takeTrace`. */
export function feedScript(server: ServerContext, script: Buffer): void {
  for (const [database, ...argv] of decodeReplies(script, true) as Buffer[][])
    feedMonitors(server, `${database} lua`, argv);
}

function deliver({ clients }: Monitors, lines: string): void {
  for (const { connection } of clients) connection.push(lines);
}

const forward = onEveryThread('feedMonitors', (server, from: number, lines: string) => {
  if (from !== threadId) deliver(monitorsOf(server), lines);
});

/** The monitors of the other thread miss lines while it lags by more than `respPushBytesMax`. */
function flush(server: ServerContext, monitors: Monitors): void {
  const { lines, clients, forwardedBytes } = monitors;
  monitors.lines = '';
  deliver(monitors, lines);
  if (server.counters.get('monitors') === clients.size || forwardedBytes > limits.respPushBytesMax) return;
  monitors.forwardedBytes += lines.length;
  const received = () => {
    monitors.forwardedBytes -= lines.length;
  };
  void forward(server, threadId, lines).catch(logBug).then(received);
}
