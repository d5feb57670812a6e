/** The service in `examples/service`: its own tests, and the commands of its README. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { freeAddress } from '../support/cluster.ts';
import { IS_LONG } from '../support/effort.ts';
import { blocksOf, ROOT } from '../support/markdown.ts';
import { behindProxy } from '../support/proxy.ts';
import { Guide, WAIT } from '../system/deploy/guide.ts';

const SERVICE = join(ROOT, 'examples/service');

test('the example service passes its own tests', { timeout: 120_000 }, async ({ signal }) => {
  const args = ['--test', '--test-reporter=tap', 'app.test.js'];
  const env = await behindProxy();
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: SERVICE, env, signal });
  expect(stdout).toMatch(/^# pass [1-9]/m);
});

test.runIf(IS_LONG && has('curl'))(
  'the commands of its README get an order back after all processes are lost',
  {
    timeout: 180_000,
  },
  async () => {
    await using guide = new Guide();
    for (const port of [3001, 3002, 3003, 7601, 7602, 7603]) await guide.movePort(port);
    const blocks = blocksOf(
      readFileSync(join(SERVICE, 'README.md'), 'utf8').split('## Lose all three processes')[1] ?? '',
    );
    const textsIn = (wanted: string) =>
      blocks.flatMap(({ language, text }) => (language === wanted ? text : []));
    const script = textsIn('sh').join('echo the next block\n');
    const local = script.replaceAll(/\d{4}/g, (port) => guide.replaced.get(port) ?? port);
    const terminal = guide.start('sh -c "cd $SERVICE; $SCRIPT"', {
      SERVICE,
      SCRIPT: local,
      TMPDIR: guide.cwd,
    });
    expect(await terminal.ended, terminal.output).toBe(0);
    const [, restore, end] = terminal.output.split('the next block');
    // On a slow machine, the worker may not have numbered the invoice before the loss.
    expect(restore?.replace('"invoice":null', '"invoice":1')).toContain(`\n${textsIn('text')[0]}`);
    expect(end).toMatch(/^archive .*; timeline 2;/m);
    expect(terminal.output).toMatch(/\] holdfast: emptyArchive: /);
    expect(terminal.output).not.toContain('may not be listed yet');
  },
);

test('a process that the cluster needs says why it waits, and ends at a second SIGINT', {
  timeout: 120_000,
}, async () => {
  await using guide = new Guide();
  const peers = [await freeAddress(), await freeAddress(), await freeAddress()];
  const env = { PORT: '0', HOLDFAST_PEERS: peers.join(), MAIN: join(SERVICE, 'main.js') };
  const all = peers.map((address) => guide.start('node "$MAIN"', { ...env, HOLDFAST_LISTEN: address }));
  for (const terminal of all) await expect.poll(() => terminal.output, WAIT).toContain('is ready');
  const [first, second] = all;
  expect(await first?.signal('SIGINT')).toBe(0);
  void second?.signal('SIGINT');
  await expect.poll(() => second?.output, WAIT).toContain('is waiting up to 30 s for a replacement');
  expect(await second?.signal('SIGINT')).toBe(130);
});
