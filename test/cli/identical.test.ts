/** The command line beside processes that share a directory, or have no names. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { freeAddress, temporaryDirectory } from '../support/cluster.ts';
import { printed, run, startInTest } from './run-cli.ts';

const SLOW = { timeout: 60_000 };

test('serve says why its port is closed while another process has the lock', SLOW, async () => {
  using directory = temporaryDirectory();
  await using _holder = await open({ dir: directory.path });
  const serve = startInTest(['serve', '--dir', directory.path, '--resp-port', '0']);
  await printed(serve, / ready /);
  serve.child.kill('SIGTERM');
  expect((await serve.ended).stderr).toContain(`${directory.path} is locked by another process`);
});

test('members list takes a spare for normal if the leader chooses the members', SLOW, async () => {
  const peers = [await freeAddress(), await freeAddress()] as const;
  const stores = await Promise.all(peers.map((listen) => open({ peers, listen, voters: 1 })));
  const list = () => run(['members', 'list', '--peer', peers[0]]);
  try {
    await expect.poll(async () => (await list()).stdout, SLOW).toContain('spare');
    expect((await list()).stderr).not.toContain('members add');
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
});
