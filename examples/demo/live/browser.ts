/** Opens the demo page in the user's browser. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** The time that a browser may take to start. */
const REDIRECT_WITHIN_MS = 60_000;

/**
 * Returns the command that opens a URL, or an empty array if no browser should open, as in CI or over SSH.
 */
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
 * Returns a single-use URL that redirects to `url`. This keeps the token off the browser's command line,
 * which every user on the machine can read.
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

/** Launches `BROWSER` or the default browser. Failures are ignored, since the caller has printed `url`. */
export async function openInBrowser(url: string): Promise<void> {
  const [program, ...args] = browserCommand();
  if (program === undefined) return;
  // Detach from the terminal's process group, or Ctrl-C would kill the browser too.
  spawn(program, [...args, await redirectOnce(url)], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}
