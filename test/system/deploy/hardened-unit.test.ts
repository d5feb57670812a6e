/** A store under the seccomp filters of hardened systemd units, which kill a process for a forbidden system call. */
import { chmodSync, chownSync, mkdirSync, readdirSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import type { OpenOptions, StoreStatus } from 'holdfast';
import { describe, expect, onTestFinished, test } from 'vitest';
import { has, underFilter } from '../../support/capabilities.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import { PeerProcess, ProcessCluster } from '../../support/processes.ts';
import { startProgram } from '../../support/program.ts';

/** V8 itself needs `@pkey`. */
const SERVICE = '@system-service @pkey';
const STRICTEST = `${SERVICE} ~@privileged ~@resources`;
const CLI = join(import.meta.dirname, '../../../dist/cli/main.js');
const CONTAINER = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];

/** Only the first ten minutes after a boot depend on `adjtimex` (rule D3). */
const unitAfterBoot = (filter: string) => [
  ...['unshare', '--time', '--fork', '--kill-child', `--boottime=${10 - Math.floor(uptime())}`],
  ...underFilter(filter),
];

function newFolder(): string {
  const folder = temporaryDirectory();
  onTestFinished(() => folder.remove());
  return folder.path;
}

async function start(prefix: readonly string[], options: OpenOptions): Promise<PeerProcess> {
  const peer = new PeerProcess(newFolder(), prefix);
  onTestFinished(() => peer.kill());
  await peer.ask('open', options);
  return peer;
}

/** Replaces a file that another group may read, and returns the new file's group and mode. */
async function saveOverSharedFile(prefix: readonly string[]): Promise<number[]> {
  const path = join(newFolder(), 'dump.rdb');
  writeFileSync(path, '');
  chownSync(path, 0, 5678);
  chmodSync(path, 0o640);
  await (await start(prefix, {})).ask('save', path);
  return [statSync(path).gid, statSync(path).mode & 0o777];
}

describe.runIf(has('root', 'seccomp', 'time namespaces'))(
  'a hardened unit (needs root)',
  { timeout: 120_000 },
  () => {
    test.each(variants([STRICTEST], [SERVICE, '~@privileged', '~@resources', '~@clock']))(
      'workers share a commit page, write, save, fail over, recover and restore under %s',
      async (filter) => {
        const [root, unit] = [newFolder(), unitAfterBoot(filter)];
        const [dir, archive] = [join(root, 'data'), join(root, 'archive')];
        mkdirSync(archive);
        const options = { dir, backup: { archive }, resp: { port: 0 }, snapshotLogBytes: 1024 };
        const active = await start(unit, options);
        await active.ask('call', 'EVAL', "for i = 1, 2000 do redis.call('SET', i, i, 'EX', 999) end", 0);
        const standby = await start(unit, options);
        await expect
          .poll(async () => (await standby.ask<StoreStatus>('status')).shards, { timeout: 15_000 })
          .toMatchObject([{ hasCommitPage: true }]);
        for (const worker of [active, standby]) await worker.ask('save', join(root, 'dump.rdb'));
        await active.kill();
        await standby.ask('call', 'SET', 'last', 'x'.repeat(200_000));
        await expect.poll(() => readdirSync(join(dir, 'shard-0')).join()).toMatch(/snapshot-[\d-]+\.state/);
        await standby.ask('problems');
        await standby.ask('close');
        const [command = '', ...args] = [...unit, process.execPath, CLI, 'recover', dir];
        expect(await startProgram(command, args).ended).toMatchObject({ exitCode: 0 });
        for (const source of [{ dir, backup: { archive } }, { backup: { archive, readOnly: true } }]) {
          const next = await start(unit, source);
          expect(await next.ask('call', 'DBSIZE')).toBe(2_001);
          await next.ask('close');
        }
      },
    );

    test('peers survive the restart of their leader', async () => {
      const [root, unit] = [newFolder(), unitAfterBoot(STRICTEST)];
      await using cluster = await ProcessCluster.open(
        { secret: 'a secret of the test', insecure: false },
        { peers: await freePeers(['a', 'b', 'c']), dir: (name) => join(root, name), prefix: () => unit },
      );
      const leader = await cluster.leader('a');
      await cluster.peer(leader).ask('call', 'INCR', 'count');
      await cluster.peer(leader).kill();
      await cluster.start(leader);
      expect(await cluster.peer(leader).ask('call', 'INCR', 'count')).toBe(2);
    });

    test('a file that cannot keep its group is not opened to another one', async () => {
      expect(await saveOverSharedFile([...CONTAINER, ...underFilter(STRICTEST)])).toEqual([0, 0o600]);
    });

    test("without systemd's environment, only the filter of a container counts as harmless", async () => {
      const filter = [...underFilter(SERVICE), 'env', '--unset=INVOCATION_ID'];
      expect(await saveOverSharedFile([...CONTAINER, ...filter])).toEqual([5678, 0o640]);
      const runsOnHost = readlinkSync('/proc/self/ns/pid') === 'pid:[4026531836]';
      expect(await saveOverSharedFile(filter)).toEqual(runsOnHost ? [0, 0o600] : [5678, 0o640]);
    });
  },
);
