/** Opens the console in the browser of the user. */
import { spawn } from 'node:child_process';
import { meansNo } from '../options/syntax.js';

/** Whether a person sits at this machine. Without a display, `xdg-open` would start a browser in the terminal. */
export function hasDesktop(): boolean {
  const { CI = '', SSH_CONNECTION, DISPLAY, WAYLAND_DISPLAY } = process.env;
  if (!process.stdout.isTTY || !meansNo(CI) || SSH_CONNECTION) return false;
  return process.platform === 'darwin' || Boolean(DISPLAY || WAYLAND_DISPLAY);
}

/**
 * Starts the program in `BROWSER`, or else that of the system. `BROWSER=none` starts none, as for other development
 * servers. A failure is ignored, because the caller has printed the address.
 */
export function openInBrowser(url: string): void {
  const program = process.env.BROWSER || (process.platform === 'darwin' ? 'open' : 'xdg-open');
  if (program === 'none') return;
  // In the process group of the terminal, Ctrl-C would also end the browser.
  spawn(program, [url], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}
