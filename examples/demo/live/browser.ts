/** Opens the page of the demo in the browser of the user. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** The time that a browser may take to start. */
const REDIRECT_WITHIN_MS = 60_000;

/** Returns the program and the first arguments that open a URL, or nothing if no person sits at this machine. */
function browserCommand(): string[] {
  const { BROWSER, CI, SSH_CONNECTION, DISPLAY, WAYLAND_DISPLAY, SystemRoot = 'C:\\Windows' } = process.env;
  const isCi = !/^(no|false|off|0|)$/i.test(CI ?? '');
  if (!process.stdout.isTTY || isCi || SSH_CONNECTION || BROWSER === 'none') return [];
  if (BROWSER) return [BROWSER];
  if (process.platform === 'win32')
    return [`${SystemRoot}\\System32\\rundll32.exe`, 'url.dll,FileProtocolHandler'];
  if (process.platform === 'darwin') return ['open'];
  // Without a display, `xdg-open` would start a browser in the terminal.
  return DISPLAY || WAYLAND_DISPLAY ? ['xdg-open'] : [];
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

/** Starts the program in `BROWSER`, or else that of the system. A failure is ignored, because the caller has printed `url`. */
export async function openInBrowser(url: string): Promise<void> {
  const [program, ...args] = browserCommand();
  if (program === undefined) return;
  // In the process group of the terminal, Ctrl-C would also end the browser.
  spawn(program, [...args, await redirectOnce(url)], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}
