/**
 * The parts of a process that find its cluster: the real `Sockets`, `Membership`, list of peers and roll call. This file
 * connects them as `src/cluster/worker/worker.ts` does, and opens and closes the store as `src/cluster/app/peer.ts` does.
 */

import { limits } from '../../../src/base/limits.js';
import { DiscoveredList } from '../../../src/cluster/discovery/discovered-list.js';
import { FixedList } from '../../../src/cluster/discovery/peer-list.js';
import { failureOf } from '../../../src/cluster/failure.js';
import { bootstrapOf } from '../../../src/cluster/members/bootstrap.js';
import { joined, type LifeCycleDeps, leave } from '../../../src/cluster/members/life-cycle.js';
import { Membership, type MembershipDeps } from '../../../src/cluster/members/membership.js';
import { withPlacement } from '../../../src/cluster/partial/bootstrap.js';
import { OWN_ROWS } from '../../../src/cluster/partial/vote-rules.js';
import { recoverableMembership } from '../../../src/cluster/partial/worker/recovery.js';
import type { PeerInfo, WorkerSetup } from '../../../src/cluster/protocol.js';
import type { RollCallShard } from '../../../src/cluster/roll-call/roll-call.js';
import { Sockets, type SocketsOwner } from '../../../src/cluster/worker/sockets.js';
import type { SocketsPlatform } from '../../../src/cluster/worker/sockets-platform.js';
import { recoverSurvivor, type Survivor } from '../../../src/cluster/worker/survivor.js';
import { type BootstrapRecord, Identity, readName } from '../../../src/disk/identity.js';
import type { Served } from '../../../src/net/handshake.js';
import { type Member, memberOf } from '../../../src/raft/configuration.js';
import type { MemberId } from '../../../src/raft/types.js';
import type { Peer } from '../peer.js';
import { type Process, TIMEOUT_MS } from '../process.js';
import type { World } from '../world.js';
import type { Deployment } from './deployment.js';
import { type Routes, VirtualLink } from './link.js';

const BOOTSTRAP_AFTER_MS = 200;
const READY_POLL_MS = 20;
/** C15: a replica that is opening starts again after this time without the voters of its cluster. */
const ORPHANED_MS = 3_000;

/** One run of a process that starts with nothing but its options, and its directory if it has one. */
export class ListedProcess {
  readonly sockets: Sockets;
  readonly membership: Membership;
  link: VirtualLink | undefined;
  /** Whether `open()` has resolved. */
  isOpen = false;
  readonly #world: World;
  readonly #deployment: Deployment;
  readonly #peer: Peer;
  readonly #process: Process;
  readonly #settings: WorkerSetup['settings'];
  readonly #identity: Identity | undefined;
  readonly #isRestarted: boolean;
  readonly #servedSinceMs: number;
  #peers: readonly PeerInfo[] = [];

  constructor(world: World, deployment: Deployment, peer: Peer, process: Process, setup: WorkerSetup) {
    const { settings } = setup;
    this.#world = world;
    this.#deployment = deployment;
    this.#peer = peer;
    this.#process = process;
    this.#settings = settings;
    // The simulated ids are not those in the files, so `Identity` would not let a single store change its name.
    const options = { name: readName(peer.disk.dir) ?? peer.name, bootId: peer.clocks.bootId };
    this.#identity = peer.hasDirectory ? Identity.open(peer.disk.dir, options) : undefined;
    this.#isRestarted = this.#identity?.bootstrap !== undefined;
    this.#servedSinceMs = Math.floor(process.clock.wall() - peer.servedMs);
    const self = memberOf({ ...settings.self, id: peer.memberId, zone: settings.zone });
    const { membership, recover } = this.#newMembership(setup, self);
    this.membership = membership;
    const known = { self, membership, members: this.#identity?.members ?? [] };
    this.sockets = new Sockets(setup, known, this.#owner(recover), this.#platform());
  }

  /** Whether messages of the shards are accepted from a process (rule I3). */
  accepts(from: MemberId): boolean {
    return this.link?.isUp(from) === true && this.membership.sharesCluster(from);
  }

  /** Resolves to true when the store is open. Resolves to false if it closes before, or if its cluster has ended. */
  async open(): Promise<boolean> {
    await this.sockets.start();
    this.#process.worker.backups.start();
    const { bootstrap } = this.membership;
    if (bootstrap === undefined) this.sockets.listed.bootstrapAfter(BOOTSTRAP_AFTER_MS);
    else this.#begin(bootstrap);
    const hasJoined = this.#ready().then((isReady) => {
      if (isReady) this.#identity?.caughtUp();
      return isReady && joined(this.#lifeCycle).then(() => true);
    });
    this.isOpen = await Promise.race([hasJoined, this.#process.closing.then(() => false)]);
    return this.isOpen;
  }

  /** Resolves to the reason if the process ends with a vote that it should have passed on. */
  async close(): Promise<string | undefined> {
    const { memberId: id, runId, hasDirectory: isDurable } = this.#peer;
    this.#process.close();
    this.sockets.leave();
    await Promise.race([this.#process.worker.drain(), this.#sleep(limits.closeDrainMs)]);
    if (!this.membership.hasRecord || this.#settings.peerKind === 'replica') return undefined;
    const isolatedMs = this.#world.swarm.timers.electionTimeoutMs;
    const { closeTimeoutMs: timeoutMs = TIMEOUT_MS } = this.#deployment.swarm;
    const onAwaitingSuccessor = () => this.#world.trace(() => `${id} waits for a successor`);
    const leaveLimits = { timeoutMs, isolatedMs, onAwaitingSuccessor };
    const unsafe = await leave(this.#lifeCycle, { id, runId, isDurable }, leaveLimits);
    await this.#process.worker.backups.flush(timeoutMs);
    return unsafe;
  }

  /** Asks as `store.safeToStop()` does. */
  async safeToStop(): Promise<boolean> {
    return (await this.sockets.service.request({ action: 'stop', name: this.#peer.name })).done;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#process.clock.after(ms, resolve));
  }

  /** Resolves to false if the process is orphaned before it has the data of all shards. */
  async #ready(): Promise<boolean> {
    for (let orphanedMs = 0; orphanedMs < ORPHANED_MS; await this.#sleep(READY_POLL_MS)) {
      const ready = this.#process.machines.map((_, shard) => this.#process.readyShards.has(shard));
      if (!ready.includes(false)) return true;
      const voters = this.#peers.filter(({ id, hasVote }) => hasVote && id !== this.#peer.memberId);
      const isAlone =
        this.membership.hasRecord && voters.length > 0 && voters.every(({ isConnected }) => !isConnected);
      const isOrphaned =
        isAlone && this.#settings.peerKind === 'replica' && !this.#peer.hasDirectory && !ready.includes(true);
      orphanedMs = isOrphaned ? orphanedMs + READY_POLL_MS : 0;
    }
    return false;
  }

  get #lifeCycle(): LifeCycleDeps {
    return {
      clock: this.#process.clock,
      isDiscovered: this.#settings.isDiscovered,
      guardsLastCopy: this.#settings.isDiscovered,
      rules: this.#settings.copies === undefined ? undefined : OWN_ROWS,
      status: async () => this.#process.worker.status(),
      peers: () => this.#peers,
      mesh: () => this.sockets.mesh,
      ask: (request) => this.sockets.service.request(request),
    };
  }

  #begin(bootstrap: BootstrapRecord): void {
    const { isSameBoot = false, incomplete = false } = this.#identity ?? {};
    const self = this.#peer.memberId;
    this.#world.trace(() => `${self} belongs to cluster ${bootstrap.clusterId.slice(0, 6)}`);
    this.sockets.membersChanged();
    const restarted = this.#isRestarted;
    this.#process.start({ type: 'bootstrapped', bootstrap, self, restarted, isSameBoot, incomplete });
  }

  /** Returns the membership, and what handles the requests of a recovery. */
  #newMembership(
    setup: WorkerSetup,
    self: Member,
  ): Pick<Survivor, 'membership'> & Pick<SocketsOwner, 'recover'> {
    const deps = this.#membershipDeps(setup);
    const parts = (): Survivor => ({
      setup,
      self,
      identity: this.#identity,
      membership: this.membership,
      network: this.sockets,
      worker: this.#process.worker,
      newClusterId: () => {
        const clusterId = this.#world.random.hex32();
        this.#world.archive?.recovers(this.#peer, clusterId);
        return clusterId;
      },
    });
    if (setup.settings.copies !== undefined) return recoverableMembership(deps, parts, this.#process.clock);
    return { membership: new Membership(deps), recover: (request) => recoverSurvivor(parts(), request) };
  }

  #membershipDeps({ settings, runId }: WorkerSetup): MembershipDeps {
    const { self, peerKind, voters, shards, copies, zone, peers } = settings;
    return {
      copies,
      peerKind,
      voters,
      shards,
      zone,
      runId,
      isDurable: this.#peer.hasDirectory,
      // The first 48 bits are the id of the process (rule I2).
      incarnation: this.#peer.memberId.toString(16).padStart(12, '0').padEnd(32, '0'),
      peersDigest: JSON.stringify(settings.isDiscovered ? this.#deployment.swarm.dnsName : peers) ?? '',
      versions: { oldest: 1, newest: 1 },
      limits: {},
      lostData: false,
      bootstrap: this.#identity?.bootstrap,
      self: () => ({ ...self, address: this.sockets.listing.address }),
      running: () => this.sockets.running,
      served: () => this.#served(),
      relationTo: (processes, hasSamePeers) => this.sockets.listed.relationTo(processes, hasSamePeers),
      isLongListed: (id) => this.sockets.listed.isLongListed(id),
      members: () => this.sockets.known.members ?? [],
      fail: (error) => this.#process.after(0, 'io', () => this.#process.worker.fault(failureOf(error))),
      newBootstrap: (members, version) => this.#bootstrapCluster(members, version),
      store: (bootstrap) => {
        this.#world.checked(() => this.#deployment.joins(this.#peer, bootstrap.clusterId));
        this.#identity?.bootstrapCluster(bootstrap);
        this.sockets.known.bootstrapped(bootstrap.members);
      },
      update: (bootstrap) => this.#identity?.rebootstrap(bootstrap, this.#identity.members),
      disconnect: (id, error) => this.sockets.disconnect(id, error),
      send: (to, bootstrap) => this.sockets.sendBootstrap(to, bootstrap),
      isServing: () => this.sockets.service.isServing(),
      bootstrapped: (bootstrap) => this.#begin(bootstrap),
    };
  }

  #served(): Served | undefined {
    if (!this.#peer.hasDirectory) return undefined;
    return { forMs: Math.floor(this.#peer.servedMs), sinceMs: this.#servedSinceMs };
  }

  /** Returns a bootstrap record that follows from the seed. */
  #bootstrapCluster(members: readonly Member[], version: number): BootstrapRecord {
    const { random, swarm, archive } = this.#world;
    const { shards, timers } = swarm;
    const clusterId = random.hex32();
    if (archive === undefined && !this.#peer.isNeighbour)
      this.#world.checked(() => this.#deployment.lineage.bootstraps(this.#peer, clusterId));
    this.#deployment.onRare(this.#peer);
    const { copies } = this.#settings;
    const record = {
      ...bootstrapOf(members, { shards, timers, limits: {}, version, isDurable: this.#peer.hasDirectory }),
      clusterId,
      logId: clusterId,
      hashSecret: random.hex32(),
      bootstrappedAtMs: Math.floor(this.#process.clock.wall()),
    };
    const placed = copies === undefined ? record : withPlacement(record, copies);
    const bootstrap = this.#process.worker.backups.completeBootstrap(placed);
    this.#world.checked(() => archive?.bootstraps(this.#peer, bootstrap));
    return bootstrap;
  }

  #owner(recover: SocketsOwner['recover']): SocketsOwner {
    const process = this.#process;
    return {
      offer: (from, bytes, start, end) => process.worker.logDriver.receive(from, bytes, start, end),
      message: (shard, message) => process.worker.message(shard, message),
      frame: (from, kind, shard, body) => process.worker.frame(from, kind, shard, body),
      up: ({ id }) => process.worker.up(id),
      down: ({ id }) => process.worker.down(id),
      refused: () => {},
      backups: () => process.worker.backups,
      noteFeeds: () => undefined,
      hasJoined: () => this.isOpen,
      peers: (peers) =>
        process.after(0, 'io', () => {
          this.#peers = peers;
        }),
      members: ({ members }) => this.#identity?.setMembers(members),
      change: (request) => process.worker.change(request),
      recover,
      status: () => process.worker.status(),
      openedStatus: (peers) => process.worker.openedStatus(peers),
      reported: (shards) => process.worker.reported(shards),
      transfer: ({ shard, to }) => void process.worker.transfer(shard, to),
      rollCallShard: (shard) => this.#watched(shard),
      emit: (event) => this.#world.trace(() => `${this.#peer.id} reports ${JSON.stringify(event)}`),
      failed: (error) => process.worker.fault(failureOf(error)),
    };
  }

  /** Returns a shard that shows the votes and wins of roll calls to the checkers. */
  #watched(shard: number): RollCallShard | undefined {
    const real = this.#process.worker.rollCallShard(shard);
    if (real === undefined || this.#peer.isNeighbour) return real;
    const lineage = this.#world.archive ?? this.#deployment.lineage;
    return {
      ...real,
      vote: (term) => {
        this.#world.checked(() => lineage.votes(this.#peer, shard, term));
        real.vote(term);
        this.#deployment.onRare(this.#peer);
      },
      win: () => {
        this.#world.checked(() => lineage.continues(this.#peer, shard));
        real.win();
        this.#deployment.onRare(this.#peer);
      },
    };
  }

  #platform(): SocketsPlatform {
    const { clock } = this.#process;
    const { names } = this.#deployment;
    const { isDiscovered, peers, self } = this.#settings;
    const { isRemote } = this.#deployment.specOf(this.#peer);
    const cache = names.cacheOf(this.#peer);
    const probe = (address: string) => (this.link as VirtualLink).probe(address);
    return {
      clock,
      link: (options) => {
        const routes: Routes = {
          linkAt: (address) =>
            isRemote ? undefined : this.#deployment.at(cache.resolve(address))?.process?.listed?.link,
          hostOf: (id) => this.#deployment.sourceHostOf(this.#world.peer(id)),
        };
        this.link = new VirtualLink(this.#world, this.#peer.id, this.#process, options, routes);
        return this.link;
      },
      list: (_, deps) =>
        isDiscovered
          ? new DiscoveredList(names.readerOf(this.#peer, this.#process, cache), { ...deps, clock, probe })
          : Object.assign(new FixedList(peers, self, clock), { start() {}, async close() {} }),
      subscribers: () => ({ up() {}, down() {}, send() {}, received() {}, close() {} }),
    };
  }
}
