/** The commands of `docs/operations/deployment.md` for PM2, with a daemon of its own. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { commandsOf, Guide, visit, whileCounting } from '../deploy/guide.js';

test('PM2 starts the store and its workers, and no request fails in a reload', {
  timeout: 180_000,
}, async () => {
  const guide = new Guide();
  const port = await guide.movePort(3000);
  Object.assign(guide.env, {
    PORT: String(port),
    PATH: `${guide.env.PATH}:${join(import.meta.dirname, 'node_modules/.bin')}`,
    PM2_HOME: join(guide.cwd, 'pm2'),
    // Without these two, PM2 asks a server for its newest version.
    PM2_DISCRETE_MODE: 'true',
    PM2_DISABLE_VERSION_CHECK: 'true',
  });
  onTestFinished(async () => {
    await guide.run('pm2 kill').finally(() => guide[Symbol.asyncDispose]());
  }, 60_000);
  const pidsOf = async (name: string) => (await guide.run(`pm2 pid ${name}`)).trim().split('\n');

  const lines = commandsOf('PM2');
  const isReload = (line: string) => line.startsWith('pm2 reload ');
  for (const line of lines.slice(0, -1)) await guide.run(line);
  expect(lines.filter(isReload)).toHaveLength(2);
  for (const line of lines.filter(isReload)) {
    const name = line.split(' ')[2] ?? '';
    const before = await pidsOf(name);
    await whileCounting(
      () => visit(port),
      () => guide.run(line),
    );
    expect((await pidsOf(name)).filter((pid) => before.includes(pid))).toEqual([]);
  }
  await guide.run(lines.at(-1) ?? '');
  await expect(visit(port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  // The store has closed by itself each time, before PM2 killed it.
  expect(await guide.run('cat pm2/logs/store-out*.log | grep -c " closed "')).toBe('3\n');
});
