/** Two processes on one directory whose kernels do not see each other's locks (rule I8). */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { buildFaultLibrary } from '../../chaos/machines.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { SOON, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const temporary = temporaryDirectory();
const [library, bootId] = [join(temporary.path, 'sandbox.so'), join(temporary.path, 'boot_id')];
const SANDBOX = ['env', `LD_PRELOAD=${library}`, `BOOT_ID=${bootId}`];

beforeAll(() => {
  buildFaultLibrary(library, fileURLToPath(new URL('sandbox.c', import.meta.url)));
  writeFileSync(bootId, 'b'.repeat(32));
});
afterAll(() => temporary.remove());

const refusal = (pid: number) => ({
  code: 'IO',
  message: expect.stringMatching(new RegExp(`in use by process ${pid} .*file locks do not work`)),
});

test.concurrent('a process in another sandbox is refused until the active process is gone', async () => {
  await using workers = new Workers();
  const active = await workers.start();
  const other = workers.spawn(SANDBOX);
  for (let attempt = 1; attempt <= 2; attempt++) {
    await expect(workers.start({}, other)).rejects.toMatchObject(refusal(active.pid));
    expect(await active.ask('call', 'INCR', 'n')).toBe(attempt);
  }
  await workers.end(active, 'kill');
  await workers.start({}, other);
  expect(await other.ask('call', 'GET', 'n')).toBe('2');
});

test.concurrent('a paused process faults once it finds that another one has taken its directory', async () => {
  await using workers = new Workers();
  const paused = await workers.start();
  paused.signal('SIGSTOP');
  const other = await workers.start({}, workers.spawn(SANDBOX));
  await other.ask('call', 'INCR', 'n');
  paused.signal('SIGCONT');
  await vi.waitFor(async () => expect(await paused.ask('fault')).toMatchObject(refusal(other.pid)), SOON);
  await workers.end(paused, 'close');
  expect(await other.ask('call', 'INCR', 'n')).toBe(2);
  await workers.end(other, 'close');
  expect(await (await workers.start()).ask('call', 'GET', 'n')).toBe('2');
});

test.concurrent('a lock file from a backup does not stop the active process', async () => {
  await using workers = new Workers();
  const path = join(workers.dir, 'lock');
  const earlier = await workers.start();
  const backup = readFileSync(path);
  await workers.end(earlier, 'kill');
  const active = await workers.start();
  writeFileSync(path, backup);
  await vi.waitFor(() => expect(readFileSync(path, 'utf8')).toContain(`process ${active.pid} `), SOON);
  expect(await active.ask('call', 'INCR', 'n')).toBe(1);
});
