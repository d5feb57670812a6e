/** The names, codes and derived values on which two releases must agree. */
import { HoldfastError } from '../../../../dist/base/errors.js';
import { names as objectNames } from '../../../../dist/cluster/archive/layout.js';
import { grantIdOf } from '../../../../dist/cluster/archive/one-writer.js';
import { memberDigest } from '../../../../dist/cluster/members/rival-clusters.js';
import { continuedBootstrap } from '../../../../dist/cluster/partial/bootstrap.js';
import { processesFolder } from '../../../../dist/cluster/sharing/presence.js';
import { peersDigestOf } from '../../../../dist/cluster/worker/run.js';
import { lostDirectory } from '../../../../dist/disk/lost-files.js';
import { Topic } from '../../../../dist/native/addon.js';
import { type Frame, FrameDecoder, FrameKind } from '../../../../dist/net/codec/frame.js';
import { Handshake } from '../../../../dist/net/handshake.js';
import { deriveKeys, macOf, pipeKeysOf, selectPsk } from '../../../../dist/net/secret-keys.js';
import { PSK_CIPHER } from '../../../../dist/net/tls.js';
import { checkOpenOptions } from '../../../../dist/options/open.js';
import { OPTIONS } from '../../../../dist/options/table.js';
import { memberIdOf } from '../../../../dist/raft/configuration.js';
import { shardOfSlot } from '../../../../dist/requests/route.js';
import { failure } from '../../../../dist/resp/codec/encode.js';
import * as goodbye from '../../../../dist/resp/codec/goodbye.js';
import { helloOf } from '../../../net/hello.ts';
import { readTree } from '../../../repo/tidy/tree.ts';

/** The product's source files, without the Rust tests. */
export const SOURCES = readTree()
  .filter(
    ({ path }) => /^(native\/)?src\//.test(path) && !/\/tests\b|^src\/(testing|console\/page)\//.test(path),
  )
  .map(({ path, text }) => ({ path, text: text.split(/#\[cfg\(test\)\]\s+mod tests \{/)[0] ?? '' }));

const RUST_BYTE = /const (\w+): u8 = (\d+);/g;
const entriesOf = (table: string) =>
  new RegExp(`(\\w+): ('.'|\\d+)(?<=const ${table}\\b[^=]*= \\{[^}]*)`, 'g');
const itemsOf = (list: string) => new RegExp(`'(\\w+)'(?<=const ${list} = \\[[^\\]]*)`, 'g');

/** Strings in capitals that are not recorded: system errors, codes that stay in their process, and Redis's own words. */
const OTHER_WORDS = [
  'EADDRINUSE|ECONNREFUSED|EEXIST|ENODATA|ENOENT|ENOTFOUND|EPERM|EREFUSED|ESERVFAIL|UNSPECIFIED',
  'HOLDFAST_\\w+|KEYS_DROPPED',
  'AUTH|DBSIZE|EXEC|FLUSHALL|FLUSHDB|HELLO|MULTI|OK|PING|P?SUBSCRIBE|REDIS|SETNAME',
].join('|');

/** The files in which to find each table, and the pattern of an entry. Most tables are private, or written in Rust. */
const TABLES = {
  message: [/message-codec\.ts/, entriesOf('typeCodes')],
  snapshotAck: [/snapshot-codec\.ts/, itemsOf('ackStates')],
  saveRequest: [/save-frames\.ts/, itemsOf('STEPS')],
  saveReply: [/save-frames\.ts/, itemsOf('STATES')],
  outcome: [/entry-payload\.ts/, itemsOf('OUTCOME_KINDS')],
  eventSide: [/event-stream\.ts/, entriesOf('Side')],
  eventItem: [/partial\/item\.rs/, /Item::(\w+)[^=]*=> put\((\d+),/g],
  logRecord: [/disk\/block\.rs/, RUST_BYTE],
  entry: [/raft\/entries\.rs/, /^ {4}(\w+) = (\d+),/gm],
  payload: [/entry_payload\.rs/, RUST_BYTE],
  logRequest: [/^native\/src\/state_machine\//, /const \w+: &\[u8\] = b"(HOLDFAST\.[\w-]+)"/g],
  request: [/^src\//, /['+](HOLDFAST\.[A-Z_]+)/g],
  rdbField: [
    /snapshot-(store|fields)\.ts|src\/rdb\/(consistency|scripts|write\/mod)/,
    /(?<!name\()['"](holdfast-[\w-]+|\w+-holdfast-)['"]/g,
  ],
  replconf: [/remote\/redis-save\.ts/, /\['(holdfast-[\w-]+)',/g],
  keyPrefix: [/^src\/commands\/(api\/lock|claim-text|json)/, /['`](holdfast:[\w:]+)/g],
  file: [
    /src\/(disk|platform|cli\/dev|console\/token|cluster\/(sharing|members|archive\/storage\/(?!s3)))/,
    /^(?:export )?const \w+(?:: &str)? = ['"]([a-z.][a-z.-]+)['"];/gm,
  ],
  channelBinding: [/net\/tls\.ts/, /BINDING_BYTES = (\d+).*exportKeyingMaterial\(\w+, '([\w-]+)'/gs],
  recovery: [/cli\/common\/new-store\.ts/, /join\(staging, `([a-z-]+)/g],
  windowsPipe: [/local-sockets\.ts/, /\{PIPES\}([a-z-]+)\$/g],
  presence: [/presence\.ts/, entriesOf('State')],
  lockMessage: [/directory-lock\.ts/, itemsOf('TOPICS')],
  lockWait: [/active-wait\.ts/, entriesOf('ENDS')],
  // Any error can reach another process, so a new string in capitals counts as a code unless it is in OTHER_WORDS.
  code: [
    /^src\/(base\/errors|net\/|engine\/light-client|cluster\/(?!archive\/storage))/,
    new RegExp(`'(?!(?:${OTHER_WORDS})')([A-Z][A-Z_]+)'`, 'g'),
  ],
  siblingTopic: [/^src\//, /(?:\.answerSiblings\(|\.askSiblings\(\{\s*topic:)\s*([^\s,}]+)/g],
  slotsMode: [/redis-slots\.ts/, /modeOf\(metadata\) === '(\w+)'.*?\] === '(\w+)'/gs],
  abortCause: [/api\/discarded\.ts/, /message\.split\(('.*')\)/g],
  logArgument: [/state_machine\/|command\/(upstream|script\/caller)\.rs/, /\bb"(?!HOLDFAST\.)([^"\n]+)"/g],
  scriptFact: [/script\/observed\.rs/, /const (\w+): u8 = b('.')/g],
  permission: [/command\/permissions\.rs/, /\bb('\\?.')/g],
  certificateName: [/options\/table\.ts/, /peerName: \{[^}]*?default: '(.*)'/g],
} as const;

/** Returns the entries of one of the product's tables: each name, and its code if it has one. */
export function tableOf(table: keyof typeof TABLES): [name: string, code?: string][] {
  const [files, pattern] = TABLES[table];
  const found = SOURCES.filter(({ path }) => files.test(path)).flatMap(({ text }) => [
    ...text.matchAll(pattern),
  ]);
  if (found.length === 0) throw new Error(`the table "${table}" has moved: update ${import.meta.filename}`);
  return found.map((match) => match.slice(1) as [string]);
}

/** The two excluded names are only where a listing starts. */
function archiveNames(): Record<Exclude<keyof typeof objectNames, 'afterHistory' | 'beforeLog'>, string> {
  const [place, end] = [
    { timeline: 1, shard: 2 },
    { term: 4, index: 9 },
  ];
  const facts = { end, wallMs: 10, endCrc: 11, sizeBytes: 12, version: 15 };
  return {
    archive: objectNames.archive,
    timeline: objectNames.timeline(1),
    timelineCopy: objectNames.timelineCopy(1, 2, 3),
    grant: objectNames.grant(1, 'cluster'),
    manifest: objectNames.manifest(1, 2),
    log: objectNames.log(place, { ...facts, from: { term: 3, index: 5 } }),
    snapshot: objectNames.snapshot(place, { ...facts, id: 13, parts: 14 }),
    part: objectNames.part(place, 13, 14),
  };
}

/** Decodes a single frame. */
export function frameOf(bytes: Buffer): Frame {
  const frames: Frame[] = [];
  new FrameDecoder(bytes.length).push(bytes, (frame) => frames.push(frame));
  return frames[0] as Frame;
}

const SECRET = 'the secret of the recorded samples';
const KEYS = await deriveKeys([SECRET]);

/** Returns the `auth` frames of both sides. */
function proofs(): Record<string, unknown> {
  const shared = { secret: KEYS, channelBinding: () => Buffer.from('channel') };
  const dialer = new Handshake({ ...shared, hello: helloOf(1), dial: 'control' });
  const acceptor = new Handshake({ ...shared, hello: helloOf(2), dial: undefined });
  const pass = (to: Handshake, bytes: Buffer) => to.receive(frameOf(bytes)).reply as Buffer;
  const first = pass(dialer, pass(acceptor, dialer.start()));
  return { dialer: first.toString('hex'), acceptor: pass(acceptor, first).toString('hex') };
}

/** The workers of a directory warn about each other if these digests differ. */
function optionDigests(): Record<string, unknown> {
  const { storeOptions, storeSecrets } = checkOpenOptions({
    dir: 'data',
    name: 'a',
    peers: { a: '10.0.0.1:7000' },
    secret: SECRET,
    fsync: 'everysec',
    maxMemory: '1gb',
    resp: { port: 6379, password: 'password' },
    backup: { archive: 's3://bucket/store' },
  });
  const digests = Object.entries(storeOptions).map(([name, { digest, keeps = [] }]) => [
    name,
    [digest, keeps].flat(),
  ]);
  return { ...Object.fromEntries(digests), respSecrets: storeSecrets.resp };
}

/** The option files of a directory use these names as keys. */
function storeOptionNames(): string[] {
  return Object.entries(OPTIONS).flatMap(([name, { scope }]) =>
    scope === 'store' ? `storeOption ${name}` : [],
  );
}

/** Light clients recover our code from the replies in which a Redis code replaces it. */
function errorReplies(): Record<string, string> {
  const replies = tableOf('code').map(([code]) => [code, failure(new HoldfastError(code, 'why'))] as const);
  return Object.fromEntries(replies.filter(([code, reply]) => reply !== `-${code} why\r\n`));
}

/** Processes bootstrap together only if these digests are equal. */
function peersDigests(): Record<string, unknown> {
  const forms = {
    names: { b: '10.0.0.2:7000', a: '10.0.0.1:7000', c: '10.0.0.3:7000' },
    addresses: ['10.0.0.2:7000', '10.0.0.1:7000', '10.0.0.3:7000'],
    host: 'app.internal:7000',
    srv: '_holdfast._tcp.app.internal',
    function: () => [],
  };
  return Object.fromEntries(
    Object.entries(forms).map(([form, peers]) => [
      form,
      peersDigestOf(checkOpenOptions({ name: 'a', peers, secret: SECRET, autoHeal: true })),
    ]),
  );
}

function derivedValues(): Record<string, unknown> {
  const clusterId = 'c1'.repeat(16);
  const nonce = Buffer.alloc(16, 1);
  const identity = Buffer.concat([nonce, macOf(KEYS[0], 'identity', nonce)]).toString('hex');
  return {
    pskIdentity: identity,
    // Only a valid identity selects the second key.
    preSharedKey: selectPsk([Buffer.alloc(32), ...KEYS], identity).toString('hex'),
    pipeKey: Buffer.concat(pipeKeysOf(SECRET) ?? []).toString('hex'),
    cipher: PSK_CIPHER,
    memberId: memberIdOf('0123456789abcdef'.repeat(2)),
    memberDigest: memberDigest({ name: 'a', address: '10.0.0.1:7000' }),
    shardOfSlot: [0, 5_461, 5_462, 10_922, 10_923, 16_383].map((slot) => shardOfSlot(slot, 3)),
    processesFolder: processesFolder(''),
    lostDirectory: lostDirectory('', 1_234_567_890_123),
    grantId: grantIdOf({ newest: undefined }, clusterId),
    grantIdOfCopy: grantIdOf({ newest: { number: 2, owner: { clusterId } } as never }, clusterId),
    recoveredClusterId: continuedBootstrap({ clusterId } as never, { id: 1, generation: 2, surveyed: [] })
      .clusterId,
  };
}

/** Returns a line for each name, such as `frame hello = 1`. If a constant is renamed, map it to its recorded name here. */
export function recordNames(): string[] {
  const computed = {
    frame: FrameKind,
    topic: Topic,
    goodbye,
    errorReply: errorReplies(),
    archive: archiveNames(),
    auth: proofs(),
    option: optionDigests(),
    peersDigest: peersDigests(),
    derived: derivedValues(),
  };
  const tables = [
    ...Object.entries(computed).map(([table, entries]) => [table, Object.entries(entries)] as const),
    ...Object.keys(TABLES).map((table) => [table, tableOf(table as keyof typeof TABLES)] as const),
  ];
  const lines = tables.flatMap(([table, entries]) => entries.map((entry) => `${table} ${entry.join(' = ')}`));
  return [...lines, ...storeOptionNames()];
}
