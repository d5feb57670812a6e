/** Mutual TLS on the port of the peers. */
import { join } from 'node:path';
import { inspect } from 'node:util';
import { open } from 'holdfast';
import { describe, expect, it, onTestFinished } from 'vitest';
import { deriveKeys } from '../../../dist/net/secret-keys.js';
import { connectClient } from '../../../dist/net/status-client.js';
import { run, start } from '../../cli/run-cli.ts';
import { Authority, DAY_MS, type Files, mount, pemOf } from '../../support/certificates.ts';
import { freeAddress, freePeers, TestCluster } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { openProxy } from '../proxies.ts';
import { authorities, next, WITHIN } from './support.ts';

const { dir, authority, other } = authorities();
const tls = authority.issue();
const secret = 'the-secret-of-the-peers';
const keys = await deriveKeys([secret]);
const showing = (files: Files) => ({ ...pemOf({ ...files, caFile: tls.caFile }), peerName: 'holdfast-peer' });
const failure = (text: string, code = 'TLS') => ({ code, message: expect.stringContaining(text) });

describe('peers with TLS', WITHIN, () => {
  it('replicate with a replica, and fail over', async () => {
    await using cluster = await TestCluster.open({ tls });
    const chained = new Authority(dir, authority).issue({ usages: 'clientAuth' });
    const replica = await cluster.start('r', { replica: true, tls: chained });
    const large = 'x'.repeat(1 << 20);
    await replica.set('key', large);
    await cluster.stop((await cluster.leader()).name);
    expect(await replica.append('key', 'y')).toBe(large.length + 1);
  });

  it.each([
    [{}, true],
    [{ secret }, false],
    [{ tls }, false],
    [{ secret, tls: { ...tls, optional: true } }, false],
  ])('send readable values only without it and without a secret: case %#', async (options, isReadable) => {
    const listen = await freeAddress();
    const proxy = await openProxy(listen);
    const [peers, wire] = [{ main: proxy.address }, proxy.record()];
    await using _member = await open({ peers, listen, ...options });
    await using replica = await open({ peers, replica: true, ...options });
    await replica.set('key', 'confidential');
    expect(wire().includes('confidential')).toBe(isReadable);
  });

  it('report the reason of a refusal on both sides, and reveal no secret or key', async () => {
    await using cluster = await TestCluster.open({ names: ['a'], tls, secret, resp: { port: 0, tls } });
    const store = cluster.store('a');
    const seen: unknown[] = [store, store.certificates, await store.status()];
    for (const [expected, credentials] of [
      [failure('the port requires TLS'), { tls: undefined, secret: undefined }],
      [failure('the port requires TLS certificates'), { tls: undefined }],
      [
        failure('requires a client certificate'),
        { tls: { ...showing(tls), cert: undefined, key: undefined } },
      ],
      [failure('not from a trusted authority'), { tls: showing(other.issue()) }],
      [failure('has expired'), { tls: showing(authority.issue({ untilMs: Date.now() - DAY_MS })) }],
      [failure('DNS:holdfast-peer'), { tls: showing(authority.issue({ names: 'IP:127.0.0.1' })) }],
      [failure('the secret differs', 'FOREIGN'), { tls: showing(tls), secret: await deriveKeys(['wrong']) }],
      [failure('has none', 'FOREIGN'), { tls: showing(tls), secret: undefined }],
    ] as const) {
      const refused = next(store, 'refused');
      const error = await connectClient(cluster.address('a'), { secret: keys, ...credentials }).catch(
        (e) => e,
      );
      expect([error, await refused]).toMatchObject([expected, expected]);
      seen.push(error, await refused);
    }
    const printed = inspect(seen, { depth: 12, showHidden: true, getters: true });
    for (const hidden of [secret, 'PRIVATE KEY']) expect(printed).not.toContain(hidden);
  });

  it('change their authority without a restart, and survive incomplete files', async () => {
    const { files, update } = mount(dir, tls);
    await using cluster = await TestCluster.open({ tls: files });
    const disconnects: unknown[] = [];
    for (const store of cluster.stores)
      store.on('peer', ({ name, isConnected }) => isConnected || disconnects.push(name));
    const onAll = (event: 'certificate' | 'certificateFailed') =>
      Promise.all(cluster.stores.map((store) => next(store, event)));
    const expiresAtMs = new Date(Date.now() + 9 * DAY_MS).setMilliseconds(0);
    const [old, renewed] = [pemOf(tls), pemOf(other.issue({ untilMs: expiresAtMs }))];
    const ca = old.ca + renewed.ca;
    const ask = async (pem: typeof old) => {
      // The worker replies after it has received the certificates.
      await cluster.store('a').status();
      await (await connectClient(cluster.address('a'), { tls: { ...showing(tls), ...pem } })).close();
    };

    update({ ...renewed, key: old.key });
    expect((await onAll('certificateFailed'))[0]).toMatchObject(failure('is not the key of'));
    await ask(old);
    update({ ...old, ca });
    await onAll('certificate');
    await ask({ ...renewed, ca });
    update(renewed);
    await onAll('certificate');
    await ask(renewed);
    await expect(ask({ ...old, ca })).rejects.toMatchObject(failure('not from a trusted authority'));
    expect(cluster.store('a').certificates).toEqual([{ option: 'tls', path: files.certFile, expiresAtMs }]);
    expect(disconnects).toEqual([]);

    // With wrong addresses, c depends on the connections that the others open.
    await cluster.stop('c');
    const reached = new Set<string>();
    const ending = new AbortController();
    const c = cluster.start('c', {
      peers: { ...(await freePeers(['a', 'b'])), c: cluster.address('c') },
      on: { peer: ({ name }) => reached.add(name).size === 2 && ending.abort([...reached].sort()) },
      signal: ending.signal,
    });
    await expect(c).rejects.toEqual(['a', 'b']);
  });

  it('replace peers with a secret in two rolling restarts', async () => {
    await using cluster = await TestCluster.open({ secret, durable: true });
    const ask = (credentials: object) => connectClient(cluster.address('a'), credentials);
    await expect(ask({ secret: keys, tls: showing(tls) })).rejects.toMatchObject(failure('does not use TLS'));
    // A replica accepts no connections, so it has to fall back to the secret.
    const replica = await cluster.start('r', { replica: true, tls: { ...tls, optional: true } });
    let writes = 0;
    for (const step of [{ tls: { ...tls, optional: true } }, { tls, secret: undefined }]) {
      for (const name of cluster.names) {
        await expect.poll(() => cluster.store(name).safeToStop(), WITHIN).toBe(true);
        await cluster.stop(name);
        await cluster.start(name, step);
        expect(await replica.incr('n')).toBe(++writes);
      }
      await expect(ask({})).rejects.toThrow(/has none|requires TLS/);
    }
    await expect(ask({ secret: keys })).rejects.toMatchObject(failure('requires TLS'));
  });

  it('with tls.optional join discovered peers that have only the secret', async () => {
    const listen = await freeAddress();
    const common = { peers: [listen], voters: 1, secret, on: { refused() {}, unsafeClose() {} } };
    await using member = await open({ ...common, listen });
    await member.set('key', 'value');
    const optional = { ...tls, optional: true };
    await using replica = await open({ ...common, replica: true, tls: optional });
    expect(await replica.get('key')).toBe('value');
  });

  it('with tls.optional and a secret never fall back to a plain connection', async () => {
    const address = await freeAddress();
    await using _plain = await open({ name: 'a', peers: { a: address }, on: { refused() {} } });
    const connecting = connectClient(address, { secret: keys, tls: { ...showing(tls), optional: true } });
    await expect(connecting).rejects.toMatchObject(failure('it has no secret', 'FOREIGN'));
  });

  it('serve the commands of the command line', async () => {
    const [address, respPort, file] = [await freeAddress(), await freePort(), join(dir, 'dump.rdb')];
    const env = { HOLDFAST_SECRET: secret, HOLDFAST_TLS_CA: tls.caFile };
    const flags = ['--tls-cert', tls.certFile, '--tls-key', tls.keyFile];
    const forClients = authority.issue({ names: 'DNS:holdfast-peer,DNS:localhost' });
    const respFlags = ['--resp-tls-cert', forClients.certFile, '--resp-tls-key', forClients.keyFile];
    const resp = ['--resp-port', `${respPort}`, ...respFlags];
    const server = start(['serve', '--name', 'a', '--peers', `a=${address}`, ...flags, ...resp], env);
    onTestFinished(async () => void (server.child.kill() && (await server.ended)));
    const trust = { caFile: tls.caFile, serverName: 'holdfast-peer' };
    await using client = await open({ connect: `127.0.0.1:${respPort}`, tls: trust });
    const succeeds = async (...args: string[]) => {
      const ended = await run([...args, ...flags], env);
      expect(ended).toMatchObject({ exitCode: 0, stderr: '' });
      expect(ended.stdout + server.stdout()).not.toMatch(new RegExp(`${secret}|PRIVATE KEY`));
    };
    await succeeds('serve', '--help');
    for (const command of [['status'], ['members', 'list'], ['upgrade']])
      await succeeds(...command, '--peer', address);
    await client.set('key', 'value');
    const url = `rediss://localhost:${respPort}`;
    for (const args of [
      ['save', file, '--from', url],
      ['restore', file, '--to', url, '--prefix', 'old:'],
    ])
      expect(await run(['rdb', ...args, '--cacert', tls.caFile])).toMatchObject({ exitCode: 0, stderr: '' });
    expect((await run(['rdb', 'save', file, '--from', address])).stderr).toContain('use its RESP port');
    expect(await client.get('old:key')).toBe('value');
    const recover = [
      'recover',
      join(dir, 'b'),
      '--name',
      'b',
      '--rdb',
      file,
      '--peers',
      `a=${address},b=b:1`,
    ];
    expect((await run([...recover, ...flags], env)).stderr).toContain('a can be reached');
    expect((await run(recover)).stderr).toMatch(/^holdfast: TLS: .*the port requires TLS/);
  });
});
