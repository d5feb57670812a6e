/** A platform that runs identical processes: it starts, closes and replaces them, and publishes their addresses. */
import { cpSync } from 'node:fs';
import { limits } from '../../../src/base/limits.ts';
import type { OpenAttempt } from '../../../src/cluster/app/open-attempt.ts';
import type { Failure } from '../../../src/cluster/protocol.ts';
import { splitAddress } from '../../../src/net/address.ts';
import type { PeerKind } from '../../../src/net/handshake.ts';
import type { LinkPeer } from '../../../src/net/link.ts';
import type { OpenOptions } from '../../../src/options/open.ts';
import { checkConnectedMajority } from '../checkers/stops.ts';
import { check } from '../checkers/violation.ts';
import type { Death } from '../disk.ts';
import { NEIGHBOUR_IDS, Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { Lineage } from './lineage.ts';
import { NameServer } from './name-server.ts';
import type { ListSwarm } from './swarm.ts';

/** The options in which the processes of a deployment can differ. */
export interface Spec {
  /** Default: `member`. No list has a replica. */
  readonly peerKind?: PeerKind;
  /** With a fixed list, the number in the name and the address of the process. Those above `processes` are unlisted. */
  readonly slot?: number;
  /** The slots in its fixed list. Default: all up to `processes`, and its own. */
  readonly slots?: readonly number[];
  /** Where a process with a slot listens, if not at the address of the slot. */
  readonly listen?: string;
  /** Another spelling of the address of its slot, which only this process lists and advertises. */
  readonly alias?: string;
  /** Whether it runs in another network, so that it cannot dial the members that its directory names. */
  readonly isRemote?: true;
}

const nameOfSlot = (slot: number) => `m${slot}`;
/** The address that a gateway gives to all packets that pass it. */
const GATEWAY = '10.9.9.9';

/** The processes of one schedule with a list of peers. */
export class Deployment {
  readonly swarm: ListSwarm;
  readonly names: NameServer;
  readonly lineage: Lineage;
  /** Called after a vote, a win or a bootstrap, when a fault is most likely to matter. */
  onRare: (peer: Peer) => void = () => {};
  /** If it is set, it checks and handles each fault of a store. */
  onFault: ((peer: Peer, failure: Failure) => void) | undefined;
  readonly #world: World;
  readonly #specs = new Map<Peer, Spec>();
  /** Of the running processes that listen, in both applications. */
  readonly #addresses: Map<Peer, string>;
  /** The application that has bootstrapped each cluster, by cluster id. */
  readonly #owners: Map<string, Deployment>;
  readonly #isNeighbour: boolean;
  /** One side of a partition. Processes that start are on the other side. */
  #isolated: readonly Peer[] = [];

  /** @param first - For the second application: the first one, whose platform it shares. */
  constructor(world: World, swarm: ListSwarm, first?: Deployment) {
    this.#world = world;
    this.swarm = swarm;
    this.#isNeighbour = first !== undefined;
    this.#addresses = first ? first.#addresses : new Map();
    this.#owners = first ? first.#owners : new Map();
    this.names = new NameServer(world, swarm, first?.names);
    this.lineage = new Lineage(world, this);
  }

  get running(): Peer[] {
    return [...this.#specs.keys()].filter(({ isAlive }) => isAlive);
  }

  /** The running processes that the list has, or soon will have. */
  get listed(): Peer[] {
    return this.running.filter((peer) => this.isListed(peer));
  }

  isListed(peer: Peer): boolean {
    const { peerKind, slot = 0 } = this.specOf(peer);
    return peerKind !== 'replica' && slot <= this.swarm.processes;
  }

  specOf(peer: Peer): Spec {
    return this.#specs.get(peer) ?? {};
  }

  /** Returns the process that listens at an address. */
  at(address: string): Peer | undefined {
    return [...this.#addresses].find(([peer, own]) => [own, this.specOf(peer).alias].includes(address))?.[0];
  }

  /** Returns the host and the zone of a process. Each host is in one zone. */
  placeOf(peer: Peer): { host: string; zone: string | undefined } {
    const { host } = splitAddress(this.#addresses.get(peer) ?? '10.0.0.0:1');
    const { zones } = this.swarm;
    return { host, zone: zones === 0 ? undefined : `z${Number(host.split('.')[3]) % zones}` };
  }

  /** Returns the options with which a process finds its peers. */
  optionsOf(peer: Peer): OpenOptions {
    const { isFixed, processes, voters, lagMs, dnsName, closeTimeoutMs } = this.swarm;
    const { peerKind, slot, slots, alias } = this.specOf(peer);
    const shared = {
      name: peer.name,
      autoHeal: true,
      replica: peerKind === 'replica',
      listen: this.#addresses.get(peer),
      zone: this.placeOf(peer).zone,
      ...(closeTimeoutMs !== undefined && { closeTimeoutMs }),
    };
    if (!isFixed)
      return { ...shared, peers: dnsName ? `${dnsName}:7000` : () => [], voters, listLagMs: lagMs };
    const all = Array.from({ length: processes }, (_, at) => at + 1);
    const named = (slots ?? [...all, slot ?? 1]).map((one) => this.#peerInSlot(one));
    const peers = Object.fromEntries(named.map(({ name, address }) => [name, address]));
    return { ...shared, peers: alias === undefined ? peers : { ...peers, [peer.name]: alias } };
  }

  #peerInSlot(slot: number): LinkPeer {
    const name = nameOfSlot(slot);
    return { name, address: `${this.swarm.hostNames ? `${name}.test` : `10.0.1.${slot}`}:7000` };
  }

  /** Returns the IP address that others see on their connections to a process. */
  sourceHostOf(peer: Peer): string | undefined {
    const address = this.#addresses.get(peer);
    return address && (this.swarm.hostNames?.hasNat ? GATEWAY : splitAddress(address).host);
  }

  /** Returns where a process that starts listens. With a host name, each start has a new IP address. */
  #newAddress({ slot, listen }: Spec): string {
    if (slot === undefined) return this.names.assign();
    const { address } = this.#peerInSlot(slot);
    return listen ?? (this.swarm.hostNames ? this.names.assignTo(address) : address);
  }

  /** Starts a process without data. */
  add(spec: Spec = {}): Peer {
    const peer = this.#create(spec);
    this.#start(peer);
    return peer;
  }

  /** Returns a host with a copy of the directory of `original`. Its process is not started. */
  clone(original: Peer, spec: Spec = {}): Peer {
    const clone = this.#create(spec, original);
    cpSync(original.disk.dir, clone.disk.dir, { recursive: true });
    clone.servedMs = original.servedMs;
    return clone;
  }

  /** Returns a further host. With `original`, its directory is going to be a copy of that peer's. */
  #create(spec: Spec, original?: Peer): Peer {
    const world = this.#world;
    const hosts = this.#isNeighbour ? world.neighbours : world.peers;
    const id = (this.#isNeighbour ? NEIGHBOUR_IDS : 0) + hosts.length + 1;
    const name = spec.slot === undefined ? (original?.name ?? `p${id}`) : nameOfSlot(spec.slot);
    const peer = new Peer(world, id, name, undefined, original?.hasDirectory ?? this.swarm.isCloned);
    peer.memberId = original?.memberId ?? id;
    peer.deployment = this;
    hosts.push(peer);
    this.#specs.set(peer, spec);
    return peer;
  }

  /** I5: a process stores the record of a cluster. The first one to do so has bootstrapped it. */
  joins(peer: Peer, clusterId: string): void {
    const owner = this.#owners.get(clusterId) ?? this;
    this.#owners.set(clusterId, owner);
    check(owner === this, 'own application', () => `${peer.id} joins the cluster of the other application`);
  }

  /** Starts a process in place of one that has ended, with its directory unless that is lost. */
  replace(peer: Peer): Peer {
    if (peer.isGone) return this.add(this.specOf(peer));
    this.#start(peer);
    return peer;
  }

  /** Makes the next attempt of an `open()`. A repair gives the directory a new member id, so its files move to a new host. */
  #retry(peer: Peer, attempt: OpenAttempt): void {
    this.crash(peer);
    peer.isGone ||= attempt.lost !== undefined;
    const next = peer.isGone ? this.#create(this.specOf(peer)) : peer;
    if (attempt.lost !== undefined) cpSync(peer.disk.dir, next.disk.dir, { recursive: true });
    this.#start(next, attempt);
  }

  #start(peer: Peer, attempt?: OpenAttempt): void {
    const world = this.#world;
    const { peerKind } = this.specOf(peer);
    if (peerKind !== 'replica') this.#addresses.set(peer, this.#newAddress(this.specOf(peer)));
    world.trace(() => `${peer.id} starts as ${peerKind ?? 'member'} at ${this.#addresses.get(peer)}`);
    for (const { id } of [...world.peers, ...world.neighbours]) world.network.close(peer.id, id);
    if (!this.#isolated.includes(peer)) for (const other of this.#isolated) this.cut(peer, other);
    const process = peer.start(attempt);
    process.opened
      .then((outcome) => {
        if (process.hasEnded || outcome === 'ended') return;
        world.trace(() => `${peer.id} is ${outcome}`);
        if (outcome === 'open') return peer.isNeighbour ? undefined : world.startCallers(peer, process);
        this.#retry(peer, process.nextAttempt as OpenAttempt);
      })
      .catch((error) => world.failed(error));
  }

  /** Ends a process at once. What it has sent can still arrive, until the other ends notice that it is gone. */
  crash(peer: Peer, death: Death = 'kill'): void {
    const { random, swarm } = this.#world;
    const { resets, noticeMs, delayMs } = swarm.network;
    const afterMs = () => Math.min(limits.linkSilenceMs, random.around(resets ? delayMs : noticeMs));
    this.#end(peer, death, true, afterMs);
  }

  /** Closes the store of a process, and ends it. Never resolves if the process crashes meanwhile. */
  async close(peer: Peer): Promise<void> {
    const { process } = peer;
    this.#world.trace(() => `${peer.id} closes`);
    const unsafe = await process?.close();
    if (process?.hasEnded) return;
    check(unsafe === undefined || !this.swarm.isFaultless, 'safe close', () => `${peer.id}: ${unsafe}`);
    if (this.swarm.isFaultless) checkConnectedMajority(this.#world, peer, 'close()');
    this.#end(peer, 'kill', unsafe !== undefined, () => 2 * this.#world.swarm.network.delayMs);
  }

  #end(peer: Peer, death: Death, isCrash: boolean, noticedAfterMs: () => number): void {
    const { network, peers, neighbours } = this.#world;
    if (!peer.isAlive) return;
    this.#world.trace(() => `${peer.id} ${isCrash ? 'crashes' : 'has closed'}`);
    if (!peer.isNeighbour) this.lineage.ends(peer, isCrash);
    peer.end(peer.hasDirectory && peer.process?.run?.membership.hasCluster ? death : 'kill');
    peer.isGone = !peer.hasDirectory;
    for (const { id } of [...peers, ...neighbours])
      if (network.isUp(peer.id, id)) network.closeAfter(peer.id, id, noticedAfterMs());
    this.names.release(this.#addresses.get(peer) ?? '');
    this.#addresses.delete(peer);
  }

  /** Handles the fault of a store. If the process had to be faulted, its application exits, and this returns true. */
  faulted(peer: Peer, failure: Failure): boolean {
    this.onFault?.(peer, failure);
    if (this.onFault !== undefined) return true;
    if (!this.lineage.expects(peer, failure)) return false;
    this.#world.trace(() => `${peer.id} is faulted: ${failure.code}`);
    const { process } = peer;
    this.#world.scheduler.after(0, () => {
      if (process?.hasEnded) return;
      this.crash(peer);
      if (!process?.isClosing) this.replace(peer);
    });
    return true;
  }

  cut(one: Peer, other: Peer): void {
    this.#world.network.cut(one.id, other.id);
    this.#world.network.cut(other.id, one.id);
  }

  /** Separates these processes from all others, also from those that start later. */
  isolate(...side: Peer[]): void {
    this.#isolated = [...this.#isolated, ...side];
    for (const one of side) for (const other of this.running) if (!side.includes(other)) this.cut(one, other);
  }

  heal(): void {
    this.#isolated = [];
    this.#world.network.heal();
  }
}
