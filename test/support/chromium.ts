/** The browser for the tests of the console. It is the system's own, because Playwright's needs a download. */
import { spawnSync } from 'node:child_process';

/** The headless shell has the same engine, and saves the CPU time of a browser window for each test. */
const PROGRAMS = ['chromium-headless-shell', 'chromium'];

const pathOf = (program: string): string =>
  spawnSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8' }).stdout.trim();

/** The path of Chromium, or `undefined` if it is not installed. `HOLDFAST_TEST_CHROMIUM` can name another program. */
export function chromiumPath(): string | undefined {
  const named = process.env.HOLDFAST_TEST_CHROMIUM;
  return (named ? [named] : PROGRAMS).map(pathOf).find((path) => path !== '');
}
