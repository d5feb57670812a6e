/** What supervisors, terminals and sandboxes need from `holdfast serve`. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { onInterrupt } from '../../../src/cli/common/interrupt.ts';
import { run, start } from '../../cli/run-cli.ts';
import { freeAddress, temporaryDirectory } from '../../support/cluster.ts';

const WAIT = { timeout: 14_000 };

test('the start ends after --open-timeout-ms', async () => {
  const peers = `a=${await freeAddress()},b=127.0.0.1:1`;
  expect(
    await run(['serve', '--name', 'a', '--peers', peers], { HOLDFAST_OPEN_TIMEOUT_MS: '50' }),
  ).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/NO_QUORUM: .* has waited for 50 ms/),
  });
});

test('the log of a waiting peer shows why the others are missing', async () => {
  const peer = start(['serve', '--name', 'a', '--peers', `a=${await freeAddress()},b=127.0.0.1:1`]);
  onTestFinished(() => void peer.child.kill('SIGKILL'));
  await expect.poll(peer.stdout, WAIT).toMatch(/ waiting .*\n/);
  expect(peer.stdout()).toMatch(/ waiting missing=b reason=".*ECONNREFUSED 127.0.0.1:1/);
});

test('a Ctrl-C that npx forwards counts once, and a later one counts again', () => {
  using now = vi.spyOn(performance, 'now');
  const counts: number[] = [];
  onTestFinished(onInterrupt((_, times) => counts.push(times)).stop);
  const [handle] = process.listeners('SIGINT').slice(-1);
  for (const atMs of [1_000, 1_020, 2_000]) {
    now.mockReturnValue(atMs);
    handle?.('SIGINT');
  }
  expect(counts).toEqual([1, 2]);
});

test('a peer starts if a sandbox hides the list of processors', async () => {
  using dir = temporaryDirectory();
  const hide =
    "import os from 'node:os'; os.cpus = () => []; (await import('node:module')).syncBuiltinESMExports()";
  const peer = start(['serve', '--dir', dir.path, '--resp-port', '0'], {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hide)}`,
  });
  onTestFinished(() => void peer.child.kill('SIGKILL'));
  await expect.poll(peer.stdout, WAIT).toContain(' ready ');
  peer.child.kill('SIGTERM');
  expect(await peer.ended).toMatchObject({ exitCode: 0 });
});
