import { deferred, within } from '../../../base/wait.ts';
import { FrameKind } from '../../../net/codec/frame.ts';
import type { WorkerSettings } from '../../../options/open.ts';
import type { MemberId, ReadState } from '../../../raft/types.ts';
import { ACK_TIMEOUT_MS } from '../../snapshot/outgoing-transfer.ts';
import type { Network } from '../../transport.ts';
import { failureReplyOf, LeaderSave, type LeaderSaveDeps } from './leader-save.ts';
import {
  decodeSaveReply,
  decodeSaveRequest,
  encodeSaveReply,
  encodeSaveRequest,
  pauseMsMax,
  replyOf,
  type SaveReply,
  type SaveRequest,
} from './save-frames.ts';

/** Chunks are sent only while the connection's backlog is below this, so they delay log entries only briefly. */
const CONNECTION_BYTES_MAX = 2 * 1024 * 1024;

/** Dependencies of {@link SaveRequests}. */
export interface SaveRequestsDeps extends LeaderSaveDeps {
  readonly self: MemberId;
  readonly network: Pick<Network, 'connected' | 'hasCapacity' | 'send'>;
  readonly settings: Pick<WorkerSettings, 'self' | 'timeoutMs' | 'failFast'>;
}

/** A save that this process is serving as the shard's leader. */
interface Served {
  readonly from: MemberId;
  readonly save: LeaderSave;
  /** Cancels the timer that aborts the save if the saving process goes silent. */
  cancelTimer: () => void;
}

/**
 * Both ends of the save protocol for one shard: sends this process's requests to the leader, and answers requests when
 * this process is the leader (rule H12).
 */
export class SaveRequests {
  readonly #deps: SaveRequestsDeps;
  /** The saves that this process is handling as the shard's leader, keyed by attempt id, oldest first. */
  readonly #served = new Map<number, Served>();
  /** The saves that have ended, but still use the keys or a file. */
  readonly #ending = new Set<Promise<void>>();
  /** This process's in-flight requests, keyed by {@link SaveRequest.serial}. */
  readonly #asked = new Map<number, { readonly to: MemberId; readonly settle: (reply: SaveReply) => void }>();
  #serial = 0;
  #isClosed = false;

  constructor(deps: SaveRequestsDeps) {
    this.#deps = deps;
  }

  /** Whether a save may be reading the keyspace. The shard must not be dropped meanwhile. */
  get isBusy(): boolean {
    return this.#served.size > 0 || this.#ending.size > 0;
  }

  /** The leader that this process knows, or 0. */
  get leader(): MemberId {
    return this.#deps.driver.raft.leader;
  }

  /** The options that decide how long a save waits for a leader. */
  get settings(): Pick<WorkerSettings, 'timeoutMs' | 'failFast'> {
    return this.#deps.settings;
  }

  /** Returns the name of this process or of a connected one. */
  nameOf(id: MemberId): string {
    const { self, settings, network } = this.#deps;
    return (id === self ? settings.self : network.connected.get(id))?.name ?? 'its leader';
  }

  /** Sends a request. A lost connection or a missing reply counts as a refusal. */
  ask(to: MemberId, unnumbered: Omit<SaveRequest, 'serial'>): Promise<SaveReply> {
    const { driver, clock } = this.#deps;
    const serial = ++this.#serial;
    // The other leaders pause for at most `pauseMsMax`, so waiting longer is pointless. A `read` gets more time,
    // because its chunk can queue behind those of all other shards.
    const timeoutMs = unnumbered.step === 'read' ? ACK_TIMEOUT_MS : pauseMsMax(driver.raft);
    const { promise, resolve: settle } = deferred<SaveReply>();
    const onLate = () => replyOf('refused', 'it did not reply in time');
    const reply = within(promise, timeoutMs, { clock, onLate });
    this.#asked.set(serial, { to, settle });
    if (!this.tell(to, { ...unnumbered, serial })) settle(replyOf('refused', 'it is not connected'));
    return reply.finally(() => this.#asked.delete(serial));
  }

  /** Sends a request without waiting for a reply. Returns false if it cannot be sent. */
  tell(to: MemberId, request: SaveRequest): boolean {
    const { shard, self, network, clock } = this.#deps;
    if (this.#isClosed) return false;
    if (to !== self) return network.send(to, 'control', encodeSaveRequest(shard, request));
    clock.defer(() => this.#serve(self, request));
    return true;
  }

  /** Handles a frame. Returns false if it does not belong to a save. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): boolean {
    if (kind === FrameKind.saveRequest) this.#serve(from, decodeSaveRequest(body));
    else if (kind === FrameKind.saveReply) {
      const reply = decodeSaveReply(body);
      const asked = this.#asked.get(reply.serial);
      if (asked?.to === from) asked.settle(reply);
    } else return false;
    return true;
  }

  /** Handles the replies of the Raft core to read barriers. */
  advanced(reads: readonly ReadState[]): void {
    for (const { save } of this.#served.values()) save.advanced(reads);
  }

  /**
   * Aborts a disconnected peer's saves, so that writes never wait for a crashed process, and fails the requests sent to
   * it.
   */
  peerDown(peer: MemberId): void {
    for (const [id, { from }] of this.#served) if (from === peer) this.#end(id);
    for (const { to, settle } of this.#asked.values())
      if (to === peer) settle(replyOf('refused', 'its connection was closed'));
  }

  /** Aborts all saves. Resolves once their background threads have stopped reading the keyspace. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const id of this.#served.keys()) this.#end(id);
    for (const { settle } of this.#asked.values()) settle(replyOf('failed', 'CLOSED the store is closed'));
    await Promise.all(this.#ending);
  }

  #serve(from: MemberId, request: SaveRequest): void {
    const { shard, self, network } = this.#deps;
    const { save, step, serial } = request;
    if (this.#isClosed) return;
    if (step === 'end') {
      this.#end(save);
      return;
    }
    void this.#step(from, request)
      .catch(failureReplyOf)
      .then((reply) => {
        if (from === self) this.#asked.get(serial)?.settle(reply);
        else network.send(from, step === 'read' ? 'bulk' : 'control', encodeSaveReply(shard, serial, reply));
      });
  }

  async #step(from: MemberId, { save: id, step, version, compress }: SaveRequest): Promise<SaveReply> {
    const { self, network, clock } = this.#deps;
    const served = step === 'prepare' ? this.#begin(from, id) : this.#served.get(id);
    if (served === undefined) return replyOf('refused', 'it has ended its part of the save');
    const { save } = served;
    served.cancelTimer();
    served.cancelTimer = clock.after(ACK_TIMEOUT_MS, () => this.#end(id));
    if (step === 'prepare') return this.#prepare(id, save);
    if (step === 'pause') return save.pause({ version, compress });
    if (step === 'resume') return save.resume();
    const hasRoom = from === self || network.hasCapacity(from, 'bulk', CONNECTION_BYTES_MAX);
    return hasRoom ? save.read() : replyOf('wait');
  }

  #begin(from: MemberId, id: number): Served {
    return this.#served.getOrInsertComputed(id, () => ({
      from,
      save: new LeaderSave(this.#deps),
      cancelTimer: () => {},
    }));
  }

  #prepare(id: number, save: LeaderSave): SaveReply {
    // Two saves pausing concurrently would each get the snapshots of some shards, and both would have to restart. So
    // the leader of shard 0 admits one save at a time. If every leader did that, two saves could deadlock.
    const first = [...this.#served].find(([, other]) => other.save.leads && !other.save.hasSnapshot)?.[0];
    const mustWait = this.#deps.shard === 0 && save.leads && first !== id;
    const reply = mustWait ? replyOf('wait') : save.prepare();
    // Discard the state so that the next `prepare` starts afresh: this process may have been elected by then.
    if (reply.state === 'refused') this.#end(id);
    return reply;
  }

  #end(id: number): void {
    const served = this.#served.get(id);
    if (served === undefined) return;
    this.#served.delete(id);
    served.cancelTimer();
    const ending = served.save.end().finally(() => this.#ending.delete(ending));
    this.#ending.add(ending);
  }
}
