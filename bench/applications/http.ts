/** The HTTP server of an application. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Listener } from './application.ts';

/** Serves HTTP on a free port. */
export async function serveHttp(handle: RequestListener): Promise<Listener> {
  // A timeout could close an idle connection just when a visitor uses it again.
  const server = createServer({ keepAliveTimeout: 0 }, handle);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port };
}

/** Serves the bodies that `respond` returns. A rejection becomes a response with status 500. */
export function listen(respond: (request: IncomingMessage) => Promise<string>): Promise<Listener> {
  return serveHttp((request, response) => {
    respond(request).then(
      (body) => response.end(body),
      (error) => response.writeHead(500).end(String(error)),
    );
  });
}
