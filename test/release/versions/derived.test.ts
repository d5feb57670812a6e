/** Values on which releases must agree, but which depend on the machine or on a random key. These formulas never change. */
import { createECDH, createHash, createHmac } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { open } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import { expect, test } from 'vitest';
import { SecretProver } from '../../../dist/cluster/sharing/secret-comparison.js';
import { directoryId, readBootId } from '../../../dist/platform/system.js';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';

const sha256 = (text: string, digits: number) =>
  createHash('sha256').update(text).digest('hex').slice(0, digits);

test('workers find the lock and the token of their console under the same names', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path });
  const port = await freePort();
  await (await serveConsole(store, { port })).close();
  const address = `{"host":"127.0.0.1","port":${port}}`;
  expect(
    readdirSync(dir.path)
      .filter((name) => name.startsWith('console-'))
      .sort(),
  ).toEqual([`console-port-${sha256(address, 8)}`, `console-token-${sha256(`[${address},false,null]`, 16)}`]);
});

test('workers compute the same proof of a secret', () => {
  const other = createECDH('prime256v1');
  const publicKey = other.generateKeys('base64');
  const proofs = new SecretProver({ resp: 'text' }).proofsFor([
    { options: {}, proofs: { publicKey, macs: {} } },
  ]);
  const mac = createHmac('sha256', other.computeSecret(proofs.publicKey, 'base64')).update('text');
  expect(proofs.macs).toEqual({ [publicKey]: { resp: mac.digest('base64').slice(0, 16) } });
});

test.runIf(process.platform === 'linux')('a directory keeps its id in the archive', () => {
  const { dev, ino } = statSync('.', { bigint: true });
  expect(directoryId('.')).toBe(sha256(`${readBootId()}/${dev}/${ino}`, 32));
});
