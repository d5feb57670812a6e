/** Processes of different users, and symbolic links, in a data directory and in an archive (rule I8). */
import { execFile, execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type OpenOptions, open } from 'holdfast';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { names } from '../../../dist/cluster/archive/layout.js';
import { grantIdOf } from '../../../dist/cluster/archive/one-writer.js';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import { has, underFilter } from '../../support/capabilities.ts';
import { copyAddon } from '../../support/cargo.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { PeerProcess } from '../../support/processes.ts';
import { forge, TIMELINE } from '../archive/forged.ts';
import { SOON } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const [SERVICE, COLLEAGUE, GROUP] = [4321, 4322, 5000];

/** Returns a new directory with this owner and mode. Every user can reach it. */
function directoryOf(uid: number, mode = 0o755): string {
  const parent = temporaryDirectory();
  onTestFinished(() => parent.remove());
  chmodSync(parent.path, 0o755);
  const dir = join(parent.path, 'data');
  mkdirSync(dir);
  chownSync(dir, uid, GROUP);
  chmodSync(dir, mode);
  return dir;
}

const namesIn = (dir: string) => readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
const ownersIn = (dir: string) => new Set(namesIn(dir).map((name) => statSync(join(dir, name)).uid));

describe.runIf(has('root'))('another user (needs root)', () => {
  // The checkout may be in a home directory that other users cannot enter.
  const release = temporaryDirectory();
  beforeAll(() => {
    for (const part of ['package.json', 'dist', 'test/support/peer-process.mjs', 'test/chaos'])
      cpSync(join(ROOT, part), join(release.path, part), { recursive: true });
    copyAddon(release.path);
    execFileSync('chmod', ['-R', 'a+rX', release.path]);
  }, 60_000);
  afterAll(() => release.remove());

  async function openAs(uid: number, options: OpenOptions, unit: string[] = []): Promise<PeerProcess> {
    const prefix = [...unit, 'setpriv', `--reuid=${uid}`, `--regid=${uid}`, `--groups=${GROUP}`];
    const peer = new PeerProcess('/tmp', prefix, release.path);
    onTestFinished(() => peer.kill());
    await peer.ask('open', options);
    return peer;
  }

  const cli = (...args: string[]) =>
    promisify(execFile)(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...args], { timeout: 20_000 });
  const refusal = `belongs to user ${SERVICE}, who could not open`;

  test('root is refused by every program before it leaves a file, whether the service runs or not', async () => {
    const dir = directoryOf(0, 0o2775);
    const service = await openAs(SERVICE, { dir });
    await service.ask('call', 'SET', 'k', 'v');
    const rdb = join(directoryOf(0), 'dump.rdb');
    await using own = await open();
    await own.save(rdb);
    const before = namesIn(dir);
    await expect(open({ dir })).rejects.toThrow(refusal);
    await service.ask('close');
    await expect(open({ dir })).rejects.toMatchObject({
      code: 'IO',
      message: expect.stringContaining('sudo -u'),
    });
    await expect(open({ dir, peers: 'localhost:1', insecure: true })).rejects.toThrow(refusal);
    await expect(own.save(join(dir, 'dump.rdb'))).rejects.toThrow(refusal);
    for (const args of [
      ['serve', '--dir', dir, '--resp-port', '0', '--console', '0'],
      ['dev', '--dir', dir, '--resp-port', '0', '--console', '0'],
      ['recover', dir],
      ['rdb', 'convert', rdb, join(dir, 'dump.rdb')],
    ])
      await expect(cli(...args), args[0]).rejects.toThrow(refusal);
    expect(namesIn(dir)).toEqual(before);
    expect(ownersIn(dir)).toEqual(new Set([SERVICE]));
    expect(await (await openAs(SERVICE, { dir })).ask('call', 'GET', 'k')).toBe('v');
  });

  test("root is refused in the service's empty private directory", async () => {
    const dir = directoryOf(SERVICE, 0o700);
    await expect(open({ dir })).rejects.toThrow(refusal);
    expect(namesIn(dir)).toEqual([]);
  });

  test('a service that cannot create its directory in a new bind mount is told its user id', async () => {
    await expect(openAs(SERVICE, { dir: join(directoryOf(0), 'store') })).rejects.toThrow(
      `chown -R ${SERVICE}`,
    );
  });

  test('root uses a bind mount, which belongs to another user, for its store and its archive', async () => {
    const options = { dir: directoryOf(SERVICE), backup: { archive: directoryOf(SERVICE) } };
    const warned = vi.fn();
    process.on('warning', warned);
    onTestFinished(() => void process.off('warning', warned));
    const store = await open(options);
    await store.set('k', 'v');
    await store.close();
    await using again = await open(options);
    expect(warned.mock.calls.filter(([{ code }]) => code === 'HOLDFAST_ROOT_STORE')).toHaveLength(1);
    await expect(openAs(SERVICE, { dir: options.dir })).rejects.toThrow(
      RegExp(`${options.dir}/\\S+ belongs to root.* chown -R ${SERVICE} '${options.dir}'`),
    );
    await using restored = await open({ backup: { ...options.backup, readOnly: true } });
    expect([await again.get('k'), await restored.get('k')]).toEqual(['v', 'v']);
  });

  /** Kubernetes does this for `fsGroup` whenever a pod starts. */
  const grant = (dir: string, group = GROUP) =>
    execFileSync('sh', ['-c', `chgrp -R ${group} "$0" && chmod -R g+rwX "$0"`, dir]);

  test('a volume that is granted to a group passes to a new user and back, but never to root', async () => {
    const [dir, archive] = [directoryOf(0, 0o2770), directoryOf(0, 0o2770)];
    const options = { dir, backup: { archive } };
    mkdirSync(join(dir, 'lost+found'), 0o700);
    for (const [round, uid] of [SERVICE, COLLEAGUE, SERVICE].entries()) {
      const [active, standby] = [await openAs(uid, options), await openAs(uid, options)];
      expect(await standby.ask('call', 'INCR', 'starts')).toBe(round + 1);
      await standby.ask('save', join(dir, 'dump.rdb'));
      if (uid === COLLEAGUE) await expect(openAs(SERVICE, options)).rejects.toThrow('set fsGroup');
      await standby.kill();
      await (round === 0 ? active.kill() : active.ask('close'));
      for (const path of [dir, archive]) grant(path);
    }
    await using restored = await open({ backup: { archive, readOnly: true } });
    expect(await restored.get('starts')).toBe('3');
    grant(dir, 0);
    await expect(open({ dir })).rejects.toThrow('who could not open');
  });

  test('a group member cannot plant the folder of the socket next to private data', async () => {
    const dir = directoryOf(0, 0o3770);
    await openAs(SERVICE, { dir });
    const folder = join(dir, 'processes');
    mkdirSync(folder, 0o700);
    chownSync(folder, COLLEAGUE, GROUP);
    grant(folder);
    await expect(openAs(SERVICE, { dir })).rejects.toThrow('must be a private directory');
    expect(namesIn(folder)).toEqual([]);
  });

  test.each(['log', 'timeline'])(
    'a rewind gives up no writes because access is denied: %s',
    async (denied) => {
      const forged = await forge();
      const log = await forged.log([['SET a 1', 10]]);
      if (denied === 'timeline') await forged.objects.putTimeline({ ...TIMELINE, number: 2 });
      const name = denied === 'log' ? log.name : names.timeline(2);
      const archive = directoryOf(SERVICE);
      cpSync(forged.to, archive, { recursive: true });
      execFileSync('chown', ['-R', `${SERVICE}`, archive]);
      chmodSync(join(archive, name), 0);
      const rewind = [join(release.path, 'dist/cli/main.js'), 'backups', 'rewind', archive, '--latest'];
      const user = { uid: SERVICE, gid: SERVICE, cwd: '/tmp' };
      await expect(promisify(execFile)(process.execPath, rewind, user)).rejects.toThrow(`read ${name}`);
    },
  );

  test('the first user can read what a second user adds to a granted archive', async () => {
    const archive = directoryOf(0, 0o770);
    for (const [round, uid] of [SERVICE, COLLEAGUE, SERVICE].entries()) {
      const peer = await openAs(uid, { backup: { archive } });
      expect(await peer.ask('call', 'INCR', 'starts')).toBe(round + 1);
      await peer.ask('close');
      if (round === 0) grant(archive);
    }
  });

  test.runIf(has('seccomp'))(
    'a unit that forbids chown shares an archive whose folders pass on their group',
    async () => {
      const archive = directoryOf(0, 0o770);
      const options = { backup: { archive } };
      await (await openAs(SERVICE, options)).ask('close');
      grant(archive);
      // On a busy machine, the timeout can come before the first write to the archive.
      let openTimeoutMs = 500;
      const expectAdvice = () => {
        openTimeoutMs *= 2;
        const opening = openAs(COLLEAGUE, { ...options, openTimeoutMs }, underFilter('~@chown'));
        return expect(opening).rejects.toThrow('chmod g+s');
      };
      await vi.waitFor(expectAdvice, { ...SOON, timeout: 40_000 });
      execFileSync('find', [archive, '-type', 'd', '-exec', 'chmod', 'g+s', '{}', '+']);
      const hardened = await openAs(COLLEAGUE, options, underFilter('~@chown'));
      await hardened.ask('call', 'SET', 'k', 'v');
      await hardened.ask('close');
      expect(await (await openAs(SERVICE, options)).ask('call', 'GET', 'k')).toBe('v');
    },
  );

  test('denied access to an archived object brings no advice to give up data', async () => {
    const [dir, archive] = [directoryOf(SERVICE), directoryOf(SERVICE)];
    // A store that already has data begins its archive with a snapshot.
    for (const options of [{ dir }, { dir, backup: { archive, intervalMs: 100 } }]) {
      const peer = await openAs(SERVICE, options);
      await peer.ask('call', 'INCR', 'starts');
      if (options.backup)
        await vi.waitFor(() => expect(namesIn(archive).join()).toContain('snapshots/'), SOON);
      await peer.ask('close');
    }
    for (const folder of ['parts/', 'timelines/']) {
      for (const name of namesIn(archive)) if (name.includes(folder)) chmodSync(join(archive, name), 0);
      const opening = openAs(SERVICE, { backup: { archive, readOnly: true } });
      await expect(opening).rejects.toThrow(
        RegExp(`${folder}.*read and write the directory and all its files$`),
      );
    }
  });

  test('root-owned files are usable once their group has access, and the error explains how to grant it', async () => {
    const dir = directoryOf(0, 0o2770);
    await (await open({ dir })).close();
    await expect(openAs(SERVICE, { dir })).rejects.toThrow('chown -R');
    execFileSync('chmod', ['-R', 'g+rwX', dir]);
    await (await openAs(SERVICE, { dir })).ask('call', 'SET', 'k', 'v');
  });

  test("root adds no object to the service's archive", async () => {
    const to = directoryOf(0, 0o2770);
    const service = await openAs(SERVICE, { backup: { archive: to } });
    await service.ask('call', 'SET', 'k', 'v');
    await service.ask('close');
    const id = grantIdOf({ newest: undefined }, 'a'.repeat(32));
    await expect(cli('backups', 'take-over', to, '--cluster', id)).rejects.toThrow(refusal);
    expect(ownersIn(to)).toEqual(new Set([SERVICE]));
  });
});

describe('a symbolic link', () => {
  function victim(): { path: string; folder: string; expectIntact(): void } {
    const folder = temporaryDirectory();
    onTestFinished(() => folder.remove());
    const path = join(folder.path, 'victim');
    writeFileSync(path, 'precious');
    const expectIntact = () =>
      expect([namesIn(folder.path), readFileSync(path, 'utf8')]).toEqual([['victim'], 'precious']);
    return { path, folder: folder.path, expectIntact };
  }

  test('is not followed in place of any store file, but may point to the directory', async () => {
    using parent = temporaryDirectory();
    const [original, dir] = [join(parent.path, 'original'), join(parent.path, 'copy')];
    mkdirSync(original);
    symlinkSync(original, join(parent.path, 'link'));
    const store = await open({ dir: join(parent.path, 'link'), snapshotLogBytes: 1024 });
    await store.set('k', 'x'.repeat(4096));
    await vi.waitFor(() => expect(namesIn(original).join()).toMatch(/snapshot[\d-]*\.state(,|$)/), SOON);
    await store.close();
    const { path, folder, expectIntact } = victim();
    const names = namesIn(original).filter((name) => name !== '.gitignore');
    for (const name of [...names, 'processes', 'identity.tmp']) {
      rmSync(dir, { recursive: true, force: true });
      cpSync(original, dir, { recursive: true });
      rmSync(join(dir, name), { recursive: true, force: true });
      symlinkSync(['shard-0', 'processes'].includes(name) ? folder : path, join(dir, name));
      await expect(open({ dir }), name).rejects.toThrow('is a symbolic link');
      expectIntact();
    }
  });

  test('is not followed for a save into a data directory, or for the console token', async () => {
    using dir = temporaryDirectory();
    const { path, expectIntact } = victim();
    await using store = await open({ dir: dir.path });
    for (const name of ['dump.rdb', 'console-token']) symlinkSync(path, join(dir.path, name));
    await expect(store.save(join(dir.path, 'dump.rdb'))).rejects.toThrow('is a symbolic link');
    const { storedToken } = await import('../../../dist/console/token.js');
    await expect(storedToken(dir.path)).rejects.toThrow('is a symbolic link');
    expectIntact();
  });

  test('is not followed inside an archive', async () => {
    using archive = temporaryDirectory();
    const { folder, expectIntact } = victim();
    symlinkSync(folder, join(archive.path, 'timelines'));
    const put = (await openStorage({ archive: archive.path })).put('timelines/1', Buffer.from('x'));
    await expect(put).rejects.toThrow('is a symbolic link');
    expectIntact();
  });
});
