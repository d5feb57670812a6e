/**
 * Detects peers whose data has diverged although they applied the same log entries (rule D6).
 *
 * The leader periodically appends a comparison entry. Each peer that applies the entry sends the leader a digest of one
 * part of its keyspace. A peer that disagrees with the majority must not serve reads or snapshots, so its store is
 * faulted. `native/src/keyspace/comparison.rs` selects the part, and `shard/digests.ts` sends the reports.
 */

import { HoldfastError } from '../base/errors.ts';
import { boolean, count, objectOf, optional, string } from '../base/json-shape.ts';
import { decodeJson } from '../net/codec/json-body.ts';
import { majority } from '../raft/quorum.ts';
import type { LogIndex, MemberId } from '../raft/types.ts';

/** Log entries between two digest comparisons. Each does bounded work, so the overhead per entry is constant. */
export const COMPARE_EVERY_ENTRIES = 1024;
/** Maximum number of digest comparisons for which reports are collected. The oldest one is dropped first. */
const OPEN_MAX = 8;

/** A peer's digest of part of its keyspace at log index `index`, or the leader's verdict on that peer. */
export interface DigestReport {
  readonly index: LogIndex;
  readonly digest: string;
  /** Set by the leader: the recipient's digest differs from the majority's. */
  readonly differs?: boolean;
  /** Set by the leader: the recipient has lost an entry that it had acknowledged (rule I4). */
  readonly lost?: boolean;
}

/** This peer's data differs from the majority's, although both applied the same entries. */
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

/** The error message for a peer that has applied an entry which is missing from the leader's log (rule P4). */
export const LOST_COMMIT =
  'this peer has applied writes that the cluster has lost. The cause can be a crash of most voters without dir, ' +
  "or a power failure with fsync: 'everysec'. " +
  'When it is opened again, it copies the data from the others';

/** Collects digest reports on the leader, by log index. */
export class Comparisons {
  readonly #open = new Map<LogIndex, Map<MemberId, string>>();

  /**
   * Records a peer's digest, and returns the peers that disagree with a majority of the voters. Returns an empty array
   * until a majority agrees, because until then any peer could be the wrong one, including the leader.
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

  /** Discards all collected reports. Called when the leader changes. */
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

export const DIGEST_REPORT = objectOf<DigestReport>({
  index: count,
  digest: string,
  differs: optional(boolean),
  lost: optional(boolean),
});

/** Decodes a report. Throws `PROTOCOL` if it is malformed. */
export function decodeDigestReport(body: Buffer): DigestReport {
  return decodeJson(body, DIGEST_REPORT, 'digest');
}
