/** What `open` refuses before it listens. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { checkOpenOptions } from '../../../dist/options/open.js';
import { checkPeerTls } from '../../../dist/options/tls.js';
import { Authority, DAY_MS, LOCAL_NAMES, pemOf } from '../../support/certificates.ts';
import { authorities, WITHIN } from './support.ts';

const { dir, authority, other } = authorities();
const tls = authority.issue();
const pem = pemOf(tls);
const keyLine = pem.key.split('\n')[2] ?? '';
const peers = { main: '127.0.0.1:0' };
const checking = (options: object) => () => checkOpenOptions({ autoHeal: true, ...options });

function fileWith(text: string): string {
  const path = join(dir, 'written');
  writeFileSync(path, text);
  return path;
}

describe('the port of the peers', () => {
  it.each(['0.0.0.0', '[::]', '192.0.2.1', '127.0.0.1.example.com'])('needs protection on %s', (host) => {
    for (const exposed of [{ peers: { main: `${host}:1` } }, { peers, listen: `${host}:1` }]) {
      expect(checking(exposed)).toThrow('could act as a peer; set secret');
      for (const choice of [{ secret: 'a secret of the test' }, { tls }, { insecure: true }])
        expect(checking({ ...exposed, ...choice })).not.toThrow();
    }
  });

  it.each<[string, object]>([
    ['on an exposed port', { peers, listen: '0.0.0.0:1' }],
    ['with insecure', { peers, listen: '0.0.0.0:1', insecure: true }],
    ['with optional certificates', { peers, listen: '0.0.0.0:1', tls: { ...tls, optional: true } }],
    ['for a peer on another machine', { name: 'main', peers: { ...peers, b: '192.0.2.1:1' } }],
    ['for a replica with a DNS name', { replica: true, peers: 'orders.test:1' }],
    ['for a replica with an SRV name', { replica: true, peers: '_peers._tcp.orders.test' }],
    ['for a replica with a function', { replica: true, peers: () => [] }],
  ])('refuses a short secret %s', (_, options) => {
    expect(checking({ ...options, secret: 'x'.repeat(15) })).toThrow(/16 characters.*openssl rand -hex 32/);
    expect(checking({ ...options, secret: ['x'.repeat(16), 'short'] })).toThrow('16 characters');
    expect(checking({ ...options, secret: 'x'.repeat(16) })).not.toThrow();
  });

  it('accepts a short secret on loopback, and behind required certificates', () => {
    for (const options of [{ peers }, { peers, listen: '0.0.0.0:1', tls }])
      expect(checking({ ...options, secret: 's' })).not.toThrow();
  });

  it.each(['localhost', '127.9.0.1', '[::1]', '[::ffff:127.0.0.1]'])('needs none on %s', (host) => {
    expect(checking({ peers: { main: `${host}:1` } })).not.toThrow();
  });
});

describe('open', WITHIN, () => {
  it.each<[string, object]>([
    ['for Redis clients, set resp.tls', { tls, resp: { port: 0 } }],
    ['tls.caFile must be the path', { peers, tls: { ...tls, caFile: undefined } }],
    ['tls.keyFile must be the path', { peers, tls: { ...tls, keyFile: pem.key } }],
    ["unknown option 'key' of tls", { peers, tls: { ...tls, key: pem.key } }],
    ['tls.peerName must be a DNS name', { peers, tls: { ...tls, peerName: '.example.com' } }],
    ['tls.optional needs secret', { peers, tls: { ...tls, optional: true } }],
    ['insecure must be true or false', { peers, insecure: 'false' }],
    ['resp.tls needs a port', { resp: { path: 'socket', tls } }],
    ['tls.keyFile must be the path', { connect: 'localhost:1', tls: { certFile: tls.certFile } }],
    ['need a rediss:// address', { redis: 'redis://localhost:1', tls }],
  ])('refuses misuse: %s', async (text, options) => {
    const error = await open(options).catch((thrown) => thrown);
    expect(error).toMatchObject({ name: 'TypeError', message: expect.stringContaining(text) });
    expect(inspect(error)).not.toContain(keyLine);
  });

  it.each<[string, () => object]>([
    ['cannot be read (ENOENT)', () => ({ caFile: join(dir, 'missing') })],
    ['must be a regular file', () => ({ keyFile: dir })],
    ['is not the key of', () => ({ keyFile: authority.issue().keyFile })],
    ['complete private key', () => ({ keyFile: fileWith(pem.key.slice(0, -30)) })],
    ['complete certificates', () => ({ certFile: tls.keyFile })],
    ['complete certificates', () => ({ caFile: fileWith(pem.ca + pem.ca.slice(0, 200)) })],
    ['complete certificates', () => ({ caFile: fileWith('') })],
    ['does not lead to a root authority', () => ({ caFile: other.caFile })],
    ['expired at', () => authority.issue({ untilMs: Date.now() - DAY_MS })],
    [
      'has an authority that expired',
      () => new Authority(dir, authority, { untilMs: Date.now() - DAY_MS }).issue(),
    ],
    ['is not valid before', () => authority.issue({ fromMs: Date.now() + DAY_MS / 2 })],
    ['extended key usage clientAuth', () => authority.issue({ usages: 'serverAuth' })],
    ['DNS:a.b.test', () => ({ ...authority.issue({ names: 'DNS:*.b.test' }), peerName: 'a.b.test' })],
  ])('refuses files: %s', async (text, change) => {
    const error = await open({ peers, tls: { ...tls, ...change() } }).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'TLS', message: expect.stringContaining(text) });
    expect(inspect(error)).not.toContain(keyLine);
  });
});

describe('files that OpenSSL accepts', WITHIN, () => {
  const expired = { untilMs: Date.now() - DAY_MS };
  const intermediate = new Authority(dir, authority, { untilMs: Date.now() + 2 * DAY_MS });

  function withCrossCertificate(crossCertificate: string) {
    const files = intermediate.issue({ names: `DNS:holdfast-peer,${LOCAL_NAMES}` });
    appendFileSync(files.certFile, crossCertificate);
    return files;
  }

  it('an expired cross-certificate does not matter to clients that trust the newer root', async () => {
    const { certFile, keyFile } = withCrossCertificate(other.crossSign(authority, expired));
    await using store = await open({ resp: { port: 0, tls: { certFile, keyFile } } });
    const client = new Redis({ port: store.respAddress?.port ?? 0, host: '127.0.0.1', tls: { ca: pem.ca } });
    expect(await client.ping().finally(() => client.disconnect())).toBe('PONG');
    expect(store.certificates[0]?.expiresAtMs).toBeGreaterThan(Date.now());
  });

  it('a path ends at the first trusted root, even if a cross-certificate lasts longer', async () => {
    const files = withCrossCertificate(other.crossSign(authority, { untilMs: Date.now() + 90 * DAY_MS }));
    const expiredRoot = other.crossSign(other, expired);
    await using store = await open({ peers, tls: { ...files, caFile: fileWith(pem.ca + expiredRoot) } });
    expect(store.certificates[0]?.expiresAtMs).toBeGreaterThan(Date.now());
  });

  it('authorities can have the label TRUSTED CERTIFICATE', async () => {
    const caFile = fileWith(pem.ca.replaceAll('CERTIFICATE', 'TRUSTED CERTIFICATE'));
    await using store = await open({ peers, tls: { ...tls, caFile } });
    expect(store.certificates).toHaveLength(1);
  });
});

it('keeps the previous content if a file is cut anywhere', WITHIN, async () => {
  const cut = fc.property(fc.constantFrom('cert', 'key', 'ca'), fc.nat(), async (name, at) => {
    const source = checkPeerTls({ ...tls, [`${name}File`]: fileWith(pem[name]) }, true);
    const previous = await source?.load();
    fileWith(pem[name].slice(0, at % pem[name].trim().length));
    await expect(source?.load()).rejects.toMatchObject({ code: 'TLS' });
    expect(source?.current).toBe(previous);
  });
  await fc.assert(cut, { numRuns: 40 });
});
