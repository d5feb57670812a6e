/**
 * A shard on a witness, which has a log and a vote but no keys (section 2.18). Its snapshots contain only the
 * members and the clocks. It writes all of them itself, and has no code to send one.
 */
import { messageOf } from '../../kinds.js';
import { FrameKind } from '../../net/codec/frame.js';
import { decodeJson } from '../../net/codec/json-body.js';
import {
  decodeSnapshotOffer,
  encodeSnapshotAck,
  encodeSnapshotOffer,
} from '../../net/codec/snapshot-codec.js';
import type { Entry, MemberId, SnapshotMark } from '../../raft/types.js';
import { asBuffer, encodeTime, type SessionId, timeOf } from '../entry-payload.js';
import { witnessBytes } from '../shard/compaction.js';
import type { GroupTime } from '../shard/group-clock.js';
import type { ShardHost } from '../shard/shard-host.js';
import { type Outcomes, Replica } from '../shard/state-machine.js';
import type { SnapshotsDeps } from '../snapshot/snapshot-deps.js';
import type { SnapshotState } from '../snapshot/snapshot-store.js';
import { RETRY_MS } from '../snapshot/snapshots.js';

/** Dependencies of {@link WitnessSnapshots} and {@link offerMark}. */
export interface WitnessDeps extends SnapshotsDeps {
  readonly host: ShardHost;
}

/** The state that a witness receives with a mark. */
type MarkState = Pick<SnapshotState, 'configuration' | 'time'>;

/** W1: applies the cluster version and the clocks of each entry, and none of its requests. */
export class WitnessReplica extends Replica {
  override apply(entry: Entry, own: SessionId): Outcomes | 'pending' {
    const time = entry.kind === 'normal' ? timeOf(entry.data) : undefined;
    const data = time === undefined ? entry.data : encodeTime(asBuffer(entry.data).readUInt16LE(0), time);
    return super.apply({ ...entry, data }, own);
  }

  /** The empty keyspace is never read. */
  override publishReady(): void {}
}

/** W4: sends the start of the leader's log to a witness that lacks it, as a snapshot without bytes. */
export function offerMark(deps: WitnessDeps, to: MemberId, time: GroupTime): void {
  const { shard, self: from, host, transport, clock } = deps;
  const { raft } = host;
  const mark = raft.base;
  const state: MarkState = { configuration: raft.configurationAt(mark.index), time };
  const header = Buffer.from(JSON.stringify(state));
  const offer = { transfer: 0, from, term: raft.status().term, mark, sizeBytes: 0, header };
  if (transport.snapshot(to, encodeSnapshotOffer(shard, offer))) raft.snapshotSent(clock.now(), to, mark);
  else raft.snapshotFailed(clock.now(), to, mark);
}

/** Moves the start of a witness's log: when the log has grown (W3), and to the mark of a leader (W4). */
export class WitnessSnapshots {
  readonly #deps: WitnessDeps;
  readonly #closing = new AbortController();
  /** The mark that the Raft core has accepted, until it is durable. */
  #accepted: { readonly mark: SnapshotMark; readonly state: MarkState } | undefined;
  #working: Promise<void> | undefined;
  #retryAtMs = 0;

  constructor(deps: WitnessDeps) {
    this.#deps = deps;
  }

  /** Starts the next snapshot, if one is due. */
  tick(): void {
    const { log, machine, logBytesMax, clock } = this.#deps;
    if (this.#closing.signal.aborted || this.#working !== undefined || clock.now() < this.#retryAtMs) return;
    if (this.#accepted !== undefined) this.#run(this.#install(this.#accepted.mark, this.#accepted.state));
    else if (log.bytes > logBytesMax && machine.applied > log.mark.index) this.#run(this.#compact());
  }

  /**
   * Sends nothing, because a witness has no keys. A follower that needs a snapshot waits for a leader with
   * data (rule W4).
   */
  send(_to: MemberId): void {}

  /** No transfer depends on a connection. */
  peerDown(_peer: MemberId): void {}

  /** Handles the offer of a leader. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): void {
    if (kind !== FrameKind.snapshotOffer) return;
    const { shard, host, transport, clock } = this.#deps;
    const { transfer, term, mark, sizeBytes, header } = decodeSnapshotOffer(body);
    // A snapshot with bytes is meant for a copy. The leader knows the role only of a connected process, and
    // may have started this transfer before the witness connected.
    if (sizeBytes > 0) {
      const ack = { transfer, offset: 0, creditBytes: 0, reason: 'this peer is a witness' };
      transport.snapshot(from, encodeSnapshotAck(shard, { ...ack, state: 'refused' }));
      return;
    }
    // If the log contains the mark, the offer is not needed. Installing it would remove the entries before
    // the mark, which a copy may still need from this witness after the leader has failed (rule W4).
    if (term < host.raft.status().term || host.raft.termAt(mark.index) === mark.term) return;
    const state = decodeJson(header) as MarkState;
    if (host.raft.installSnapshot(clock.now(), mark) !== 'refused') this.#accepted = { mark, state };
  }

  /** Resolves when no file is in use any more. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#working;
  }

  async #compact(): Promise<void> {
    const { host, log, machine, logBytesMax, guard } = this.#deps;
    const { raft } = host;
    const index = raft.lowestIndexWithin(machine.applied, witnessBytes(logBytesMax));
    const term = raft.termAt(index);
    if (term !== undefined && index > log.mark.index) {
      await this.#store({ index, term }, { ...machine.save(), configuration: raft.configurationAt(index) });
      guard(() => raft.compact(index));
    }
    await this.#removeOldFiles();
  }

  async #install(mark: SnapshotMark, received: MarkState): Promise<void> {
    const { host, machine, guard } = this.#deps;
    const state = { ...machine.save(), ...received };
    await this.#store(mark, state);
    this.#accepted = undefined;
    guard(() => {
      machine.restore(mark, state);
      host.snapshotLoaded(mark, state);
    });
    await this.#removeOldFiles();
  }

  /** S2: the file is durable before the log refers to it. */
  async #store(mark: SnapshotMark, state: SnapshotState): Promise<void> {
    const { store, log, machine } = this.#deps;
    if (store.isDurable) await store.save(machine.id, () => ({ mark, state }), this.#closing.signal);
    await log.setMark(mark);
  }

  #removeOldFiles(): Promise<void> {
    const { store, log } = this.#deps;
    log.compact(log.mark.index);
    return store.keepOnly(log.mark);
  }

  #run(work: Promise<void>): void {
    const { shard, clock, failed } = this.#deps;
    const report = (error: unknown) => {
      if (this.#closing.signal.aborted) return;
      this.#retryAtMs = clock.now() + RETRY_MS;
      const message = `a snapshot of shard ${shard}: ${messageOf(error)}`;
      failed({ code: 'IO', message: `${message}; the next try is in ${RETRY_MS / 1000} s` });
    };
    this.#working = work.catch(report).finally(() => {
      this.#working = undefined;
    });
  }
}
