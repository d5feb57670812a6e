/** Unnamed stores that discover each other through the `peers` option. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type OpenOptions, open, type Store } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { has } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { freePort } from '../../support/ports.ts';

const TIMEOUT = { timeout: 60_000 };
const UNSHARE = ['--user', '--map-root-user', '--mount', '--net', '--pid', '--fork', '--kill-child'];

async function freeAddresses(count: number): Promise<string[]> {
  return (await Promise.all(Array.from({ length: count }, freePort))).map((port) => `127.0.0.1:${port}`);
}

async function openInTest(options: OpenOptions): Promise<Store> {
  const store = await open({
    secret: 'a secret of the test',
    listLagMs: 0,
    autoHeal: true,
    on: { unsafeClose() {} },
    ...options,
  });
  onTestFinished(() => store.close());
  return store;
}

test(
  'members and a replica discover each other through a function, which may fail later',
  TIMEOUT,
  async () => {
    const addresses = await freeAddresses(3);
    let failures: number | undefined;
    const peers = async () => {
      if (failures === undefined) return addresses;
      throw new Error(`failure ${++failures}`);
    };
    const resp = { port: 0, host: '0.0.0.0', password: 'p' };
    const members = await Promise.all(addresses.map((listen) => openInTest({ peers, listen, resp })));
    const replica = await openInTest({ peers, replica: true });
    failures = 0;
    await expect.poll(() => failures).toBeGreaterThan(0);
    await replica.set('key', 'value');
    for (const member of members) expect(await member.get('key')).toBe('value');

    const announced = async () =>
      (await replica.status()).peers.flatMap((peer) => peer.resp?.address ?? []).sort();
    await expect.poll(announced).toEqual(members.map((one) => `127.0.0.1:${one.respAddress?.port}`).sort());
    const { stdout } = await run(['status', '--peer', addresses[0] ?? ''], {
      HOLDFAST_SECRET: 'a secret of the test',
    });
    for (const { name } of members) expect(stdout).toMatch(new RegExp(`${name}.*127.0.0.1.*up`));
  },
);

test('directories keep their names and votes when all addresses change', TIMEOUT, async () => {
  using parent = temporaryDirectory();
  const openAll = async () => {
    const peers = await freeAddresses(3);
    return Promise.all(
      peers.map((listen, i) => openInTest({ peers, listen, dir: join(parent.path, `${i}`) })),
    );
  };
  const before = await openAll();
  await before[0]?.set('key', 'value');
  await Promise.all(before.map((store) => store.close()));
  const after = await openAll();
  expect(after.map(({ name }) => name)).toEqual(before.map(({ name }) => name));
  expect(await after[2]?.get('key')).toBe('value');
  await Promise.all(after.map((store) => store.close()));
});

test('open() explains why it has no list, and aborts the hung call', TIMEOUT, async () => {
  const [listen] = await freeAddresses(1);
  const signals: AbortSignal[] = [];
  const peers = (signal: AbortSignal): Promise<string[]> =>
    signals.push(signal) === 1 ? Promise.reject(new Error('no token')) : new Promise(() => {});
  await expect(openInTest({ peers, listen, openTimeoutMs: 4_000 })).rejects.toThrow('no token');
  await expect.poll(() => signals[1]?.aborted).toBe(true);
});

test.skipIf(!has('dnsmasq') || !has('network namespaces', 'pid namespaces'))(
  'a DNS name resolves with the system settings, and the process can exit (needs dnsmasq and unshare)',
  TIMEOUT,
  async () => {
    using dir = temporaryDirectory();
    writeFileSync(join(dir.path, 'resolv.conf'), 'nameserver 127.0.0.1\nsearch test\n');
    const records = [2, 3, 4].map((i) => `--host-record=orders.test,127.0.0.${i}`).join(' ');
    // The end of the first process of the namespace also ends dnsmasq.
    const script = `ip link set lo up && mount --bind resolv.conf /etc/resolv.conf || exit
      PATH=$PATH:/usr/sbin dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --local=/test/ ${records} &
      "$0" --input-type=module -e "$1"`;
    const program = `
      const { open } = await import('${ROOT}dist/index.js');
      const options = { peers: 'orders:7600', autoHeal: true, listLagMs: 0, openTimeoutMs: 30_000, on: { unsafeClose() {} } };
      const stores = await Promise.all([2, 3, 4].map((i) => open({ ...options, listen: '127.0.0.' + i + ':7600' })));
      for (const store of stores) console.log(await store.incr('visits'));
      await Promise.all(stores.map((store) => store.close()));`;
    const args = [...UNSHARE, 'sh', '-c', script, process.execPath, program];
    const { stdout } = await promisify(execFile)('unshare', args, { cwd: dir.path, timeout: 50_000 });
    expect(stdout).toBe('1\n2\n3\n');
  },
);
