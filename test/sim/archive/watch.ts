/**
 * Checks what the processes do with their archive, and what they say about it. It takes the place of the usual checkers,
 * which know only one cluster with one history.
 */

import { codeOf, messageOf } from '../../../src/base/kinds.ts';
import { Archive, type Plan } from '../../../src/cluster/archive/archive.ts';
import {
  compareEntryIds,
  type Manifest,
  newestEntryId,
  objectsIn,
  partsIn,
  type Timeline,
} from '../../../src/cluster/archive/layout.ts';
import { SILENT_INTERVALS, writerOf } from '../../../src/cluster/archive/one-writer.ts';
import type { OpenArchive } from '../../../src/cluster/archive/thread.ts';
import { upkeepMsOf } from '../../../src/cluster/backup/uploads.ts';
import type { WorkerEvent } from '../../../src/cluster/protocol.ts';
import type { BootstrapRecord } from '../../../src/disk/identity.ts';
import type { WorkerSettings } from '../../../src/options/open.ts';
import type { Entry, EntryId, Term } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { VirtualStateMachine } from '../state-machine.ts';
import type { World } from '../world.ts';
import { Audit, type Finding } from './audit.ts';
import { Bucket, DENIED, type Sender } from './bucket.ts';
import { type Histories, textOf } from './histories.ts';
import { clusterOf, type Store, storeOf } from './stores.ts';
import type { ArchiveSwarm } from './swarm.ts';

/** How often the processes are looked at. */
const LOOK_MS = 50;
/** A roll call may use what it has read from the archive for 5 s. The rest is the time of the requests. */
export const KNOWN_MS = 6_000;
/** A snapshot from an earlier term is deleted only when its last request has ended, which a slow archive delays. */
const OPEN_SNAPSHOTS_MAX = 4;
/** A check of the chain makes up to 64 downloads and some listings, one after the other. A repair needs fewer requests. */
const CHECK_REQUESTS = 100;
/** B2: the longest pause after a failed snapshot, in intervals. */
const BACKOFF_INTERVALS = 12;

/** Returns the newest timeline that a plan has seen. */
const presentOf = ({ origin, timeline }: Plan) => origin.restored?.skippedTimeline ?? timeline?.number;

const hasAllShards = (manifest: Manifest, { shards }: Timeline) =>
  manifest.shards.filter(({ archived }) => archived.index > 0).length === shards;

/** The archive of one schedule, with its checkers. */
export class ArchiveWatch {
  readonly swarm: ArchiveSwarm;
  readonly options: NonNullable<WorkerSettings['backup']>;
  readonly bucket: Bucket;
  readonly audit: Audit;
  /** The number of clusters that were bootstrapped with data. */
  restores = 0;
  /** The number of recoveries that have succeeded. */
  recoveries = 0;
  /** Whether a directory was copied or has lost power. The archive can then get writes that the owner does not have. */
  mayHaveForked = false;
  /** The number of roll calls that were won, in all shards. */
  rollCalls = 0;
  /** The clusters for which the operator has run `holdfast backups take-over`. */
  readonly grants = new Set<string>();
  /** The processes that the operator has asked to recover with `ignoreArchive`. */
  readonly ignoresArchive = new WeakSet<Process>();
  readonly #world: World;
  readonly #bootstrappedAtMs = new Map<string | undefined, number>();
  /** When each process has begun its last search for expired objects. */
  readonly #prunedAtMs = new WeakMap<Process, number>();
  /** By store: until when one of its processes was paused, or could not reach the archive. */
  readonly #disturbedUntilMs = new Map<Store | undefined, number>();
  /** Since when each process has been an open voter of the writing cluster without a break. */
  readonly #votesSinceMs = new WeakMap<Process, number>();
  /** By `peer/shard`: the time of the last vote in a roll call, and of the last step in which the peer did not lead. */
  readonly #votedAtMs = new Map<string, number>();
  readonly #followedAtMs = new Map<string, number>();
  /** By `peer/shard`: since when the process has led the shard as the writer of the present timeline. */
  readonly #ledSinceMs = new Map<string, number>();

  constructor(world: World, swarm: ArchiveSwarm) {
    const { intervalMs, retentionMs } = swarm;
    const failed = (error: unknown) => world.failed(error);
    this.#world = world;
    this.swarm = swarm;
    const location = { archive: 's3://simulated', endpoint: undefined, region: undefined };
    this.options = { ...location, intervalMs, retentionMs, mustExist: false, readOnly: false };
    this.bucket = new Bucket(world, swarm.latencyMs, {
      stored: (name, sender) => void this.#stored(name, sender).catch(failed),
      deletes: (process) => {
        const plannedAtMs = this.#prunedAtMs.get(process) ?? world.scheduler.now;
        return () => void this.audit.deleted(plannedAtMs).catch(failed);
      },
      disturbed: (peer, untilMs) => this.#disturbed(peer, untilMs),
    });
    this.audit = new Audit(world, this.bucket, this.options);
    this.#look();
  }

  /** Returns the real `Archive` of a process. Its decisions about the owner are checked. */
  open(peer: Peer, process: Process): OpenArchive {
    const storage = this.bucket.connect(peer, process);
    const calls = new Archive(storage, this.options, () => this.#world.random.hex32());
    const [plan, begin, prune] = [calls.plan.bind(calls), calls.begin.bind(calls), calls.prune.bind(calls)];
    calls.prune = (...args) => {
      this.#prunedAtMs.set(process, this.#world.scheduler.now);
      return prune(...args);
    };
    calls.plan = (...args) => this.#checkPlan(peer, () => plan(...args));
    calls.begin = (...args) => this.#checkClaim(peer, args[1], () => begin(...args));
    this.#watchParts(peer, calls);
    return { calls, close: async () => storage.close() };
  }

  /** B4: a copy of a directory resumes a timeline only after the writer has stopped, and only with all writes that were due. */
  async #stored(name: string, sender: Sender | undefined): Promise<void> {
    const { audit } = this;
    const [before, living] = [audit.newest, this.#livingOwner];
    await audit.stored(name, sender);
    const { timeline, writer } = audit.newest ?? {};
    if (before === undefined || before.timeline.number !== timeline?.number || before.writer === writer)
      return;
    const text = `${sender?.peer.id} resumes timeline ${timeline.number}`;
    this.#world.trace(() => text);
    check(living === undefined, 'living owner', () => `${text}, while ${living?.id} has the archive`);
    for (const [shard, { applied, due }] of before.manifest?.shards.entries() ?? []) {
      const entryId = before.manifest?.isClosed ? applied : due;
      // A manifest repeats the progress of its predecessor, so even the previous writer may never have had this state.
      const digest = audit.historiesOf(before.writer, shard).find(entryId);
      const descends = digest === undefined || digest === audit.historiesOf(writer, shard).find(entryId);
      check(descends, 'descent', () => `${text} without ${textOf(entryId)} of shard ${shard}`);
    }
  }

  /** The directory of a running process has been copied. */
  copied(original: Peer, copy: Peer): void {
    this.#world.trace(() => `the directory of ${original.id} is copied to ${copy.id}`);
    this.mayHaveForked = true;
    this.audit.forked(storeOf(original), storeOf(copy, clusterOf(original)), this.#termsOf(original));
  }

  /** A survivor is about to become the only voter of the cluster `clusterId`. */
  recovers(survivor: Peer, clusterId: string): void {
    this.audit.forked(storeOf(survivor), clusterId, this.#termsOf(survivor));
    if (this.ignoresArchive.has(survivor.process as Process)) return;
    for (const shard of this.#world.truths.keys())
      this.#checkFloor(survivor, shard, this.#world.scheduler.now);
  }

  #termsOf(peer: Peer): Term[] {
    return this.#world.truths.map((_, shard) => peer.driver(shard)?.raft.term ?? 0);
  }

  #historiesOf(peer: Peer, shard: number): Histories {
    const { bootstrap } = peer.process?.run?.network ?? {};
    if (bootstrap !== undefined) this.audit.continued(bootstrap);
    return this.audit.historiesOf(storeOf(peer), shard);
  }

  /** B9: a process tries to publish or to delete each snapshot that it begins, so its parts cannot pile up. */
  #watchParts(peer: Peer, calls: Archive): void {
    const [put, discard] = [calls.put.bind(calls), calls.discard.bind(calls)];
    const open = new Map<number, string>();
    const objectsOf = (some: readonly string[]) => some.map((name) => ({ name, bytes: 0, storedAtMs: 0 }));
    calls.put = (archiveId, name, content) => {
      const shard = /shard-\d+/.exec(name)?.[0] ?? '';
      for (const { id } of partsIn(objectsOf([name]))) open.set(id, shard);
      for (const object of objectsIn(objectsOf([name])))
        if (object.kind === 'snapshot') open.delete(object.id);
      const count = [...open.values()].filter((other) => other === shard).length;
      this.#check(
        count <= OPEN_SNAPSHOTS_MAX,
        'bounded parts',
        () => `${peer.id} leaves ${count} snapshots in ${shard}`,
      );
      return put(archiveId, name, content);
    };
    calls.discard = (parts) => {
      for (const { id } of partsIn(objectsOf(parts))) open.delete(id);
      return discard(parts);
    };
  }

  /** B5 and B6: a bootstrap waits for an owner that lives, and is refused only for writes that have not arrived. */
  async #checkPlan(peer: Peer, plan: () => Promise<Plan | undefined>): Promise<Plan | undefined> {
    const { findings } = this.audit;
    const [seen, owner] = [Math.max(0, findings.length - 1), this.#livingOwner];
    const result = await plan().catch((error) => {
      const isRight =
        codeOf(error) !== 'ARCHIVE' ||
        messageOf(error).includes(DENIED) ||
        findings.slice(seen).some(({ isShort }) => isShort);
      this.#check(isRight, 'right refusal', () => `${peer.id}: ${messageOf(error)}`);
      throw error;
    });
    if (result !== undefined) this.#checkPromise(peer, result, findings[seen]);
    const isTaken = result !== undefined && presentOf(result) === findings[seen]?.timeline.number;
    const text = () => `${peer.id} may bootstrap a cluster, while ${owner?.id} has the archive`;
    this.#check(owner === undefined || owner !== this.#livingOwner || !isTaken, 'living owner', text);
    return result;
  }

  /** B6: a restore reaches all that the manifest had promised before the restore was planned. */
  #checkPromise(peer: Peer, plan: Plan, before: Finding | undefined): void {
    if (before?.manifest === undefined || before.timeline.number !== presentOf(plan)) return;
    const { origin } = plan;
    if (origin.restored?.skippedTimeline !== undefined) {
      this.#world.trace(() => `${peer.id} skips timeline ${before.timeline.number}`);
      const isUnpromised =
        before.timeline.start === 'snapshots' && !hasAllShards(before.manifest, before.timeline);
      const text = () => `${peer.id} skips timeline ${before.timeline.number}, which has been complete`;
      this.#check(isUnpromised, 'no silent rollback', text);
      return;
    }
    for (const [shard, { archived, due }] of before.manifest.shards.entries()) {
      const [end, promised] = [
        newestEntryId(origin.restored?.points[shard]?.end),
        newestEntryId(archived, due),
      ];
      const text = () => `${peer.id} restores shard ${shard} up to ${textOf(end)}, not ${textOf(promised)}`;
      this.#check(compareEntryIds(end, promised) >= 0, 'no silent rollback', text);
    }
  }

  /** B6: a leader that keeps reaching the archive reports a lost object after its next check, and then repairs the chain. */
  #checkDamage(leader: Peer, shard: number): void {
    const { findings, newest, losses } = this.audit;
    const { target, problem } = leader.process?.worker.backups.uploads?.statusOf(shard) ?? {};
    const who = `${leader.id}/${shard}`;
    const { now } = this.#world.scheduler;
    const isWriter = storeOf(leader) === newest?.writer && target?.timeline === newest?.timeline.number;
    if (!isWriter || leader.process?.isClosing) this.#ledSinceMs.delete(who);
    else if (!this.#ledSinceMs.has(who)) this.#ledSinceMs.set(who, now);
    if (!this.#ledSinceMs.has(who) || !newest?.isDamaged[shard]) return;
    const damagedAtMs = findings[findings.findLastIndex(({ isDamaged }) => !isDamaged[shard]) + 1]?.atMs;
    const times = [
      damagedAtMs,
      losses.lastAtMs,
      this.#ledSinceMs.get(who),
      this.#disturbedUntilMs.get(newest.writer),
    ];
    const forMs = now - Math.max(...times.map((ms) => ms ?? 0));
    const { intervalMs, latencyMs } = this.swarm;
    // The check that was running at the loss may have listed the objects already.
    const checkMs = upkeepMsOf(this.swarm) + intervalMs + CHECK_REQUESTS * 2 * latencyMs;
    const text = `a lost object of shard ${shard} for ${Math.round(forMs)} ms`;
    this.#check(
      problem !== undefined || forMs <= checkMs,
      'honest status',
      () => `${leader.id} has not reported ${text}`,
    );
    const repairMs = checkMs + (BACKOFF_INTERVALS + 1) * intervalMs;
    this.#check(
      forMs <= repairMs,
      'repair',
      () => `${leader.id} has not repaired ${text}: ${problem?.message}`,
    );
  }

  /**
   * B4: a cluster takes the archive only from an owner that has stayed silent since the bootstrap, from an ancestor that
   * has stopped, or with a grant. */
  async #checkClaim(peer: Peer, { number }: Timeline, begin: () => Promise<boolean>): Promise<boolean> {
    const { clusterId = '', origin, ancestors = [] } = peer.process?.run?.network.bootstrap ?? {};
    const [living, { runId }] = [this.#livingOwner, peer];
    const hasBegun = await begin();
    const previous = this.audit.findings.findLast(
      (one) => one.timeline.number < number && one.manifest?.runId !== clusterId,
    );
    const { claim } = origin ?? {};
    const isSilent =
      claim?.timeline === number &&
      ((previous?.manifest?.number ?? 0) <= claim.afterManifest || previous?.manifest?.isClosed);
    const isGranted = this.grants.has(clusterId);
    const { timeline, manifest } = previous ?? {};
    const hasStopped =
      living === undefined ||
      (manifest?.leaderlessMs ?? 0) >= SILENT_INTERVALS * this.swarm.intervalMs ||
      writerOf({ newest: timeline, manifest })?.runId === runId;
    const isRecovered = ancestors.includes(timeline?.owner?.clusterId ?? '') && hasStopped;
    const text = () =>
      `${peer.id} takes the archive from ${previous?.manifest?.name}, and begins timeline ${number}`;
    this.#check(
      !hasBegun || timeline?.owner === undefined || isSilent || isRecovered || isGranted,
      'living owner',
      text,
    );
    return hasBegun;
  }

  /** Returns a voter of the owner, if that cluster has been able to store manifests during the whole time of silence. */
  get #livingOwner(): Peer | undefined {
    const store = this.audit.newest?.writer;
    const sinceMs = this.#world.scheduler.now - SILENT_INTERVALS * this.swarm.intervalMs;
    if (store === undefined || this.#wasDisturbed(store, sinceMs)) return undefined;
    const votedThen = ({ process }: Peer) =>
      process && (this.#votesSinceMs.get(process) ?? sinceMs) < sinceMs;
    return this.#world.peers.find((peer) => storeOf(peer) === store && votedThen(peer));
  }

  #disturbed(peer: Peer, untilMs: number): void {
    const store = storeOf(peer);
    this.#disturbedUntilMs.set(store, Math.max(untilMs, this.#disturbedUntilMs.get(store) ?? 0));
  }

  #wasDisturbed(store: Store | undefined, sinceMs: number): boolean {
    return (this.#disturbedUntilMs.get(store) ?? 0) > sinceMs;
  }

  #look(): void {
    const { scheduler, peers } = this.#world;
    for (const peer of peers) {
      const { process } = peer;
      if (process === undefined) continue;
      if (process.isPaused) this.#disturbed(peer, scheduler.now + LOOK_MS);
      for (const shard of this.#world.truths.keys())
        if (peer.driver(shard)?.leads) this.#checkDamage(peer, shard);
      const isWriting = process.worker.backups.uploads?.status().timeline !== undefined;
      if (!process.isOpen || process.isClosing || !peer.votes(0) || !isWriting)
        this.#votesSinceMs.delete(process);
      else if (!this.#votesSinceMs.has(process)) this.#votesSinceMs.set(process, scheduler.now);
    }
    scheduler.after(LOOK_MS, () => this.#look());
  }

  bootstrappedAtMs(clusterId: string | undefined): number {
    return this.#bootstrappedAtMs.get(clusterId) ?? Number.POSITIVE_INFINITY;
  }

  /** A process creates a bootstrap record. */
  bootstraps(bootstrapper: Peer, bootstrap: BootstrapRecord): void {
    const { clusterId, origin } = bootstrap;
    this.#world.trace(
      () => `${bootstrapper.id} bootstraps ${clusterId.slice(0, 6)} from ${JSON.stringify(origin)}`,
    );
    this.audit.bootstrapped(bootstrap);
    this.#bootstrappedAtMs.set(clusterId, this.#world.scheduler.now);
    if (origin?.restored !== undefined) this.restores++;
  }

  applied(peer: Peer, shard: number, entry: Entry, machine: VirtualStateMachine): void {
    const { origin, ancestors } = peer.process?.run?.network.bootstrap ?? {};
    // A recovered cluster keeps the claim of its ancestor, which had to own that timeline before it could have a survivor.
    const claim = ancestors === undefined ? origin?.claim : undefined;
    const text = () => `${peer.id} applies ${textOf(entry)} before it owns timeline ${claim?.timeline}`;
    check(
      claim === undefined || this.audit.ownerOf(claim.timeline) === clusterOf(peer),
      'own it first',
      text,
    );
    this.#historiesOf(peer, shard).applied(machine, entry, this.#world.scheduler.now);
  }

  restored(peer: Peer, shard: number, entryId: EntryId, machine: VirtualStateMachine): void {
    this.#historiesOf(peer, shard).restored(machine, entryId);
  }

  dropped(peer: Peer, shard: number, machine: VirtualStateMachine): void {
    this.#historiesOf(peer, shard).dropped(machine);
  }

  event(peer: Peer, event: WorkerEvent): void {
    this.#world.trace(() => `${peer.id} reports ${JSON.stringify(event)}`);
    if (event.event === 'backupFailed') this.#checkAlarm(peer, event.message);
    if (event.event !== 'role') return;
    this.#ledSinceMs.delete(`${peer.id}/${event.shard}`);
    if (event.role === 'leader') this.#checkStart(peer);
  }

  /** A false alarm repairs itself with a snapshot, so no other check would notice it. */
  #checkAlarm(peer: Peer, message: string): void {
    const isFalse =
      (message.includes(DENIED) && !message.endsWith(DENIED)) ||
      message.includes('different copies of one archive') ||
      (message.includes('another process has uploaded') && !this.mayHaveForked && this.rollCalls === 0) ||
      (message.includes('an object is missing or damaged') && this.audit.losses.lastAtMs < 0);
    this.#check(!isFalse, 'no false alarm', () => `${peer.id}: ${message}`);
  }

  /** B5: a single store does not serve if the archive has shown a restore or a rewind of its data since before its start. */
  #checkStart(peer: Peer): void {
    const { startedAt = 0, run } = peer.process ?? {};
    const { clusterId = '', hashSecret, origin } = run?.network.bootstrap ?? {};
    const { findings } = this.audit;
    if (
      this.#world.swarm.lists?.processes !== 1 ||
      this.grants.has(clusterId) ||
      this.#wasDisturbed(storeOf(peer), startedAt)
    )
      return;
    const atStart = findings.findLastIndex(({ atMs }) => atMs < startedAt);
    const isSuccessor = ({ timeline }: Finding) =>
      timeline.owner?.clusterId !== clusterId &&
      timeline.hashSecret === hashSecret &&
      timeline.number > (origin?.claim?.timeline ?? 0);
    const text = () =>
      `${peer.id} serves, although timeline ${findings[atStart]?.timeline.number} has succeeded it`;
    this.#check(atStart < 0 || !findings.slice(atStart).every(isSuccessor), 'successor', text);
  }

  /** A process is about to vote in a roll call. The candidate does so right after it has asked the archive. */
  votes(voter: Peer, shard: number): void {
    this.#votedAtMs.set(`${voter.id}/${shard}`, this.#world.scheduler.now);
  }

  /** A process has won a roll call. */
  continues(winner: Peer, shard: number): void {
    this.rollCalls++;
    this.#checkFloor(winner, shard, this.#votedAtMs.get(`${winner.id}/${shard}`) ?? 0);
  }

  /** B6: the log with which a shard continues does not end before what is due, unless the archive was away. */
  #checkFloor(winner: Peer, shard: number, decidedAtMs: number): void {
    const raft = winner.driver(shard)?.raft;
    const index = raft?.status().lastIndex ?? 0;
    const last = { index, term: raft?.termAt(index) ?? 0 };
    const knownAtMs = decidedAtMs - KNOWN_MS;
    const { timeline, manifest, tips } = this.audit.findings.findLast(({ atMs }) => atMs <= knownAtMs) ?? {};
    const clusterId = clusterOf(winner);
    const isOwner = [timeline, this.audit.newest?.timeline].every(
      (one) => one?.owner?.clusterId === clusterId,
    );
    if (!isOwner || this.#wasDisturbed(storeOf(winner), knownAtMs)) return;
    // An empty log must not continue if the shard has any entry in the archive, unless that object is lost by now.
    const tip = index === 0 && this.audit.newest?.tips[shard]?.index ? tips?.[shard]?.end : undefined;
    const floor = newestEntryId(manifest?.shards[shard]?.due, tip);
    const text = () => `${winner.id} continues shard ${shard} after ${textOf(last)}, not ${textOf(floor)}`;
    this.#check(compareEntryIds(last, floor) >= 0, 'never back', text);
  }

  /** Checks the status of a process after each of its steps, because the application can ask for it at any time. */
  stepped(peer: Peer, process: Process): void {
    const { timeline, tips = [] } = this.audit.newest ?? {};
    for (const [shard, tip] of tips.entries()) {
      const who = `${peer.id}/${shard}`;
      // The `role` event would come too late: the winner of a roll call leads one step before it.
      if (!peer.driver(shard)?.leads) this.#followedAtMs.set(who, this.#world.scheduler.now);
      const { target, archived, lagMs } = process.worker.backups.uploads?.statusOf(shard) ?? {};
      if (target === undefined || target.timeline !== timeline?.number) continue;
      const { clusterId = '' } = timeline.owner ?? {};
      // After a recovery, the shards keep their target until the next tick. The application already sees that there is none.
      const isRecovered = process.run?.network.bootstrap?.ancestors?.includes(clusterId);
      if (isRecovered && process.worker.backups.uploads?.status().timeline === undefined) continue;
      const isOwner = clusterId === clusterOf(peer);
      this.#check(
        isOwner,
        'one owner',
        () => `${who} reports timeline ${timeline.number} of another cluster`,
      );
      const uploaded = newestEntryId(tip?.end, this.audit.losses.newestIn(timeline.number, shard));
      const has = (entryId?: EntryId) => compareEntryIds(uploaded, newestEntryId(entryId)) >= 0;
      this.#check(
        has(archived),
        'archived writes',
        () => `${who} reports ${textOf(newestEntryId(archived))}`,
      );
      // Only a leader's own lag is checked. A follower repeats a report, and needs a correct wall clock to know its age.
      const completeAtMs = this.#world.scheduler.now - (lagMs ?? Number.POSITIVE_INFINITY) - 1;
      if (completeAtMs < (this.#followedAtMs.get(who) ?? 0)) continue;
      const promised = this.#historiesOf(peer, shard).newestAt(completeAtMs);
      const text = () => `${who} reports ${lagMs} ms, but the archive lacks ${textOf(promised)}`;
      this.#check(has(promised), 'backup lag', text);
    }
  }

  /** The code under test may catch the error, so the world has to learn of it first. */
  #check(holds: boolean, rule: string, message: () => string): void {
    if (!holds) this.#world.checked(() => check(holds, rule, message));
  }
}
