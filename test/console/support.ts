/** A client of the console's API, as the page is one. */
import { join } from 'node:path';
import { type Health, Keyspace, type Store } from 'holdfast';
import { type ServeConsoleOptions, serveConsole } from 'holdfast/console';
import { expect, onTestFinished } from 'vitest';
import type {
  Calls,
  ClusterView,
  CommandLine,
  Folder,
  Reply,
  Streams,
  TreeRequest,
} from '../../dist/console/protocol.js';
import { TOKEN_HEADER } from '../../dist/console/protocol.js';

async function* linesOf(response: Response): AsyncGenerator<unknown, void> {
  let rest = '';
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines.map((one) => JSON.parse(one))) {
      if (line.type === 'failed') throw Object.assign(new Error(line.message), line);
      yield line;
    }
  }
}

/** Writes a reply in a short form for comparisons. */
function plain(reply: Reply): unknown {
  if ('items' in reply) return reply.items.map(plain);
  return 'text' in reply ? reply.text : 'data' in reply ? reply.data : null;
}

/** A failed request rejects with an error that has `status` and `code`. */
export class Client {
  readonly url: string;
  readonly token: string;
  readonly #headers: Record<string, string>;

  constructor(url: string, headers: Record<string, string> = {}) {
    [this.url = '', this.token = ''] = url.split('#token=');
    this.#headers = { 'content-type': 'application/json', [TOKEN_HEADER]: this.token, ...headers };
  }

  async post(name: string, request: unknown = {}, signal: AbortSignal | null = null): Promise<Response> {
    const init = { method: 'POST', headers: this.#headers, body: JSON.stringify(request), signal };
    const response = await fetch(`${this.url}api/${name}`, init);
    if (response.ok) return response;
    const failure = (await response.json()) as { message: string };
    throw Object.assign(new Error(failure.message), failure, { status: response.status });
  }

  async call<N extends keyof Calls>(name: N, request?: Calls[N]['request']): Promise<Calls[N]['reply']> {
    return (await (await this.post(name, request)).json()) as Calls[N]['reply'];
  }

  /** Leaving a loop over the result aborts the request. */
  async stream<N extends keyof Streams>(name: N, request?: Streams[N]['request']) {
    return linesOf(await this.post(name, request)) as AsyncGenerator<Streams[N]['line'], void>;
  }

  async folder(request: Partial<TreeRequest> = {}): Promise<Folder> {
    for await (const line of await this.stream('tree', { db: 0, ...request }))
      if (line.type === 'folder') return line;
    throw new Error('the stream has ended without a folder');
  }

  async command(line: string, db = 0, terminal = 'first'): Promise<CommandLine> {
    const lines = await Array.fromAsync(await this.stream('command', { terminal, db, line }));
    return lines[0] as CommandLine;
  }

  async run(line: string, db = 0, terminal = 'first'): Promise<unknown> {
    return plain((await this.command(line, db, terminal)).reply);
  }

  /** Waits for a view of the cluster for which `isWanted` returns true. */
  async cluster(isWanted: (view: ClusterView) => unknown = () => true): Promise<ClusterView> {
    for await (const { cluster } of await this.stream('state')) if (isWanted(cluster)) return cluster;
    throw new Error('the stream has ended');
  }
}

/** Serves a console until the end of the test. */
export async function consoleOf(store: Store | Health, options: ServeConsoleOptions = {}): Promise<Client> {
  const server = await serveConsole(store, options);
  onTestFinished(() => server.close());
  return new Client(server.url);
}

/** Returns the items of a stream of batches, up to the first one for which `isLast` returns true. */
export async function itemsUntil<Item>(
  lines: AsyncIterable<{ items: readonly Item[] }>,
  isLast: (item: Item) => boolean,
): Promise<Item[]> {
  const all: Item[] = [];
  for await (const { items } of lines) {
    all.push(...items);
    if (items.some(isLast)) break;
  }
  return all;
}

/** Writes an RDB file without keys into `dir`, and returns its path. */
export async function saveEmptyRdb(dir: string): Promise<string> {
  using empty = new Keyspace();
  const path = join(dir, 'empty.rdb');
  await empty.save(path);
  return path;
}

/** `expect.poll` without its limit of one second, which a slow machine exceeds. The limit of the test still applies. */
export const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 180_000, interval: 10 });
