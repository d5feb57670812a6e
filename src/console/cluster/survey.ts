/** Asks the store and the other peers for their state. No question needs a majority, and none has an effect. */

import { tagOf } from '../../base/error-tags.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { within } from '../../base/wait.ts';
import type { Cluster } from '../../engine/engine.ts';
import type { MemberReply } from '../../engine/member-requests.ts';
import { connectClient, type StatusClient } from '../../net/status-client.ts';
import { readStatus } from '../../status/read-status.ts';
import type { PeerStatus, StoreStatus } from '../../status/status.ts';
import type { StoreMetrics } from '../../store/monitoring/metrics.ts';
import type { Inside } from '../access.ts';
import { Latest } from './latest.ts';

/** A peer that has not replied within this time is shown as down. */
const REPLY_MS_MAX = 2_000;
/** How long each step of a survey waits. Later replies count for the next survey. */
export const PATIENCE_MS = 100;

/** A connection for status requests to another peer, as `holdfast status` has. */
class Remote extends Latest<StoreStatus> {
  readonly #closing = new AbortController();
  #client: StatusClient | undefined;

  /** Whether the last request has failed for lack of a reply. The connections of a frozen process stay open for a while. */
  get isFrozen(): boolean {
    return codeOf(this.failure) === 'TIMEOUT' || tagOf(this.failure) === 'noHandshake';
  }

  ask(address: string, cluster: Cluster): Promise<void> {
    const { signal } = this.#closing;
    return this.refresh(async () => {
      try {
        this.#client ??= await connectClient(address, cluster.credentials(), REPLY_MS_MAX, { signal });
        signal.throwIfAborted();
        return readStatus(address, await this.#client.status());
      } catch (error) {
        void this.#client?.close();
        this.#client = undefined;
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#client?.close();
  }
}

/** What is known about one store and its cluster. */
export class Survey {
  readonly inside: Inside;
  readonly #metrics = new Latest<StoreMetrics>();
  readonly #status = new Latest<StoreStatus>();
  readonly #stops = new Latest<Map<string, MemberReply>>();
  /** By address. */
  readonly #remotes = new Map<string, Remote>();

  constructor(inside: Inside) {
    this.inside = inside;
  }

  get metrics(): StoreMetrics | undefined {
    return this.#metrics.value;
  }

  /** The status of this peer, or of the peer of a light client. */
  get #own(): StoreStatus | undefined {
    // A call of a light client without a connection waits, so its last status would stay on the screen.
    if (this.inside.engine.remote?.connections === 0) return undefined;
    return this.#status.value ?? (this.active ?? this.metrics)?.cluster;
  }

  /** The metrics of the process that has the lock of the directory, if that is another one. It speaks for this peer (rule W8). */
  get active(): StoreMetrics | undefined {
    return this.metrics?.otherProcesses?.find(({ cluster }) => cluster?.shards.length && !cluster.isStandby);
  }

  /** The peers as this one sees them. A frozen process counts as down, although its connections are still open. */
  get peers(): PeerStatus[] {
    return (this.#own?.peers ?? []).map((peer) => {
      const remote = this.#remotes.get(peer.address);
      return remote?.isFrozen ? { ...peer, isConnected: false, error: messageOf(remote.failure) } : peer;
    });
  }

  /** Whether this is the process that has reported {@link peers}. During a deployment, another one can have the same name. */
  isReporter({ name, address, isConnected }: PeerStatus): boolean {
    return isConnected && name === this.#own?.name && address === this.#own.address;
  }

  /** Returns the status that a peer has reported about itself. */
  statusOf(peer: PeerStatus): StoreStatus | undefined {
    return this.isReporter(peer) ? this.#own : this.#remotes.get(peer.address)?.value;
  }

  /** Whether each shard would keep a majority without this peer. */
  stopOf({ name }: PeerStatus): MemberReply | undefined {
    return this.#stops.value?.get(name);
  }

  async refresh(): Promise<void> {
    const { store, engine } = this.inside;
    const own = [this.#metrics.refresh(() => store.metrics())];
    // Without a connection, the call of a light client would wait, and delay the `close()` of its store.
    if (engine.cluster === undefined && engine.status && engine.remote?.connections !== 0)
      own.push(this.#status.refresh(() => store.status()));
    // The first line of a page should be complete, even if the machine is slow.
    const patienceMs = this.metrics === undefined ? REPLY_MS_MAX : PATIENCE_MS;
    await within(Promise.all(own), patienceMs);
    if (engine.cluster !== undefined) await within(Promise.all(this.#askOthers(engine.cluster)), patienceMs);
  }

  #askOthers(cluster: Cluster): Promise<void>[] {
    const peers = this.#own?.peers ?? [];
    // Only connected peers are asked. An attempt with a wrong secret would be logged by the other side each time.
    const others = peers.filter((peer) => peer.isConnected && peer.address !== '' && !this.isReporter(peer));
    for (const [address, remote] of this.#remotes) {
      if (others.some((peer) => peer.address === address)) continue;
      void remote.close();
      this.#remotes.delete(address);
    }
    const replies = others.map(({ address }) => {
      const remote = this.#remotes.getOrInsertComputed(address, () => new Remote());
      return remote.ask(address, cluster);
    });
    // The action `stop` only reads the reports of the leaders. It reserves nothing, and it asks no other process.
    const mayStop = async ({ name }: PeerStatus) =>
      [name, await cluster.changeMembers({ action: 'stop', name })] as const;
    return [...replies, this.#stops.refresh(async () => new Map(await Promise.all(peers.map(mayStop))))];
  }

  async close(): Promise<void> {
    await Promise.all([...this.#remotes.values()].map((remote) => remote.close()));
  }
}
