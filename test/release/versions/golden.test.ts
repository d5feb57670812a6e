/**
 * Every build reads the directory and the frames of every release. `HOLDFAST_WRITE_GOLDEN=1` records those of the
 * release in `package.json`. The file of a published release never changes.
 */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { open } from 'holdfast';
import { describe, expect, it, vi } from 'vitest';
import { type Frame, FrameDecoder, FrameKind } from '../../../dist/net/codec/frame.js';
import * as messages from '../../../dist/net/codec/message-codec.js';
import * as snapshots from '../../../dist/net/codec/snapshot-codec.js';
import { Handshake } from '../../../dist/net/handshake.js';
import { helloOf } from '../../net/hello.js';
import { heartbeat, message } from '../../net/messages.js';
import { decodeChecked } from '../../raft/stepped-log.js';
import { temporaryDirectory } from '../../support/cluster.js';
import { encodeFullMessage } from '../../support/log-messages.js';
import { filesOf } from './files.js';

const GOLDEN = join(import.meta.dirname, 'golden');
const { version } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'));
const OWN = join(GOLDEN, `${version}.json.gz`);

const NO_SECRET = { secret: undefined, channelBinding: () => Buffer.alloc(0) };

/** The content of a golden file. Bytes are in base64. */
interface Golden {
  readonly files: Record<string, string>;
  readonly digest: string;
  readonly frames: string;
  readonly decoded: object[];
}

/** Sent once for the snapshot, and once for the log after it. */
const REQUESTS = [
  'INCRBYFLOAT number 0.1',
  'SET expiring value EXAT 9000000000',
  'HINCRBY hash field 7',
  'HEXPIREAT hash 9000000000 FIELDS 1 field',
  'RPUSH list a 1',
  'SADD set a b c d e f g h',
  'SPOP set 3',
  'ZINCRBY zset 1.5 a',
  'XADD stream * field value',
  'PFADD hll a b c',
];

async function recordDirectory(): Promise<Pick<Golden, 'files' | 'digest'>> {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, snapshotLogBytes: 8_192 });
  const write = async () => {
    for (const [name = '', ...args] of REQUESTS.map((line) => line.split(' ')))
      await store.call(name, ...args);
    await store.multi().incr('counter').lpop('list').exec();
  };
  await write();
  await store.set('long', 'x'.repeat(8_192));
  await vi.waitUntil(async () => (await store.status()).shards[0]?.snapshotIndex, 10_000);
  await write();
  const digest = await store.digest();
  await store.close();
  return { files: filesOf(dir.path), digest };
}

function recordFrames(): string {
  const [data, entryId] = [Buffer.from('data'), { index: 5, term: 4 }];
  const sample = <T>(values: fc.Arbitrary<T>, numRuns: number) => fc.sample(values, { seed: 1, numRuns });
  return Buffer.concat([
    new Handshake({ ...NO_SECRET, hello: helloOf(1), dial: 'control' }).start(),
    ...sample(message, 80).map((one) => encodeFullMessage(1, one)),
    messages.encodeHeartbeats(sample(heartbeat, 2).map((one, shard) => ({ shard, message: one }))),
    snapshots.encodeSnapshotOffer(1, { transfer: 2, from: 3, term: 6, entryId, sizeBytes: 7 }),
    snapshots.encodeSnapshotChunk(1, { transfer: 2, offset: 3, last: true, data }),
    snapshots.encodeSnapshotAck(1, { transfer: 2, offset: 3, creditBytes: 4, state: 'done', reason: '' }),
  ]).toString('base64');
}

function decodeFrame(frame: Frame): unknown {
  const { kind, body } = frame;
  if (kind === FrameKind.message) return decodeChecked(body);
  if (kind === FrameKind.heartbeats) return messages.decodeHeartbeats(body);
  if (kind === FrameKind.snapshotOffer) return snapshots.decodeSnapshotOffer(body);
  if (kind === FrameKind.snapshotChunk) return snapshots.decodeSnapshotChunk(body);
  if (kind === FrameKind.snapshotAck) return snapshots.decodeSnapshotAck(body);
  const handshake = new Handshake({ ...NO_SECRET, hello: helloOf(2), dial: undefined });
  handshake.receive(frame);
  return handshake.claimed;
}

function decodeFrames(frames: string): object[] {
  const decoded: object[] = [];
  const bytes = Buffer.from(frames, 'base64');
  new FrameDecoder(bytes.length).push(bytes, (frame) => decoded.push([frame.shard, decodeFrame(frame)]));
  return JSON.parse(JSON.stringify(decoded));
}

if (process.env.HOLDFAST_WRITE_GOLDEN !== undefined) {
  const frames = recordFrames();
  const golden: Golden = { ...(await recordDirectory()), frames, decoded: decodeFrames(frames) };
  writeFileSync(OWN, gzipSync(JSON.stringify(golden)));
}

it('this release has a small golden file', () => {
  expect(statSync(OWN).size).toBeLessThan(64 * 1024);
});

describe.each(readdirSync(GOLDEN))('%s (see "Change a format" in CONTRIBUTING.md)', (name) => {
  const golden: Golden = JSON.parse(gunzipSync(readFileSync(join(GOLDEN, name))).toString());

  it('has a snapshot and a log that lead to the same keys', async () => {
    using dir = temporaryDirectory();
    for (const [path, content] of Object.entries(golden.files)) {
      mkdirSync(dirname(join(dir.path, path)), { recursive: true });
      writeFileSync(join(dir.path, path), content, 'base64');
    }
    await using store = await open({ dir: dir.path });
    expect(await store.get('counter')).toBe('2');
    expect(await store.digest()).toBe(golden.digest);
  });

  it('has frames with the same meaning', () => {
    expect(decodeFrames(golden.frames)).toMatchObject(golden.decoded);
  });
});
