import { describe, expect, it } from 'vitest';
import { encodeFrame, FrameKind, noShard } from '../../src/net/codec/frame.ts';
import { encodeJson } from '../../src/net/codec/json-body.ts';
import { type ConnectionKind, Handshake } from '../../src/net/handshake.ts';
import { frameOf } from './frames.ts';
import { helloOf } from './hello.ts';
import { keysOf } from './keys.ts';

const channel = (name: string) => () => Buffer.from(name);
const keys = (secret: string | undefined) => (secret === undefined ? undefined : keysOf(secret));
const dialer = (secret: string | undefined, dial: ConnectionKind = 'control') =>
  new Handshake({ secret: keys(secret), channelBinding: channel('one'), hello: helloOf(1), dial });
const acceptor = (secret: string | undefined, channelName = 'one') =>
  new Handshake({
    secret: keys(secret),
    channelBinding: channel(channelName),
    hello: helloOf(2),
    dial: undefined,
  });

/** Encodes the first frame of a dialer with other fields in its identity. */
const encodeHello = (fields: object): Buffer =>
  encodeJson(FrameKind.hello, {
    connectionKind: 'bulk',
    secret: true,
    hello: { ...helloOf(1), ...fields },
  });

describe('handshake', () => {
  it.each([['s3cret'], [undefined]])('between equal secrets (%s) proves both sides', (secret) => {
    const [a, b] = [dialer(secret, 'bulk'), acceptor(secret)];
    const first = b.receive(frameOf(a.start()));
    const second = a.receive(frameOf(first.reply));
    const third = b.receive(frameOf(second.reply));
    const fourth = a.receive(frameOf(third.reply));
    expect(third.verified).toMatchObject({ connectionKind: 'bulk', hello: { name: 'a' } });
    expect(fourth.verified).toMatchObject({ connectionKind: 'bulk', hello: { name: 'b' } });
    expect(fourth.reply).toBeUndefined();
  });

  it('with different secrets ends before the acceptor sends its proof', () => {
    const [a, b] = [dialer('one'), acceptor('two')];
    const second = a.receive(frameOf(b.receive(frameOf(a.start())).reply));
    expect(() => b.receive(frameOf(second.reply))).toThrow(
      expect.objectContaining({ code: 'FOREIGN', message: 'the secret differs' }),
    );
  });

  it('reports which side has no secret', () => {
    const [a, b] = [dialer(undefined), acceptor('two')];
    expect(() => b.receive(frameOf(a.start()))).toThrow(/^b has a secret, a has none$/);
  });

  it('refuses a proof that is reflected, missing, or made for another TLS connection', () => {
    const [a, b] = [dialer('s'), acceptor('s', 'another')];
    const proof = frameOf(a.receive(frameOf(b.receive(frameOf(a.start())).reply)).reply);
    expect(() => b.receive(proof)).toThrow(/secret differs/);
    expect(() => b.receive({ ...proof, body: Buffer.alloc(0) })).toThrow(/secret differs/);
    expect(() => a.receive(proof)).toThrow(/secret differs/);
  });

  it.each([
    ['no hello', encodeFrame(FrameKind.heartbeats, noShard, Buffer.alloc(2)), /expected a hello frame/],
    ['no JSON', encodeFrame(FrameKind.hello, noShard, Buffer.from('{')), /not valid JSON/],
    ['null', encodeJson(FrameKind.hello, null), /malformed hello: wrong type/],
    ['no role', encodeJson(FrameKind.hello, { connectionKind: 'root' }), /invalid connectionKind/],
    ['a number below 0', encodeHello({ clusterVersion: -1 }), /invalid hello.clusterVersion/],
    ['no incarnation', encodeHello({ incarnation: undefined }), /invalid hello.incarnation/],
    ['a malformed address', encodeHello({ address: 'nowhere' }), /invalid hello.address/],
    ['an unknown role of the process', encodeHello({ peerKind: 'arbiter' }), /invalid hello.peerKind/],
  ])('refuses %s', (_what, bytes, reason) => {
    expect(() => acceptor('s').receive(frameOf(bytes))).toThrow(
      expect.objectContaining({ code: 'PROTOCOL', message: expect.stringMatching(reason) }),
    );
  });

  it('accepts unknown fields of an identity', () => {
    const b = acceptor('s');
    b.receive(frameOf(encodeHello({ address: '[::1]:7000', colour: 'red' })));
    expect(b.claimed).toMatchObject({ name: 'a', address: '[::1]:7000', peerKind: 'member' });
  });

  it('hands on the reason of a refusal', () => {
    const a = dialer('s');
    a.start();
    const bye = encodeJson(FrameKind.bye, { code: 'FOREIGN', message: 'another cluster' });
    expect(() => a.receive(frameOf(bye))).toThrow(
      expect.objectContaining({ code: 'FOREIGN', message: 'refuses this peer: another cluster' }),
    );
  });
});
