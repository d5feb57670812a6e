/** What happens to whole sites and to the archive, and what their operator does about it. */
import { newestEntryId } from '../../../src/cluster/archive/layout.ts';
import { grantIdOf } from '../../../src/cluster/archive/one-writer.ts';
import { Timelines } from '../../../src/cluster/archive/timelines.ts';
import { upkeepMsOf } from '../../../src/cluster/backup/uploads.ts';
import type { Failure } from '../../../src/cluster/protocol.ts';
import { check } from '../checkers/violation.ts';
import type { Deployment } from '../lists/deployment.ts';
import type { Troubles } from '../lists/troubles.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { DENIED, OUTAGES, type Outage } from './bucket.ts';
import { Recovery } from './recovery.ts';
import { clusterOf, storeOf } from './stores.ts';
import { type ArchiveWatch, KNOWN_MS } from './watch.ts';

/** The slots of the fixed list of the second site begin after this number. */
const SLOTS_PER_SITE = 10;
/** The most copies of directories in one schedule. Each is a further site. */
const CLONES_MAX = 2;

export const DISASTERS = [
  'outage',
  'siteOutage',
  'processOutage',
  'blackout',
  'loseSite',
  'closeSite',
  'strand',
  'takeOver',
  'copyDirectory',
  'recover',
  'loseObject',
] as const;
export type Disaster = (typeof DISASTERS)[number];

/** The faults that only matter with an archive. `Troubles` replaces the processes that they end. */
export class Disasters {
  /** The number of actions that the operator has begun and not finished. */
  pending = 0;
  #clones = 0;
  readonly #world: World;
  readonly #deployment: Deployment;
  readonly #watch: ArchiveWatch;
  readonly #troubles: Troubles;
  /** The sites in which a directory was replaced since their last loss. */
  readonly #repaired = new Set<number>();

  readonly #acts: Readonly<Record<Disaster, (peer: Peer) => void>> = {
    outage: () => this.#disturb(() => true),
    siteOutage: (peer) => this.#disturb((other) => this.siteOf(other) === this.siteOf(peer)),
    processOutage: (peer) => this.#disturb((other) => other === peer),
    blackout: (peer) => this.#troubles.crash(this.#runningWith(peer), 'powerFailure'),
    loseSite: (peer) => this.lose(this.siteOf(peer)),
    closeSite: (peer) => {
      for (const other of this.#runningWith(peer)) this.#troubles.close(other, true);
    },
    strand: (peer) => this.#strand(peer),
    takeOver: (peer) => this.#takeOver(peer),
    copyDirectory: (peer) => this.#copyDirectory(peer),
    recover: (peer) => this.#loseMajority(peer),
    loseObject: () => this.#loseObject(),
  };

  constructor(world: World, deployment: Deployment, watch: ArchiveWatch, troubles: Troubles) {
    this.#world = world;
    this.#deployment = deployment;
    this.#watch = watch;
    this.#troubles = troubles;
    deployment.onFault = (peer, failure) => this.#faulted(peer, failure);
  }

  /** Starts the processes of a site. */
  deploy(site: number): Peer[] {
    const { processes } = this.#deployment.swarm;
    const slots = Array.from({ length: processes }, (_, at) => site * SLOTS_PER_SITE + at + 1);
    return slots.map((slot) => this.#deployment.add({ slot, slots }));
  }

  siteOf(peer: Peer): number {
    return Math.floor((this.#deployment.specOf(peer).slot ?? 0) / SLOTS_PER_SITE);
  }

  /** Causes disasters until the world is calm. */
  start(): void {
    const { random, scheduler } = this.#world;
    const { disasterEveryMs, weights } = this.#watch.swarm;
    scheduler.after(random.around(disasterEveryMs), () => {
      if (this.#world.isCalm) return;
      const kind = random.weighted(DISASTERS, weights);
      const [peer] = random.shuffle(this.#deployment.running);
      this.#world.trace(() => `disaster ${kind} at ${peer?.id}`);
      if (kind !== undefined && peer !== undefined) this.#acts[kind](peer);
      this.start();
    });
  }

  /** All processes and directories of a site are lost, and the platform starts the same program again. */
  lose(site: number): void {
    const peers = this.#world.peers.filter((peer) => this.siteOf(peer) === site);
    this.#world.trace(() => `site ${site} is lost`);
    this.#destroy(peers);
    this.#repaired.delete(site);
  }

  /** `holdfast backups take-over`. */
  async grant(clusterId: string): Promise<void> {
    const timelines = await Timelines.read(await this.#watch.audit.open());
    const { timeline: newest } = timelines.present;
    this.#watch.grants.add(clusterId);
    await timelines.grant(grantIdOf({ newest }, clusterId));
  }

  #runningWith(peer: Peer): Peer[] {
    return this.#deployment.running.filter((other) => this.siteOf(other) === this.siteOf(peer));
  }

  #disturb(affects: Outage['affects']): void {
    const { random, scheduler } = this.#world;
    const kind = random.pick(
      this.#watch.swarm.outages ?? (['away', ...Object.keys(OUTAGES)] as Outage['kind'][]),
    );
    const ms = random.between(0, random.pick([1_000, 4_000, 10_000]));
    this.#world.trace(() => `the archive is ${kind} for ${Math.round(ms)} ms`);
    this.#watch.bucket.disturb({ kind, affects, untilMs: scheduler.now + ms });
  }

  /** B9: the owner begins a timeline with snapshots, as after `recover`, while the archive refuses their parts. */
  #takeOver(peer: Peer): void {
    const { random, scheduler } = this.#world;
    const clusterId = clusterOf(peer);
    const { timeline, isShort } = this.#watch.audit.newest ?? {};
    if (clusterId === undefined || timeline?.owner?.clusterId !== clusterId || isShort) return;
    const untilMs = scheduler.now + random.between(0, 8_000);
    this.#watch.bucket.disturb({ kind: 'bodyLimit', affects: () => true, untilMs });
    // A running writer would only delete the grant.
    this.#troubles.crash(this.#runningWith(peer), 'powerFailure');
    this.grant(clusterId).catch((error) => this.#world.failed(error));
    // B6: the site is sometimes lost before its first snapshots, and has to come back without an operator.
    if (random.chance(0.3))
      scheduler.after(random.between(0, untilMs - scheduler.now), () => {
        if (!this.#world.isCalm && this.pending === 0) this.lose(this.siteOf(peer));
      });
  }

  /**
   * B4: somebody copies the directory of a single store, and starts the copy with the same options. The original keeps running,
   * or stops for a while, as in a move. A copy of one member of several could never have a leader.
   */
  #copyDirectory(original: Peer): void {
    const { random, scheduler } = this.#world;
    const isSingle = this.#deployment.swarm.processes === 1 && original.hasDirectory;
    if (!isSingle || !original.process?.isOpen || this.#clones === CLONES_MAX) return;
    const slot = (this.#watch.swarm.sites + this.#clones++) * SLOTS_PER_SITE + 1;
    const copy = this.#deployment.clone(original, { slot, slots: [slot], isRemote: true });
    this.#watch.copied(original, copy);
    const fate = random.pick(['runs', 'crashes', 'closes', 'losesArchive'] as const);
    if (fate === 'crashes') this.#troubles.crash([original]);
    else if (fate === 'closes') this.#troubles.close(original, true);
    else if (fate === 'losesArchive') this.#disturb((peer) => peer === original);
    this.pending++;
    scheduler.after(random.between(0, random.pick([20, 1_000, 6_000])), () => {
      this.pending--;
      this.#deployment.replace(copy);
    });
  }

  /** B6: the bucket loses an object. With a long retention, the next check of the owner would come after the end of the schedule. */
  #loseObject(): void {
    const { random, swarm } = this.#world;
    if (upkeepMsOf(this.#watch.swarm) > 10_000) return;
    this.#watch.audit.lose(random.int(0, swarm.shards - 1)).catch((error) => this.#world.failed(error));
  }

  /** B6: the others continue without `survivor` for a while, and then die. */
  #strand(survivor: Peer): void {
    const { random, scheduler } = this.#world;
    this.#deployment.isolate(survivor);
    scheduler.after(random.pick([500, 3_000, 9_000]), () => {
      if (this.#world.isCalm) return;
      const others = this.#runningWith(survivor).filter((peer) => peer !== survivor);
      this.#troubles.crash(others, 'kill');
      this.#deployment.heal();
    });
  }

  /**
   * The others continue without `survivor` for a while, and the operator recovers it. Usually, they are lost with their directories
   * by then. Otherwise the operator is wrong, and two clusters have a claim to the archive.
   */
  #loseMajority(survivor: Peer): void {
    const { random, scheduler } = this.#world;
    const { processes, copies } = this.#deployment.swarm;
    if (processes === 1 || this.pending > 0 || !survivor.process?.isOpen) return;
    const site = this.siteOf(survivor);
    this.#deployment.isolate(survivor);
    this.pending++;
    scheduler.after(this.#watch.swarm.cutOffMs ?? random.pick([0, 500, 3_000, 9_000]), () => {
      if (this.#world.isCalm || !survivor.isAlive) return void this.pending--;
      // With `copies`, a second survivor may have the shards that the first one does not hold.
      const others = random.shuffle(this.#runningWith(survivor).filter((peer) => peer !== survivor));
      if (copies !== undefined || random.chance(0.7))
        this.#destroy(others.slice(copies === undefined ? 0 : 1));
      if (copies !== undefined) this.#deployment.heal();
      new Recovery(this.#world, this.#watch, survivor, (isRecovered) => {
        this.pending--;
        // The site may be stuck now. `holdfast recover` on a stopped directory is not simulated, so the operator uses the archive.
        if (!isRecovered) this.lose(site);
      });
    });
  }

  #destroy(peers: readonly Peer[]): void {
    this.#troubles.crash(peers, 'kill');
    for (const peer of peers) peer.isGone = true;
  }

  /** The application exits after a fault, and the operator follows the advice of the error. Any other fault is a violation. */
  #faulted(peer: Peer, { code, message }: Failure): void {
    const { process } = peer;
    const site = this.siteOf(peer);
    this.#world.trace(() => `${peer.id} is faulted: ${code}: ${message}`);
    if (message.includes(DENIED)) return void this.#denied(peer, message);
    const isOutdated = /has newer writes than any surviving process|has just started using/.test(message);
    // Without its snapshot, a chain can lead into a timeline that the retention has deleted.
    const isLost = /has expired or is lost/.test(message) && this.#watch.audit.losses.lastAtMs > 0;
    const isRefused =
      (/backups rewind/.test(message) || isLost) && process?.run?.network.bootstrap === undefined;
    const isOvertaken =
      (/cannot be restored|has just started using/.test(message) && this.#isOvertaken(peer)) ||
      (/cannot be restored/.test(message) && this.#hasLostRestorePoint(peer)) ||
      (/does not start/.test(message) && this.#hasSuccessor(peer));
    const isExpected = code === 'LOST_STATE' || isOutdated || isRefused || isOvertaken;
    check(isExpected, 'no fault', () => `${peer.id}: ${code}: ${message}`);
    this.#world.scheduler.after(0, () => {
      if (isRefused) this.#rewind().catch((error) => this.#world.failed(error));
      if (process?.hasEnded) return;
      this.#troubles.crash([peer], 'kill');
      if (!peer.hasDirectory || process?.run?.network.bootstrap === undefined) return;
      // The repair of C10 is not simulated, but an empty directory has the same effect. A second one could cost the majority.
      peer.isGone = true;
      if (/recovered without this process/.test(message)) return;
      // With fewer than three `copies`, already the first one does.
      const { copies = 3 } = this.#deployment.swarm;
      if (isOvertaken || copies < 3 || this.#repaired.has(site)) this.lose(site);
      else this.#repaired.add(site);
    });
  }

  /** B10: after a denied request, a plain restart has to be enough. */
  #denied(peer: Peer, message: string): void {
    const { process } = peer;
    check(!/rewind|aside|Put /.test(message), 'harmless advice', () => `${peer.id}: ${message}`);
    this.#world.scheduler.after(0, () => {
      if (!process?.hasEnded) this.#troubles.crash([peer], 'kill');
    });
  }

  /** B5: whether a later cluster, a copy or a rewind has the archive, or the archive has writes that a power failure has removed. */
  #hasSuccessor(peer: Peer): boolean {
    const { newest, losses } = this.#watch.audit;
    if (newest === undefined || newest.writer !== storeOf(peer)) return true;
    return newest.tips.some((tip, shard) => {
      const { index, term } = newestEntryId(tip?.end, losses.newestIn(newest.timeline.number, shard));
      return !peer.holds(shard, index, term);
    });
  }

  /** Whether the archive has lost an object since the plan of a restore, which is at most 5 s older than the bootstrap. */
  #hasLostRestorePoint(peer: Peer): boolean {
    return this.#watch.audit.losses.lastAtMs >= this.#watch.bootstrappedAtMs(clusterOf(peer)) - KNOWN_MS;
  }

  /** Whether an owner has continued since the bootstrap. It need not keep the restore point for longer than the retention. */
  #isOvertaken({ process }: Peer): boolean {
    const { timeline = 0, afterManifest = 0 } = process?.run?.network.bootstrap?.origin?.claim ?? {};
    const { newest } = this.#watch.audit;
    return (newest?.timeline.number ?? 0) >= timeline || (newest?.manifest?.number ?? 0) > afterManifest;
  }

  /**
   * `holdfast backups rewind --latest`, in an earlier timeline if the present one has no state in some shard. If lost objects
   * have left nothing to rewind to, the operator puts them back.
   */
  async #rewind(): Promise<void> {
    const { audit } = this.#watch;
    if (audit.newest?.isShort && (await audit.newestRestorable()) === undefined) await audit.putBack();
    const { timeline, isShort } = audit.newest ?? {};
    if (timeline === undefined || !isShort) return;
    this.#world.trace(() => `the operator rewinds timeline ${timeline.number}`);
    const timelines = await Timelines.read(await audit.open());
    const points = await audit.newestRestorable();
    check(points !== undefined, 'newest restorable state', () => 'the operator finds nothing to rewind to');
    await timelines.rewind(points);
  }
}
