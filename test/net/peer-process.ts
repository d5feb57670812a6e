/**
 * A process with one link, for tests that stop and kill it. Arguments: member id and the list of peers as
 * JSON. It sends back each request as its length. On SIGTERM it closes the link and does nothing else: it
 * must then end by itself.
 */
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import { Link, type LinkPeer } from '../../src/net/link.ts';
import { helloOf } from './hello.ts';
import { keysOf } from './keys.ts';

const self = Number(process.argv[2]);
const hello = helloOf(self);
const peers: LinkPeer[] = JSON.parse(process.argv[3] ?? '[]');
const link = new Link({
  listen: peers[self - 1]?.address,
  peers: peers.filter(({ name }) => name !== hello.name),
  secret: keysOf('s'),
  random: () => 0.5,
  hello: () => hello,
  checkPeer: () => undefined,
  onFrame: (from, frame) => {
    if (frame.kind !== FrameKind.propose) return;
    link.send(from, 'control', encodeFrame(FrameKind.proposeReply, 0, Buffer.from(`${frame.body.length}`)));
  },
  onUp: () => console.log('up'),
  onDown: () => {},
  onRefused: () => {},
  limits: { linkRetryMsMax: 50 },
});
await link.start();
process.once('SIGTERM', () => {
  void link
    .close()
    // The handle of a closed server is released in the turn that reports it.
    .then(() => setImmediate(() => console.log(JSON.stringify(process.getActiveResourcesInfo()))));
});
