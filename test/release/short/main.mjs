/**
 * `node main.mjs [PART...]`: the short suite, which runs in a project that `install.mjs` has created. It needs only the
 * runtime that starts it, so that each platform and each runtime can run it against the installed tarball.
 */
import { deepStrictEqual as assertEqual } from 'node:assert';
import { PARTS } from './parts.mjs';

/** A check that hangs, or a closed store that keeps the process alive, fails the suite after this time. */
const TIMEOUT_MS = 600_000;

const asked = process.argv.slice(2);
const unknown = asked.filter((part) => !Object.hasOwn(PARTS, part));
assertEqual(unknown, [], `the parts are ${Object.keys(PARTS).join(', ')}`);

process.chdir(import.meta.dirname);
setTimeout(() => {
  const resources = process.getActiveResourcesInfo().join(', ');
  console.error(`the short suite has not exited within ${TIMEOUT_MS / 1000} s; still active: ${resources}`);
  process.exit(1);
}, TIMEOUT_MS).unref();

for (const part of asked.length > 0 ? asked : Object.keys(PARTS)) {
  for (const [name, check] of Object.entries(await PARTS[part]())) {
    await check();
    console.log(`passed: ${name}`);
  }
}
