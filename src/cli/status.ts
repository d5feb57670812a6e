import type { VersionStatus } from '../engine/cluster-status.js';
import type { MemberReply } from '../engine/member-requests.js';
import { untilDone } from '../engine/members.js';
import { progressText } from '../engine/moves.js';
import { HoldfastError } from '../errors.js';
import { type Answer, type ClusterPicture, parseAnswer, pictureOf } from '../monitoring/status-picture.js';
import { connectClient, connectTyped } from '../net/status-client.js';
import type { PeerCredentials } from '../net/tls.js';
import { type CredentialFlags, readCredentials } from './common/credentials.js';
import { printLine } from './common/output.js';
import { printable } from './common/printable.js';
import { tableOf } from './common/table.js';
import { requireOneProcess } from './one-process.js';

/** Options of `holdfast status`. */
export interface StatusOptions extends CredentialFlags {
  peer: string[];
  timeoutMs: number;
  json?: boolean;
  /** Seconds to wait until the first peer may stop. */
  waitSafe?: number;
  /** Seconds between repetitions. */
  watch?: number;
}

async function ask(
  address: string,
  credentials: PeerCredentials,
  timeoutMs: number,
  connect = connectTyped,
): Promise<Answer> {
  try {
    const client = await connect(address, credentials, timeoutMs);
    try {
      return { address, status: parseAnswer(address, await client.status()) };
    } finally {
      await client.close();
    }
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return { address, failure: error };
  }
}

/** Requests the status of the given peers, and then of the peers in their replies, or else in `earlier` ones. */
async function askAll(
  { peer, timeoutMs }: StatusOptions,
  credentials: PeerCredentials,
  earlier: readonly Answer[] = [],
): Promise<Answer[]> {
  const answers = await Promise.all(peer.map((address) => ask(address, credentials, timeoutMs)));
  const replies = answers.some(({ status }) => status !== undefined) ? answers : earlier;
  const named = replies.flatMap((answer) => answer.status?.peers ?? []);
  const asked = new Set(
    answers.flatMap(({ address, status }) => [
      address,
      status?.address ?? status?.peers.find(isSelf(status))?.address,
    ]),
  );
  const others = new Set(named.map(({ address }) => address).filter((address) => !asked.has(address)));
  return [
    ...answers,
    ...(await Promise.all([...others].map((address) => ask(address, credentials, timeoutMs, connectClient)))),
  ];
}

const isSelf = (status: { name: string }) => (peer: { name: string }) => peer.name === status.name;

function versionLine({ current, available, blockedBy, rollbackUntilMs }: VersionStatus): string {
  const parts = [`cluster version ${current}`];
  if (available > current) parts.push(`${available} is available`);
  if (rollbackUntilMs !== undefined) parts.push(`rollback until ${new Date(rollbackUntilMs).toJSON()}`);
  return [...parts, ...blockedBy.map(({ name, reason }) => `${name} ${reason}`)].join('; ');
}

function peersTable({ shards, peers, spread }: ClusterPicture): string {
  const rows = peers.map(({ name, address, up, reason }) => {
    const row = [name ?? '?', address, up ? 'up' : `down: ${printable(reason ?? 'no answer')}`];
    if (spread === undefined) return row;
    const { zone = '', isLeaving = false } = spread.members.find((member) => member.name === name) ?? {};
    const count = shards.filter(({ copies }) => copies?.includes(name ?? '')).length;
    return [...row, printable(zone), isLeaving ? `${count}, leaving` : count];
  });
  return tableOf(rows, { head: ['peer', 'address', 'state', ...(spread ? ['zone', 'shards'] : [])] });
}

function shardsTable({ shards }: ClusterPicture): string {
  const rows = shards.flatMap(({ shard, leader, term, replicas, copies = [] }) => {
    const start = [shard, leader ?? 'none', term];
    const silent = copies.filter((name) => replicas.every(({ peer }) => peer !== name));
    return [
      ...replicas.map(({ peer, role, commit, applied, lag }) => [...start, peer, role, commit, applied, lag]),
      ...silent.map((name) => [...start, name, 'no reply', '', '', '']),
    ];
  });
  return tableOf(rows, { head: ['shard', 'leader', 'term', 'peer', 'role', 'commit', 'applied', 'lag'] });
}

function spreadLines(
  { copies, moves, warnings }: NonNullable<ClusterPicture['spread']>,
  { shards }: ClusterPicture,
): string[] {
  const isUnknown = moves.length === 0 && shards[0]?.leader === undefined;
  const rows = moves.map((move) => {
    const state = move.isRunning ? ['running', progressText(move) ?? []].flat().join(': ') : 'planned';
    return [move.shard, move.from ?? '', move.to ?? '(drops its copy)', state];
  });
  return [
    ...(moves.length === 0 ? [] : [tableOf(rows, { head: ['shard', 'from', 'to', 'move'] })]),
    `copies of each shard: ${copies}; moves left: ${isUnknown ? 'unknown while shard 0 has no leader' : moves.length}`,
    ...warnings.map(({ title, detail }) => printable(`warning: ${title}. ${detail}`)),
  ];
}

/** The warnings about copies rely on the connections between the peers, so they do not cover a peer that only this command misses. */
function silentLines({ peers }: ClusterPicture): string[] {
  const names = peers.filter(({ up, isConnected }) => !up && isConnected).map(({ name }) => name);
  if (names.length === 0) return [];
  const step = 'Check their load and the network from here, or raise --timeout-ms';
  return [
    printable(
      `warning: no reply from ${names.join(', ')}, although other peers are connected to them. ${step}.`,
    ),
  ];
}

/** Returns a line for each archive, and one for each problem with the peers that report it. */
function archiveLines({ backups = [] }: ClusterPicture): string[] {
  const states = backups
    .filter((backup) => backup === backups.find(({ to }) => to === backup.to))
    .map(({ to, timeline, ageMs }) => {
      const owned = timeline === undefined ? 'this cluster has no timeline' : `timeline ${timeline}`;
      const age = ageMs === undefined ? 'unknown' : `${(ageMs / 1000).toFixed(1)} s`;
      return `archive ${to}; ${owned}; age ${age}`;
    });
  const warnings = [...new Set(backups.flatMap(({ problem }) => problem?.message ?? []))].map((message) => {
    const names = backups.filter(({ problem }) => problem?.message === message).map(({ peer }) => peer);
    return `warning from ${names.sort().join(', ')}: ${message}`;
  });
  return [...states, ...warnings].map((line) => printable(line));
}

function render(picture: ClusterPicture): string {
  const { spread, version } = picture;
  return [
    peersTable(picture),
    shardsTable(picture),
    ...(spread === undefined ? [] : spreadLines(spread, picture)),
    ...silentLines(picture),
    ...archiveLines(picture),
    ...(version === undefined ? [] : [versionLine(version)]),
  ].join('\n');
}

/** Asks the first peer whether it may stop. A peer that cannot be reached may still be starting. */
async function mayStop(
  { peer, timeoutMs }: StatusOptions,
  credentials: PeerCredentials,
): Promise<MemberReply> {
  const [address = ''] = peer;
  try {
    const client = await connectTyped(address, credentials, timeoutMs);
    try {
      const { name } = parseAnswer(address, await client.status());
      return (await client.status({ members: { action: 'stop', name } })) as MemberReply;
    } finally {
      await client.close();
    }
  } catch (error) {
    if (error instanceof HoldfastError && error.code !== 'FOREIGN' && error.code !== 'TLS')
      return { done: false, reason: error.message };
    throw error;
  }
}

/** Returns the error for answers without any shard. A process that replies without shards has not joined a cluster yet. */
function whyNoShards(answers: readonly Answer[]): HoldfastError {
  const failure = answers.find((answer) => answer.failure !== undefined)?.failure;
  const { address, status } = answers.find((answer) => answer.status !== undefined) ?? {};
  if (status === undefined) return failure ?? new HoldfastError('IO', 'no peer answered');
  const reason = status.waitsFor ?? 'it has not joined a cluster yet';
  const others = failure === undefined ? '' : `. Another peer gives no status: ${failure.message}`;
  return new HoldfastError(
    'IO',
    printable(`peer ${status.name} at ${address} is still opening: ${reason}${others}`),
  );
}

/** Prints the state of the cluster. Resolves to the exit code, which is 1 if a shard has no leader. */
export async function statusCommand(options: StatusOptions): Promise<number> {
  const credentials = await readCredentials(options);
  if (options.waitSafe !== undefined) {
    const request = { action: 'stop', name: options.peer[0] ?? '' } as const;
    await requireOneProcess(request.name, '--wait-safe');
    await untilDone(request, () => mayStop(options, credentials), options.waitSafe * 1_000);
  }
  if (options.watch !== undefined) {
    const { watchStatus } = await import('./status-watch.js');
    return watchStatus({
      ask: (earlier) => askAll(options, credentials, earlier),
      render: options.json ? undefined : render,
      everyMs: options.watch * 1_000,
    });
  }
  const answers = await askAll(options, credentials);
  const picture = pictureOf(answers);
  if (picture.shards.length === 0) throw whyNoShards(answers);
  printLine(options.json ? JSON.stringify(picture, null, 2) : render(picture));
  return picture.shards.every(({ leader }) => leader !== undefined) ? 0 : 1;
}
