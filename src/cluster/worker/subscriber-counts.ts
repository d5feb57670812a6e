import { protocolError } from '../../base/errors.js';
import { type NativeSubscriber, Topic } from '../../native/addon-subscriber.js';
import { wakeUpSocket } from '../../native/wake-up-socket.js';
import { beginFrame, endFrame, FrameKind, noShard } from '../../net/codec/frame.js';
import type { MemberId } from '../../raft/types.js';
import type { ConnectedPeer, Network } from '../transport.js';

const HEADER_BYTES = 12;
/** No more subscriber counts are added to a frame once it reaches this size. */
const FRAME_BYTES = 64 * 1024;

/** The topic byte followed by the channel or pattern name, as a latin1 string. */
type Name = string;

interface Counts {
  /** The number of subscribers in the sending process. */
  readonly own: number;
  /** The number of subscribers in the other replicas that the sender is connected to. */
  readonly relayed: number;
}

interface Remote {
  readonly isReplica: boolean;
  readonly counts: Map<Name, Counts>;
  /** The channels and patterns whose subscriber counts still have to be sent to this peer. */
  readonly unsent: Set<Name>;
}

/** Decodes the body of a frame. Throws a `PROTOCOL` error if it is malformed. */
export function decodeCounts(body: Buffer): Map<Name, Counts> {
  const counts = new Map<Name, Counts>();
  for (let at = 0; at < body.length; ) {
    const start = at + HEADER_BYTES;
    const end = start < body.length ? start + body.readUInt32LE(at + 8) : start;
    if (end === start || end > body.length || body.readUInt8(start) > Topic.shardChannel) {
      throw protocolError(`malformed subscriber counts at offset ${at}`);
    }
    counts.set(body.toString('latin1', start, end), {
      own: body.readUInt32LE(at),
      relayed: body.readUInt32LE(at + 4),
    });
    at = end;
  }
  return counts;
}

/**
 * Exchanges subscriber counts with the other processes, for `PUBLISH` and `PUBSUB`. A process's counts are dropped when
 * it disconnects. Replicas are not connected to each other, so members relay the sum of their counts.
 *
 *     body: (u32 own | u32 relayed | u32 length | u8 topic | name)*
 */
export class SubscriberCounts {
  readonly #network: Pick<Network, 'hasCapacity' | 'send'>;
  readonly #subscriber: NativeSubscriber;
  readonly #own = new Map<Name, number>();
  readonly #remotes = new Map<MemberId, Remote>();

  constructor(keyspaces: readonly number[], network: Pick<Network, 'hasCapacity' | 'send'>) {
    this.#network = network;
    // If the wake-up socket fails, changes are merely delayed until the next periodic `send`.
    this.#subscriber = wakeUpSocket.subscriber(keyspaces, { ready: () => this.send(), failed: () => {} });
    this.send();
  }

  up({ id, peerKind }: ConnectedPeer): void {
    this.down(id);
    const isReplica = peerKind === 'replica';
    const relayed = isReplica ? this.#replicas().flatMap(({ counts }) => [...counts.keys()]) : [];
    this.#remotes.set(id, {
      isReplica,
      counts: new Map(),
      unsent: new Set([...this.#own.keys(), ...relayed]),
    });
    this.send();
  }

  down(id: MemberId): void {
    const remote = this.#remotes.get(id);
    this.#remotes.delete(id);
    if (remote !== undefined) this.#changed(remote, remote.counts.keys());
  }

  received(from: MemberId, body: Buffer): void {
    const remote = this.#remotes.get(from);
    if (remote === undefined) return;
    const received = decodeCounts(body);
    const changed: Name[] = [];
    for (const [name, counts] of received) {
      const { own = 0, relayed = 0 } = remote.counts.get(name) ?? {};
      if (counts.own !== own || counts.relayed !== relayed) changed.push(name);
      if (counts.own + counts.relayed === 0) remote.counts.delete(name);
      else remote.counts.set(name, counts);
    }
    this.#changed(remote, changed);
  }

  /** Sends the changed counts. Must also be called periodically, to retry on connections that were full. */
  send(): void {
    for (const { topic, name: bytes, count } of this.#subscriber.takeCounts()) {
      const name = String.fromCharCode(topic) + bytes.toString('latin1');
      if (count === 0) this.#own.delete(name);
      else this.#own.set(name, count);
      for (const { unsent } of this.#remotes.values()) unsent.add(name);
    }
    for (const [id, remote] of this.#remotes) {
      while (remote.unsent.size > 0 && this.#network.hasCapacity(id, 'bulk')) {
        if (!this.#sendFrame(id, remote)) break;
      }
    }
  }

  close(): void {
    this.#remotes.clear();
    wakeUpSocket.close(this.#subscriber);
  }

  #replicas(except?: Remote): Remote[] {
    return [...this.#remotes.values()].filter((remote) => remote.isReplica && remote !== except);
  }

  /**
   * Recomputes the total subscriber counts of these channels or patterns after the peer `origin` changed its counts.
   * Replicas are not connected to each other, so one replica's change is also relayed to the others.
   */
  #changed(origin: Remote, names: Iterable<Name>): void {
    const remotes = [...this.#remotes.values()];
    const receivers = origin.isReplica ? this.#replicas(origin) : [];
    for (const name of names) {
      // Every member relays the sum over the same replicas, so take the maximum. Adding the values would count each
      // subscriber several times.
      const relayed = Math.max(0, ...remotes.map(({ counts }) => counts.get(name)?.relayed ?? 0));
      const bytes = Buffer.from(name.slice(1), 'latin1');
      this.#subscriber.setRemoteCount(name.charCodeAt(0) as Topic, bytes, sumOf(remotes, name) + relayed);
      for (const { unsent } of receivers) unsent.add(name);
    }
    this.send();
  }

  /** Returns whether the connection has accepted the frame. */
  #sendFrame(id: MemberId, remote: Remote): boolean {
    const names: Name[] = [];
    let bytes = 0;
    for (const name of remote.unsent) {
      names.push(name);
      bytes += HEADER_BYTES + name.length;
      if (bytes >= FRAME_BYTES) break;
    }
    const others = remote.isReplica ? this.#replicas(remote) : [];
    const frame = beginFrame(FrameKind.subscribers, noShard, bytes);
    for (const name of names) {
      frame.u32(this.#own.get(name) ?? 0).u32(sumOf(others, name));
      frame.u32(name.length).bytes(Buffer.from(name, 'latin1'));
    }
    if (!this.#network.send(id, 'bulk', endFrame(frame))) return false;
    for (const name of names) remote.unsent.delete(name);
    return true;
  }
}

function sumOf(remotes: readonly Remote[], name: Name): number {
  return remotes.reduce((sum, { counts }) => sum + (counts.get(name)?.own ?? 0), 0);
}
