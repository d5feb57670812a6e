/** The browser for the tests of the console. It is the system's own, because Playwright's needs a download. */
import { spawnSync } from 'node:child_process';

/** The path of Chromium, or `undefined` if it is not installed. `HOLDFAST_TEST_CHROMIUM` can name another program. */
export function chromiumPath(): string | undefined {
  const program = process.env.HOLDFAST_TEST_CHROMIUM || 'chromium';
  const { stdout } = spawnSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8' });
  return stdout.trim() || undefined;
}
