/** The events of a store as sentences, for the logger and the console. */

import type { StoreEvents } from './events.ts';
import { moveText } from './partial.ts';
import type { PeerStatus } from './status.ts';

const namesOf = (peers: readonly PeerStatus[]): string => peers.map(({ name }) => name).join(', ') || 'none';

function restoreText(subject: string, detail: StoreEvents['restore'][0]): string {
  const { isDone, doneBytes, totalBytes, lastEntryAt, skippedTimeline } = detail;
  const state = isDone
    ? `was restored from the archive${lastEntryAt ? `, up to ${lastEntryAt}` : ''}`
    : `is being restored from the archive (${doneBytes} of ${totalBytes} bytes)`;
  return `${subject} ${state}${skippedTimeline ? `, without the incomplete timeline ${skippedTimeline}` : ''}`;
}

const TEXTS: { readonly [E in keyof StoreEvents]: (detail: StoreEvents[E][0]) => string } = {
  leader: ({ shard, leader, term }) =>
    leader === undefined ? `Shard ${shard} has no leader` : `${leader} leads shard ${shard} in term ${term}`,
  role: ({ shard, role }) => `This peer is now ${role} in shard ${shard}`,
  failover: ({ shard, leader, unavailableMs, isPlanned }) =>
    `${leader} became the leader of shard ${shard} after ${Math.round(unavailableMs)} ms${isPlanned ? ', in a planned handover' : ''}`,
  quorum: ({ isLost, missing }) => {
    if (!isLost) return 'The quorum is back';
    return missing.length > 0
      ? `The quorum is lost. Missing: ${namesOf(missing)}`
      : 'There is no leader. If this persists, check `holdfast status`';
  },
  shardQuorum: ({ shard, isLost, members, missing }) =>
    isLost
      ? `Shard ${shard} (on ${members.join(', ')}) has lost its majority. Missing: ${namesOf(missing)}`
      : `Shard ${shard} has a majority again`,
  move: (move) =>
    `The move of ${moveText(move)} ${move.state === 'cancelled' ? 'is' : 'has'} ${move.state}, with ${move.left} more to follow`,
  tooFewMembers: ({ message }) => message,
  waiting: ({ reason }) => `the store is waiting: ${reason}`,
  voters: ({ voters, members }) => `${voters.length} of ${members.length} members vote: ${voters.join(', ')}`,
  unsafeClose: ({ message }) => message,
  rollCall: ({ message }) => message,
  unlisted: ({ message }) => message,
  listFailed: ({ message }) => message,
  peer: ({ name, isConnected, isPlanned }) =>
    isPlanned
      ? `${name} has disconnected gracefully`
      : `${name} is ${isConnected ? 'connected' : 'disconnected'}`,
  refused: ({ name = 'a peer', message }) => `The connection with ${name} was refused: ${message}`,
  disk: ({ isFull, shortage = 'space' }) =>
    isFull
      ? `The log cannot be written because of a shortage of ${shortage}`
      : 'The log can be written again',
  repair: ({ path, message }) =>
    `The data is being copied from the other peers, and the old files are in ${path}: ${message}`,
  directory: ({ hasLock }) =>
    hasLock ? 'This process was promoted to the active process' : 'Another process has the directory lock',
  optionsDiffer: ({ message }) => `The processes sharing the directory have different options: ${message}`,
  directoryFailed: ({ message }) => `This standby cannot complete its promotion: ${message}`,
  certificate: ({ option }) => `New connections use the new certificate of ${option}`,
  certificateFailed: ({ option, message }) => `The certificate of ${option} cannot be used: ${message}`,
  follow: (news) => {
    if (news.state === 'cutOver') return `The store has cut over from Redis${news.force ? ' (forced)' : ''}`;
    const skipped = news.moduleData ? `; skipped module records: ${news.moduleData}` : '';
    return `Following ${news.server}: ${news.state}${news.message ? ` (${news.message})` : ''}${skipped}`;
  },
  followFailed: ({ message }) => `Following Redis has failed: ${message}`,
  backup: ({ archive: to }) => `Uploads to ${to} are working`,
  backupFailed: ({ message }) => `Uploads to the archive are failing: ${message}`,
  emptyArchive: ({ message }) => message,
  restore: (detail) => restoreText(`Shard ${detail.shard}`, detail),
  snapshotFailed: ({ shard, code, message }) =>
    code === 'CORRUPT'
      ? `A file of shard ${shard} cannot be read: ${message}`
      : `A snapshot of shard ${shard} has failed: ${message}`,
  scriptStopped: ({ message }) => message,
  slowEntry: ({ shard, index }) => `Writes to shard ${shard} are waiting for the slow log entry ${index}`,
  shutdown: ({ client }) => `${client} has sent SHUTDOWN`,
  clientDropped: ({ client, message }) => `The client ${client} was dropped: ${message}`,
  fault: ({ message }) => `The store has failed: ${message}`,
};

/**
 * The log of a store on one machine, whose user knows only of an active process and standbys. `undefined` omits a line: the
 * elections of a sole voter are a formality, and all shards change hands together. `store` is the active process's name.
 */
const ON_ONE_MACHINE: {
  readonly [E in keyof StoreEvents]?: (detail: StoreEvents[E][0], store: string) => string | undefined;
} = {
  leader: () => undefined,
  role: ({ shard, role }) =>
    shard === 0 && role === 'leader' ? 'This process is active, and writes the data directory' : undefined,
  failover: ({ shard, unavailableMs, isPlanned }) =>
    shard === 0
      ? `A new active process took over after ${Math.round(unavailableMs)} ms${isPlanned ? ', in a planned handover' : ''}`
      : undefined,
  quorum: ({ isLost }) =>
    isLost
      ? 'No active process is responding, so writes have to wait'
      : 'An active process is responding again',
  peer: ({ name, isConnected, isPlanned }, store) => {
    const other = name === store ? 'the active process' : `the standby ${name}`;
    if (isConnected) return `Connected to ${other}`;
    return isPlanned ? `Disconnected from ${other}, as planned` : `Lost the connection to ${other}`;
  },
  directory: ({ hasLock }) =>
    hasLock ? TEXTS.directory({ hasLock }) : 'Another process is the active process',
  waiting: ({ reason }) => `The store is waiting: ${reason}`,
  restore: (detail) => restoreText(detail.shard === 0 ? 'The data' : 'More data', detail),
};

/** Returns the message for the logger, or undefined if the event is not logged. */
export function logLineOf<E extends keyof StoreEvents>(
  { store, event, detail }: { store: string; event: E; detail: StoreEvents[E][0] },
  isOneMachine: boolean,
): string | undefined {
  const reword = isOneMachine ? ON_ONE_MACHINE[event] : undefined;
  const code = 'code' in detail ? ` (${detail.code})` : '';
  const text = reword ? reword(detail, store) : `${event}${code}: ${describeEvent(event, detail)}`;
  return text && `holdfast: ${text}`;
}

/** Whether the log has its own sentence for this event on one machine. */
export const isRewordedOnOneMachine = (event: string): boolean => event in ON_ONE_MACHINE;

/** Describes an event. Other processes choose parts of some sentences, which can be long or contain control characters. */
export function describeEvent<E extends keyof StoreEvents>(event: E, detail: StoreEvents[E][0]): string {
  return TEXTS[event](detail);
}
