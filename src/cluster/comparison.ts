/**
 * Detects peers with different keys after the same log entries (rule D6).
 *
 * The leader regularly appends an entry for comparison. A peer that applies it reports the digest of a part
 * of its keys to the leader. A peer that differs from the majority must not be read or copied, so its store
 * is faulted. `native/src/keyspace/comparison.rs` selects the part, and the host sends the reports.
 */
import { boolean, count, objectOf, optional, string } from '../base/json-shape.js';
import { HoldfastError } from '../errors.js';
import { decodeJson } from '../net/codec/json-body.js';
import { majority } from '../raft/quorum.js';
import type { LogIndex, MemberId } from '../raft/types.js';

/** Entries between two comparisons. The work of each is limited, so it adds a fixed share to the cost of an entry. */
export const COMPARE_EVERY_ENTRIES = 1024;
/** Number of comparisons that wait for reports. Older ones are dropped. */
const OPEN_MAX = 8;

/** The digest of a part of the keys at one entry, or the leader's reply. */
export interface DigestReport {
  readonly index: LogIndex;
  readonly digest: string;
  /** Sent by the leader: the digest of the receiver differs from that of a majority. */
  readonly differs?: boolean;
  /** Sent by the leader: the receiver has lost an entry that it had acknowledged (rule I4). */
  readonly lost?: boolean;
}

/** The keys of this peer differ from those of a majority after the same entries. */
export class DivergenceError extends HoldfastError {
  constructor(shard: number, index: LogIndex) {
    const text = `the keys of shard ${shard} on this peer differ from those on most other peers (log entry ${index})`;
    super('LOST_STATE', `${text}. When this peer is opened again, it copies the data from the others`);
  }
}

/** Returns the error of a peer that has lost an entry which it had acknowledged (rule I4). */
export function lostEntryError(shard: number, index: LogIndex): HoldfastError {
  const message =
    `this peer has lost a write that it had stored (shard ${shard}, log entry ${index}). The cause can be a power failure ` +
    "with fsync: 'everysec', or an older copy of its directory. When it is opened again, it copies the data from the others";
  return new HoldfastError('LOST_STATE', message);
}

/** The message of a peer that has applied an entry which the leader lacks (rule P4). */
export const LOST_COMMIT =
  'this peer has applied writes that the cluster has lost. The cause can be a crash of most voters without dir, ' +
  "or a power failure with fsync: 'everysec'. " +
  'When it is opened again, it copies the data from the others';

/** The comparisons of a leader that are in progress. */
export class Comparisons {
  readonly #open = new Map<LogIndex, Map<MemberId, string>>();

  /**
   * Adds the report of a peer. Returns the peers that differ from a majority of the voters. Until a majority
   * agrees, it returns none, because any of the peers could be the wrong one, including the leader.
   */
  add(from: MemberId, { index, digest }: DigestReport, voters: readonly MemberId[]): readonly MemberId[] {
    const reports = this.#reports(index);
    reports.set(from, digest);
    const [agreed] = [...new Set(reports.values())].filter(
      (candidate) => voters.filter((id) => reports.get(id) === candidate).length >= majority(voters.length),
    );
    if (agreed === undefined) return [];
    return [...reports].filter(([, other]) => other !== agreed).map(([member]) => member);
  }

  /** Called when the leader changes. */
  clear(): void {
    this.#open.clear();
  }

  #reports(index: LogIndex): Map<MemberId, string> {
    const known = this.#open.get(index);
    if (known !== undefined) return known;
    const reports = new Map<MemberId, string>();
    this.#open.set(index, reports);
    const [oldest] = this.#open.keys();
    if (this.#open.size > OPEN_MAX && oldest !== undefined) this.#open.delete(oldest);
    return reports;
  }
}

/** Encodes a report to the leader, or its reply. */
export function encodeDigestReport({ index, digest, differs = false, lost = false }: DigestReport): Buffer {
  return Buffer.from(JSON.stringify({ index, digest, differs, lost }));
}

const DIGEST_REPORT = objectOf<DigestReport>({
  index: count,
  digest: string,
  differs: optional(boolean),
  lost: optional(boolean),
});

/** Decodes a report. Throws `PROTOCOL` if it is malformed. */
export function decodeDigestReport(body: Buffer): DigestReport {
  return decodeJson(body, DIGEST_REPORT, 'digest');
}
