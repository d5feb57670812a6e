/** The connections of one process, in place of the `Link` with its sockets. The `Network` carries their frames. */

import { HoldfastError } from '../../src/base/errors.ts';
import { limits } from '../../src/base/limits.ts';
import type { PeerLinks } from '../../src/cluster/worker/platform.ts';
import { type FrameKind, frameHeaderBytes, shardOfFrame, splitFrames } from '../../src/net/codec/frame.ts';
import { type Hello, zeroId } from '../../src/net/handshake.ts';
import type { LinkOptions } from '../../src/net/link.ts';
import { type LinkTarget, leadsTo } from '../../src/net/link-targets.ts';
import type { PeerConnection } from '../../src/net/peer-link.ts';
import type { Heartbeat, HeartbeatReply, MemberId } from '../../src/raft/types.ts';
import { check } from './checkers/violation.ts';
import type { Process } from './process.ts';
import type { World } from './world.ts';

/** The network, as one process sees it. */
export interface Routes {
  /** Returns the link of the process that listens at an address. A host name is resolved by the DNS cache of the caller. */
  linkAt(address: string): VirtualLink | undefined;
  /** Returns the IP address from which the packets of a process arrive. */
  hostOf(id: MemberId): string | undefined;
}

/**
 * Dials the targets of its process. As in a real handshake, both sides state their identity first and are connected later,
 * so a hello can be out of date. If one side ends a connection, the other side learns it only after a delay.
 */
export class VirtualLink implements PeerLinks {
  readonly id: MemberId;
  readonly queuedBytes = 0;
  readonly #world: World;
  readonly #process: Process;
  readonly #options: LinkOptions;
  readonly #routes: Routes | undefined;
  readonly #connected = new Map<MemberId, Hello>();
  /** By address: the real time before which it is not dialed again. */
  readonly #retryAt = new Map<string, number>();
  #targets: readonly LinkTarget[];
  /** Counts the calls of {@link keepOnly}, each of which ends the handshakes in progress. */
  #fences = 0;
  isListening = false;

  /** Without `routes`, the link dials nobody, because the `Network` connects all processes. */
  constructor(world: World, id: MemberId, process: Process, options: LinkOptions, routes?: Routes) {
    this.id = id;
    this.#world = world;
    this.#process = process;
    this.#options = options;
    this.#routes = routes;
    this.#targets = options.peers;
  }

  async start(): Promise<void> {
    this.isListening = true;
    if (this.#routes !== undefined) return this.#tick();
    // The first processes of a schedule start out connected.
    for (const { id, process } of this.#world.peers) {
      if (id === this.id || !process?.link?.isListening || !this.#world.network.isUp(this.id, id)) continue;
      this.greet(id);
      process.link.greet(this.id);
    }
  }

  async close(): Promise<void> {
    this.isListening = false;
    for (const id of [...this.#connected.keys()]) this.disconnect(id);
  }

  setPeers(targets: readonly LinkTarget[]): void {
    this.#targets = targets;
    this.#dialAll();
  }

  setTls(): void {}
  admitLocal(): void {}

  lastErrors(): Map<string, HoldfastError> {
    return new Map();
  }

  hostOf(id: MemberId): string | undefined {
    return this.#routes?.hostOf(id);
  }

  isUp(id: MemberId): boolean {
    return this.#connected.has(id);
  }

  #tick(): void {
    this.#dialAll();
    this.#process.clock.after(limits.linkRetryMsMax, () => this.#tick());
  }

  #dialAll(): void {
    if (this.#routes === undefined) return;
    const hellos = [...this.#connected.values()];
    for (const target of this.isListening ? this.#targets : []) {
      const isDue = this.#world.scheduler.now >= (this.#retryAt.get(target.address) ?? 0);
      if (isDue && !hellos.some((hello) => leadsTo(target, hello))) this.#dial(target);
    }
  }

  #reaches(other: VirtualLink): boolean {
    const replies = other.isListening && !other.#process.hasEnded && !other.#process.isPaused;
    return replies && !this.#world.network.isCut(this.id, other.id);
  }

  #roundTripMs(): number {
    return 2 * this.#world.random.around(this.#world.swarm.network.delayMs);
  }

  #dial({ name, address }: LinkTarget): void {
    const { network, scheduler } = this.#world;
    const other = this.#routes?.linkAt(address);
    if (other === undefined || other === this || !this.#reaches(other)) return;
    const [own, theirs] = [this.#options.hello(), other.#options.hello()];
    if (theirs.name !== name && theirs.incarnation !== own.incarnation) return;
    const fences = this.#fences + other.#fences;
    const tookMs = 2 * this.#roundTripMs();
    this.#retryAt.set(address, scheduler.now + tookMs + limits.linkRetryMsMin);
    this.#process.after(tookMs, 'io', () => {
      const isEnded = fences !== this.#fences + other.#fences || !this.isListening || !this.#reaches(other);
      if (isEnded || network.isUp(this.id, other.id) || this.isUp(other.id) || other.isUp(this.id)) return;
      const refused = other.#options.checkPeer(own);
      const refusal = refused && !refused.isMutual ? refused : (this.#options.checkPeer(theirs) ?? refused);
      if (refusal !== undefined) {
        this.#world.trace(() => `${this.id} and ${other.id} refuse each other: ${refusal.message}`);
        if (refusal.code !== 'IO') this.#retryAt.set(address, scheduler.now + limits.linkRefusedRetryMs);
        return;
      }
      const clone = [this, other].find(({ id }) => this.#world.peer(id).memberId !== id);
      // A process without a cluster counts no votes, so it may reach a copy at a reused address (rule I5). The `Network` cannot
      // carry that connection, so we drop it. A process that is connected to the original must refuse the copy (rule I6).
      const [third, { clusterId }] = clone === this ? [other, theirs] : [this, own];
      if (clone && clusterId === zeroId && !third.isUp(this.#world.peer(clone.id).memberId)) return;
      check(
        clone === undefined,
        'one process for each vote',
        () => `${clone?.id} connects with a copied directory`,
      );
      network.open(this.id, other.id);
      other.#process.enter('io', () => other.#up(this.id, own));
      this.#up(other.id, theirs);
    });
  }

  /** The `Network` has connected this process to another one. */
  greet(id: MemberId): void {
    // Standbys have no address. If they connected to each other, none could lend its logs (rule G11).
    if ([this.id, id].every((end) => this.#world.peer(end).sharesWith !== undefined)) return;
    const other = this.#world.peer(id).process?.link as VirtualLink;
    const hello = other.#options.hello();
    this.#process.enter('io', () => this.#up(id, hello));
  }

  /** The `Network` has closed a connection. */
  lost(id: MemberId): void {
    this.#process.enter('io', () => this.#down(id));
  }

  #up(id: MemberId, hello: Hello): void {
    if (!this.isListening) {
      this.#world.network.close(this.id, id);
      return;
    }
    this.#world.trace(() => `${this.id} is connected to ${id}`);
    this.#connected.set(id, hello);
    this.#options.onUp(id, hello);
  }

  #down(id: MemberId): void {
    if (!this.#connected.delete(id)) return;
    this.#world.trace(() => `${this.id} has lost ${id}`);
    this.#options.onDown(id, undefined);
  }

  /** Asks who runs at an address, as a status client does. A process that is cut off or paused lets the attempt time out. */
  probe(address: string): Promise<Hello> {
    return new Promise((resolve, reject) => {
      const fail = () => reject(new HoldfastError('IO', `no process replies at ${address}`));
      this.#process.after(this.#roundTripMs(), 'io', () => {
        const other = this.#routes?.linkAt(address);
        if (other === undefined) fail();
        else if (!this.#reaches(other)) this.#process.after(limits.linkHandshakeMs, 'timers', fail);
        else {
          const hello = other.#options.hello();
          this.#process.after(this.#roundTripMs(), 'io', () => resolve(hello));
        }
      });
    });
  }

  disconnect(id: MemberId): void {
    if (!this.isUp(id)) return;
    this.#world.network.closeAfter(this.id, id, this.#roundTripMs());
    this.#down(id);
  }

  keepOnly(ids: readonly MemberId[]): void {
    this.#fences++;
    for (const id of [...this.#connected.keys()]) if (!ids.includes(id)) this.disconnect(id);
  }

  /** Handles a frame that has arrived. */
  receive(from: MemberId, frame: Buffer): void {
    if (!this.isUp(from) || (this.#options.onBytes?.(from, frame, 0, frame.length) ?? 0) > 0) return;
    const kind = frame.readUInt8(5) as FrameKind;
    const body = Buffer.from(frame.subarray(frameHeaderBytes));
    this.#options.onFrame(from, { kind, shard: shardOfFrame(frame), body });
  }

  #canSend(to: MemberId): boolean {
    return this.isUp(to) && this.#world.network.isUp(this.id, to);
  }

  hasCapacity(to: MemberId, connection: PeerConnection): boolean {
    const { network, swarm } = this.#world;
    return this.#canSend(to) && network.backlog(this.id, to, connection) < swarm.network.queueBytesMax;
  }

  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean {
    if (!this.hasCapacity(to, connection)) return false;
    this.#world.sendFrame(this.id, to, connection, Buffer.from(frame));
    return true;
  }

  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean {
    if (!this.#canSend(to)) return false;
    for (const frame of splitFrames(Buffer.from(bytes.subarray(0, length))))
      this.#world.sendFrame(this.id, to, 'bulk', frame);
    return this.hasCapacity(to, 'bulk');
  }

  sendHeartbeat(shard: number, message: Heartbeat | HeartbeatReply): boolean {
    if (!this.#canSend(message.to)) return false;
    this.#world.sendMessage('control', shard, message);
    return true;
  }
}
