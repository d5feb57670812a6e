/** The live demo's HTTP server. It mounts the console as an application would, and adds the demo routes. */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { HoldfastError } from 'holdfast';
import { consoleHandler } from 'holdfast/console';
import { messageOf } from '../failure.ts';
import type { LiveDemo } from './demo.ts';
import { type DemoAction, TOKEN_HEADER } from './protocol.ts';

/** The output directory of `build.mjs`. */
const BUILT_PAGE = new URL('../../../build/demo/', import.meta.url);
/** Replacements for the console's bundles that add the "Demo" screen. */
const PAGE_FILES = [
  ['main.js', 'text/javascript'],
  ['main.css', 'text/css'],
] as const;

/** The part of the demo that the server uses. */
type Served = Pick<LiveDemo, 'health' | 'state' | 'act'>;

function send(response: ServerResponse, status: number, type: string, content: string | Buffer): void {
  response
    .writeHead(status, { 'content-type': `${type}; charset=utf-8`, 'cache-control': 'no-store' })
    .end(content);
}

/** Returns the status and the JSON body for a path below `demo/`. */
function replyTo(path: string, demo: Served): [status: number, body: unknown] {
  if (path === 'state') return [200, demo.state()];
  const [action, peer = ''] = path.split('/');
  if (demo.act({ action: action as DemoAction['action'], peer })) return [200, {}];
  return [400, { code: 'BAD_REQUEST', message: `cannot ${action} this peer in its current state` }];
}

/** Serves the page locally on `port` (0 picks a free port). The URL contains a random token. */
export async function servePage(demo: Served, port: number): Promise<{ url: string } & AsyncDisposable> {
  const token = randomBytes(24).toString('base64url');
  const hasToken = ({ headers }: IncomingMessage): boolean => {
    const given = Buffer.from(String(headers[TOKEN_HEADER]));
    return given.length === token.length && timingSafeEqual(given, Buffer.from(token));
  };
  const files = new Map<string, { type: string; content: Buffer }>();
  for (const [name, type] of PAGE_FILES)
    files.set(`/${name}`, { type, content: await readFile(new URL(name, BUILT_PAGE)) });
  // Browsers load page assets without the token. This is safe because the console returns data only for POST.
  const authorize = (request: IncomingMessage) => request.method === 'GET' || hasToken(request);
  const handler = consoleHandler(demo.health, { writable: true, authorize });
  const server = createServer((request, response) => {
    const { url = '' } = request;
    const file = files.get(url);
    if (file !== undefined) return send(response, 200, file.type, file.content);
    if (!url.startsWith('/demo/') || !hasToken(request)) return handler(request, response);
    const [status, body] = replyTo(url.slice('/demo/'.length), demo);
    send(response, status, 'application/json', JSON.stringify(body));
  });
  const close = async (): Promise<void> => {
    server.close().closeAllConnections();
    await handler.close();
  };
  await once(server.listen(port, '127.0.0.1'), 'listening').catch(async (cause) => {
    await close();
    const reason = `the console cannot listen on 127.0.0.1:${port}: ${messageOf(cause)}`;
    throw new HoldfastError('IO', `${reason}; pass a different port to --console`, { cause });
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/#token=${token}`;
  return { url, [Symbol.asyncDispose]: close };
}
