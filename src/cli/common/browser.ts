/** Opens the console in the browser of the user. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout } from '../../base/timers.ts';
import { meansNo } from '../../options/syntax.ts';
import { browserCommand, hasDisplay, spawnCommand } from '../../platform/processes.ts';

/** The time that a browser may take to start. */
const REDIRECT_WITHIN_MS = 60_000;

/** Whether a person sits at this machine. */
export function hasDesktop(): boolean {
  const { CI = '', SSH_CONNECTION } = process.env;
  if (!process.stdout.isTTY || !meansNo(CI) || SSH_CONNECTION) return false;
  return hasDisplay();
}

/**
 * Returns an address that redirects its first request to `url`. All users of the machine can read the arguments of the
 * browser while it runs, so they must not contain the token.
 */
async function redirectOnce(url: string): Promise<string> {
  const path = `/${randomUUID()}`;
  const server = createServer((request, response) => {
    response.setHeader('connection', 'close');
    if (request.url !== path || !server.listening) return void response.writeHead(404).end();
    response.writeHead(302, { location: url, 'cache-control': 'no-store' }).end();
    server.close();
  });
  server.on('connection', (socket) => socket.unref()).unref();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  setTimeout(() => server.close(), REDIRECT_WITHIN_MS).unref();
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
}

/**
 * Starts the program in `BROWSER`, or else that of the system. `BROWSER=none` starts none, as for other development
 * servers. A failure is ignored, because the caller has printed the address.
 */
export async function openInBrowser(url: string): Promise<void> {
  const [program, ...args] = process.env.BROWSER ? [process.env.BROWSER] : browserCommand();
  if (program === 'none') return;
  // In the process group of the terminal, Ctrl-C would also end the browser.
  spawnCommand(program, [...args, await redirectOnce(url)], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}
