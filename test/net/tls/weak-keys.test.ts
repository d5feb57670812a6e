/** OpenSSL refuses RSA keys below 2048 bits. The error names the file, or the server, and the remedy. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { open } from 'holdfast';
import { describe, expect, it, onTestFinished } from 'vitest';
import { remedyOf } from '../../../dist/cluster/archive/storage/s3-errors.js';
import { connectTo, socketError } from '../../../dist/net/tls.js';
import { streamError } from '../../../dist/resp/client/resp-client.js';
import { Authority, LOCAL_NAMES, pemOf } from '../../support/certificates.ts';
import { authorities, WITHIN } from './support.ts';

const { dir, authority } = authorities();
const WEAK = { isWeak: true };
const weakRoot = new Authority(dir, undefined, WEAK);
const peers = { main: '127.0.0.1:0' };

function bundleOf(...all: Authority[]): string {
  const path = join(dir, 'bundle');
  writeFileSync(path, all.map((one) => pemOf(one.issue()).ca).join(''));
  return path;
}

const refusalOf = (path: string) => ({
  code: 'TLS',
  message: expect.toSatisfy((text) => text.includes(path) && /1024 bits.*at least 2048 bits/.test(text)),
});

describe('a weak key', WITHIN, () => {
  it.each<[string, (tls: object) => object]>([
    ['tls', (tls) => ({ peers, tls })],
    ['resp.tls', (tls) => ({ resp: { port: 0, tls } })],
    ['connect', (tls) => ({ connect: '127.0.0.1:1', tls })],
    ['redis', (tls) => ({ redis: 'rediss://127.0.0.1:1', tls })],
  ])('in a file of %s is refused by open', async (_, optionsWith) => {
    for (const tls of [authority.issue(WEAK), new Authority(dir, authority, WEAK).issue()])
      await expect(open(optionsWith(tls))).rejects.toMatchObject(refusalOf(tls.certFile));
    for (const caFile of [weakRoot.caFile, bundleOf(authority, weakRoot)])
      await expect(open(optionsWith({ ...weakRoot.issue(), caFile }))).rejects.toMatchObject(
        refusalOf(caFile),
      );
  });

  it('is refused as the only authority of a client without a certificate', async () => {
    const { caFile } = weakRoot;
    await expect(open({ connect: '127.0.0.1:1', tls: { caFile } })).rejects.toMatchObject(refusalOf(caFile));
  });

  it('is accepted in an authority that is not needed, such as the previous one', async () => {
    await using store = await open({
      peers,
      tls: { ...authority.issue(), caFile: bundleOf(weakRoot, authority) },
    });
    expect(await store.dbsize()).toBe(0);
  });

  it('of a server is explained by each kind of client', async () => {
    const { cert, key, ca } = pemOf(authority.issue({ ...WEAK, names: LOCAL_NAMES }));
    const server = createServer({ cert, key, ciphers: 'DEFAULT@SECLEVEL=1' });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const socket = connectTo({ host: '127.0.0.1', port }, { cert: undefined, key: undefined, ca });
    const [error] = await once(socket, 'error');
    for (const text of [
      socketError(socket, error).message,
      streamError(error, 'redis').message,
      remedyOf(error, true),
    ])
      expect(text).toContain('at least 2048 bits');
  });
});
