/** The keys that are derived from `secret`, and lists of secrets. */
import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Handshake } from '../../src/net/handshake.ts';
import { deriveKeys, offerPsk, pipeKeysOf, selectPsk } from '../../src/net/secret-keys.ts';
import { probePeer } from '../../src/net/status-client.ts';
import {
  checkOpenOptions,
  type OpenOptions,
  withSecretKeys,
  workerSettingsOf,
} from '../../src/options/open.ts';
import { pemOf } from '../support/certificates.ts';
import { frameOf } from './frames.ts';
import { helloOf } from './hello.ts';
import { keysOf } from './keys.ts';
import { makePeer, members } from './links.ts';
import { authorities } from './tls/support.ts';

const SECRET = 'correct horse battery stäple';
/** Computed independently, with Python's hashlib and hmac. Released peers depend on these values, so never update them. */
const KNOWN = {
  key: '8ac77d2770ef3161d220f76ff3959dd4d9db0c1489ef4f31de02c7d5f0028121',
  psk: 'accad5b228effb95e5a8d54d1f5d179c6629f2de4006f507646b5da3ca214948',
  identity:
    '000102030405060708090a0b0c0d0e0fb43dec2c767905ca0e39169ffa3c7dac2e21da24aab5bbc29e777b4dcd30922c',
  dialer: 'cc7b2394673e6e815cf68fe4a276d3a087a3e5646fdaa24ef5f323e1cd52169c',
  acceptor: 'd24653f1eff81e48b4e775436e67e1566e7676d685b468dea38bd00af085eeb7',
  options: '4f15a67d24604f4e190fb9d24780261375a0332f609e910922091c0fe86c1230',
  pipe: 'cdae103a7034fa76050ddd3b322ec3e169e5da075d5c642a0207ba6e3857e068',
};

const certificate = { ...pemOf(authorities().authority.issue()), peerName: 'holdfast-peer' };
const hex = (bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).toString('hex');
const optionsWith = (secret: OpenOptions['secret']) =>
  withSecretKeys(checkOpenOptions({ dir: '/data', secret }));

describe('the keys of a secret', () => {
  it('match the known answers', async () => {
    const secret = await deriveKeys([SECRET]);
    expect(secret.map(hex)).toEqual([KNOWN.key]);
    expect(hex(offerPsk(secret).psk)).toBe(KNOWN.psk);
    expect(hex(selectPsk([...keysOf('another'), ...secret], KNOWN.identity))).toBe(KNOWN.psk);
    expect((await optionsWith(SECRET)).storeSecrets).toEqual({ secret: KNOWN.options });
    expect(pipeKeysOf(SECRET)?.map(hex)).toEqual([KNOWN.pipe]);

    const common = { secret, channelBinding: () => Buffer.from('binding') };
    const dialer = new Handshake({ ...common, hello: helloOf(1), dial: 'control' });
    const acceptor = new Handshake({ ...common, hello: helloOf(2), dial: undefined });
    const proof = frameOf(dialer.receive(frameOf(acceptor.receive(frameOf(dialer.start())).reply)).reply);
    expect(hex(proof.body)).toBe(KNOWN.dialer);
    expect(hex(frameOf(acceptor.receive(proof).reply).body)).toBe(KNOWN.acceptor);
  });

  it('are derived once, and stay out of the settings', async () => {
    const options = await optionsWith(SECRET);
    expect(await deriveKeys([SECRET])).toBe(options.secretKeys);
    expect(workerSettingsOf(options)).not.toHaveProperty('secretKeys');
  });

  it('have another identity in each connection', () => {
    expect(offerPsk(keysOf('one')).identity).not.toBe(offerPsk(keysOf('one')).identity);
  });

  it.each(['', 'not hexadecimal', 'ab'.repeat(128)])('tolerate a malformed identity: case %#', (identity) => {
    const keys = keysOf('one', 'two');
    expect(selectPsk(keys, identity)).toEqual(offerPsk(keys).psk);
  });
});

describe('a list of secrets', () => {
  it.each([
    ['without certificates', undefined, undefined],
    ['with certificates', certificate, certificate],
    ['with tls.optional', { ...certificate, optional: true }, undefined],
  ])('dials with the first and accepts all, %s', async (_, ofAcceptor, tls) => {
    const peers = await members(1);
    await makePeer(peers, 1, { secret: keysOf('old', 'new'), tls: ofAcceptor }).link.start();
    const dial = (...names: Parameters<typeof keysOf>) =>
      probePeer(peers[0]?.address ?? '', { secret: keysOf(...names), tls }, 10_000);
    await Promise.all([dial('old'), dial('new'), dial('new', 'old'), dial('new', 'other')]);
    await expect(dial('other')).rejects.toThrow(/the secret differs$/);
    await expect(dial('other', 'old')).rejects.toThrow(/the secret differs .*first secret was tried/);
  });

  it('differs from its reverse for the processes of a directory', async () => {
    const [one, other] = [await optionsWith(['a', 'b']), await optionsWith(['b', 'a'])];
    expect(one.storeSecrets).not.toEqual(other.storeSecrets);
    expect(one.storeOptions).toEqual(other.storeOptions);
  });

  it.each([
    ['["a","b"]', ['a', 'b']],
    ['\ufeff[\r\n  "a\\nb",\r\n  "[c]"\r\n]\r\n', ['a\nb', '[c]']],
    ['a\nb', ['a\nb']],
    ['a,b c', ['a,b c']],
    ['[a]b', ['[a]b']],
  ])('is only ever spelled as a JSON array: %j', (secret, expected) => {
    expect(checkOpenOptions({ secret }).secret).toEqual(expected);
  });

  it.each([
    ['[hunter2,b]'],
    [`'["hunter2","b"]'`],
    [JSON.stringify('["hunter2","b"]')],
    ["['hunter2']"],
    ['["hunter2","b'],
    ['["hunter2",""]'],
    ['[]'],
    [[]],
    [['hunter2', undefined]],
  ])('is refused without being quoted if it is malformed: %j', async (secret) => {
    const error = await Promise.resolve(secret as string)
      .then(optionsWith)
      .catch((thrown) => thrown);
    expect(error).toMatchObject({ name: 'TypeError', message: expect.stringMatching(/^secret\b/) });
    expect(inspect(error)).not.toContain('hunter2');
  });

  it('names the element that is invalid', () => {
    expect(() => checkOpenOptions({ secret: ['a', ''] })).toThrow('secret[1] must be a non-empty string');
  });
});
