import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { crc32 } from 'node:zlib';
import { bugLog } from '../../src/base/bugs.ts';
import { hasErrorCode } from '../../src/base/errors.ts';
import { newestTime } from '../../src/cluster/entry-payload.ts';
import { firstPlacement } from '../../src/cluster/partial/placement-table.ts';
import type { Failure, WorkerEvent } from '../../src/cluster/protocol.ts';
import type { BootstrapRecord } from '../../src/disk/identity.ts';
import { native } from '../../src/native/addon.ts';
import { FrameKind, frameHeaderBytes, shardOfFrame } from '../../src/net/codec/frame.ts';
import { decodeMessage } from '../../src/net/codec/message-codec.ts';
import type { PeerConnection } from '../../src/net/peer-link.ts';
import { type Configuration, electorateOf, quorumOf, votersOf } from '../../src/raft/configuration.ts';
import { generationOf } from '../../src/raft/partial/generation.ts';
import type { Raft } from '../../src/raft/raft.ts';
import { Rules } from '../../src/raft/rules.ts';
import type { Entry, MemberId, Message } from '../../src/raft/types.ts';
import { ENTRY_BYTES, unpackMessage } from '../support/log-messages.ts';
import { ArchiveWatch } from './archive/watch.ts';
import { BREAKS, type Break } from './breaks.ts';
import { Elections } from './checkers/elections.ts';
import { ListHistory } from './checkers/lists.ts';
import { Logs } from './checkers/logs.ts';
import { NewestState } from './checkers/states.ts';
import { check, Violation } from './checkers/violation.ts';
import { type Caller, Client } from './client.ts';
import { Pages } from './commit-pages.ts';
import { Connections } from './connections/connections.ts';
import { Messages } from './events/messages.ts';
import { drawSwarm, type Flavour, flavourOf, vary } from './flavours.ts';
import { Deployment } from './lists/deployment.ts';
import { Neighbour } from './lists/neighbour.ts';
import { Loans } from './loans.ts';
import { Network } from './network.ts';
import { PartialMode } from './partial.ts';
import { NEIGHBOUR_IDS, Peer } from './peer.ts';
import type { Process } from './process.ts';
import { Random } from './random.ts';
import { Reader } from './reader.ts';
import { Recoveries } from './recoveries.ts';
import { Releases } from './releases.ts';
import { Scheduler } from './scheduler.ts';
import { Sharing } from './sharing.ts';
import { swarmOf } from './stage.ts';
import type { VirtualStateMachine } from './state-machine.ts';
import type { Swarm } from './swarm.ts';

/** Files in memory cost a tenth of the time. */
const FILES = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

/** What the checkers know of one shard. */
interface ShardTruth {
  readonly elections: Elections;
  readonly logs: Logs;
  readonly state: NewestState;
}

export interface WorldOptions {
  readonly broken?: Break | undefined;
  /** Draws the same schedule as `broken` does, but leaves the protocol intact. */
  readonly isIntact?: boolean;
  /** By default the seed selects it. With `broken` or `swarm`, the default is that of the defect, or `randomFaults`. */
  readonly flavour?: Flavour | undefined;
  readonly trace?: ((line: string) => void) | undefined;
  readonly swarm?: Partial<Swarm>;
  /** Ends the faults after this time at the latest. Until then, the schedule is the same as without this option. */
  readonly faultsMsMax?: number;
}

/** Everything of one schedule: the peers, the network between them, and the checkers. */
export class World {
  readonly random: Random;
  readonly flavour: Flavour;
  readonly swarm: Swarm;
  readonly rules: Rules;
  readonly releases = new Releases(this);
  readonly scheduler = new Scheduler();
  readonly truths: readonly ShardTruth[];
  readonly lists = new Map<string, ListHistory>();
  readonly bootstrap: BootstrapRecord;
  readonly partialMode: PartialMode | undefined;
  readonly recoveries: Recoveries | undefined;
  readonly messages: Messages | undefined;
  readonly deployment: Deployment | undefined;
  readonly neighbour: Neighbour | undefined;
  readonly archive: ArchiveWatch | undefined;
  readonly sharing: Sharing | undefined;
  readonly pages: Pages | undefined;
  readonly loans: Loans | undefined;
  readonly connections: Connections | undefined;
  /** Also those that have lost their data. The next one has the next id. */
  readonly peers: Peer[] = [];
  /** The hosts of the second application. */
  readonly neighbours: Peer[] = [];
  /** Of all processes, also of those that have ended. */
  readonly clients: Caller[] = [];
  readonly network: Network;
  readonly dir: string;
  readonly #trace: ((line: string) => void) | undefined;
  readonly #restore: (() => void) | undefined;
  /** Of everything that was sent, and when: equal for equal seeds. */
  hash = 0;
  lastPid = 0;
  /** For the processes that start from now on. Faults can delay `open()` for any time, so the checks of liveness limit it instead. */
  openTimeoutMs = 1e9;
  /** Voters that lost their data, so that another process took their place. */
  replaced = 0;
  /** Reads that were served under a read lease, and compared with the newest state. */
  leaseReads = 0;
  /** The same for reads through a commit page. */
  pageReads = 0;
  /** Acknowledged writes that the checkers follow. */
  writes = 0;
  /** Frames with the tickets of blocked clients. */
  ticketFrames = 0;
  /** The last phase: nothing new goes wrong. */
  isCalm = false;
  /** The first broken promise. Code of a shard may catch the error itself. */
  violation: Error | undefined;
  /** Called after rare actions, during which a fault is most likely to matter. */
  onRare: (peer: Peer) => void = () => {};
  /** Called when a leader hands its leadership over. */
  onHandOver: (peer: Peer) => void = () => {};
  /** In a scenario: returns how long a Raft message waits before it leaves. With Infinity, it is lost. */
  extraDelayMs: ((message: Message, shard: number) => number) | undefined;

  constructor(seed: number, options: WorldOptions = {}) {
    const { broken, isIntact, flavour, trace, swarm, faultsMsMax = Number.POSITIVE_INFINITY } = options;
    this.random = new Random(seed);
    const defect = broken && BREAKS[broken];
    // Deliberate defects are found sooner without variations, and a test with `swarm` chooses exactly what happens.
    const isDirected = broken !== undefined || swarm !== undefined;
    this.flavour = flavour ?? defect?.flavour ?? (isDirected ? 'randomFaults' : flavourOf(seed));
    const drawn = drawSwarm(this.random, this.flavour);
    const whole = {
      failFast: false,
      ...(isDirected ? drawn : vary(drawn, this.flavour, seed)),
      ...(flavour === undefined && (defect?.scenario ? swarmOf(defect.scenario) : defect?.swarm)),
      ...swarm,
    };
    this.swarm = { ...whole, faultsMs: Math.min(whole.faultsMs, faultsMsMax) };
    const installed = isIntact ? undefined : defect;
    this.rules = installed?.rules ?? new Rules();
    this.#restore = installed?.install?.();
    this.#trace = trace;
    this.dir = mkdtempSync(join(FILES, 'holdfast-sim-'));
    this.bootstrap = this.#bootstrapCluster();
    this.partialMode = this.swarm.partialMode && new PartialMode(this, this.swarm.partialMode);
    this.recoveries = this.swarm.partialMode?.losesMajority ? new Recoveries(this) : undefined;
    this.messages = this.swarm.partialMode?.hasEvents ? new Messages(this) : undefined;
    this.deployment = this.swarm.lists && new Deployment(this, this.swarm.lists);
    const second = this.swarm.lists?.neighbour;
    this.neighbour = second && this.deployment && new Neighbour(this, second, this.deployment);
    this.archive = this.swarm.archive && new ArchiveWatch(this, this.swarm.archive);
    this.sharing = this.swarm.sharing && new Sharing(this, this.swarm.sharing);
    this.pages = this.swarm.sharing?.pages && new Pages(this, this.swarm.sharing.pages);
    this.loans = this.swarm.loans && new Loans(this, this.swarm.loans, seed);
    this.connections = this.swarm.connections && new Connections(this, this.swarm.connections, seed);
    this.scheduler.onIdle = () => this.loans?.poll();
    this.truths = Array.from({ length: this.swarm.shards }, () => ({
      elections: new Elections(),
      logs: new Logs(),
      state: new NewestState(),
    }));
    const bootstrap = this.bootstrap.members;
    const { neighbours } = this;
    const idsOf = () => (this.peers.length === 0 ? bootstrap.map(({ id }) => id) : this.ids);
    this.network = new Network(this.scheduler, this.random, this.swarm.network, {
      get ids() {
        return [...idsOf(), ...neighbours.map(({ id }) => id)];
      },
      isDialed: this.deployment !== undefined,
      alive: (id) => this.peer(id).process?.link?.isListening === true,
      down: (id, other) => this.peer(id).process?.link?.lost(other),
      up: (id, other) => this.peer(id).process?.link?.greet(other),
    });
    for (const { id, name } of bootstrap) this.peers.push(new Peer(this, id, name));
  }

  #bootstrapCluster(): BootstrapRecord {
    const id = () => this.random.hex32();
    const clusterId = id();
    const members = Array.from({ length: this.swarm.peers }, (_, at) => {
      const name = `p${at + 1}`;
      return { id: at + 1, name, address: `${name}:1`, ...this.zoneOf(name) };
    });
    const { partialMode, shards } = this.swarm;
    return {
      clusterId,
      logId: clusterId,
      hashSecret: id(),
      limits: {},
      version: this.releases.firstVersion,
      members,
      shards,
      ...(partialMode && {
        copies: partialMode.copies,
        placement: partialMode.scripted?.table ?? firstPlacement(members, shards, partialMode.copies),
      }),
      timers: this.swarm.timers,
    };
  }

  zoneOf(name: string): { zone?: string } {
    const { zones = 0, hasNewZone } = this.swarm.partialMode ?? {};
    const number = Number(name.slice(1));
    if (hasNewZone) return { zone: number > this.swarm.peers ? 'new' : 'old' };
    return zones === 0 ? {} : { zone: `z${number % zones}` };
  }

  /** Whether a peer has to follow the log of a shard. */
  holds(peer: Peer, shard: number): boolean {
    return this.partialMode?.holds(peer, shard) ?? true;
  }

  get ids(): readonly MemberId[] {
    return this.peers.filter(({ isGone }) => !isGone).map(({ id }) => id);
  }

  peer(id: MemberId): Peer {
    const peer = this.peers[id - 1] ?? this.neighbours[id - NEIGHBOUR_IDS - 1];
    if (peer === undefined) throw new RangeError(`no peer ${id}`);
    return peer;
  }

  /**
   * Runs the reads of a checker without ending any loan. Otherwise the borrowers would rarely get to work, and the worker
   * would advance its logs when nothing in production makes it.
   */
  peek<T>(read: () => T): T {
    return this.loans === undefined ? read() : this.loans.peek(read);
  }

  /** The leader of the highest term. */
  leader(shard: number): Peer | undefined {
    const leaders = this.peers.filter((peer) => peer.driver(shard)?.leads);
    const termOf = (peer: Peer) => peer.driver(shard)?.raft.status().term ?? 0;
    return this.peek(() => leaders.sort((a, b) => termOf(b) - termOf(a))[0]);
  }

  /** Starts a process of a peer, with its callers. */
  start(peer: Peer): void {
    if (peer.isGone || peer.hasLostLog || peer.disk.isLocked) return;
    const process = peer.start();
    process.opened.catch((error) => this.failed(error));
    this.sharing?.started(process);
    this.recoveries?.watch(peer, process);
    this.startCallers(peer, process);
  }

  startCallers(peer: Peer, process: Process): void {
    for (let i = 1; i <= this.swarm.clients; i++) {
      const client = new Client(this, peer, process, i);
      this.clients.push(client);
      client.start();
    }
    if (this.swarm.readers !== undefined) new Reader(this, process, this.swarm.readers).start();
    this.connections?.start(process);
  }

  /** A process without data starts, with a new name or with that of a peer that has lost its data (rule C4). */
  join(name: string): Peer {
    for (const peer of this.peers) {
      if (peer.name !== name || peer.isGone) continue;
      if (peer.votes(0)) this.replaced++;
      peer.isGone = true;
    }
    const peer = this.add(name);
    this.start(peer);
    this.network.started(peer.id);
    this.sharing?.joined(peer);
    return peer;
  }

  /** Returns a further host with an empty disk. Its process is not started. */
  add(name: string): Peer {
    const peer = new Peer(this, this.peers.length + 1, name);
    this.peers.push(peer);
    return peer;
  }

  /** The newest configurations, as the running peers know them. */
  configurations(
    shard: number,
    peers: readonly Peer[] = this.peers,
  ): readonly { configuration: Configuration; committed: boolean }[] {
    return this.peek(() => peers.flatMap((peer) => peer.driver(shard)?.raft.members ?? []));
  }

  /** Whether all peers know the same members, no change is in progress, and each voter still has its data. */
  get isSettled(): boolean {
    return this.isSettledAmong(this.peers);
  }

  isSettledAmong(peers: readonly Peer[]): boolean {
    return this.truths.every((_, shard) => {
      const known = this.configurations(
        shard,
        peers.filter((peer) => this.holds(peer, shard)),
      );
      const isDone = ({ configuration, committed }: (typeof known)[number]) =>
        committed &&
        electorateOf(configuration).every((id) => !this.peer(id).isGone) &&
        !isJoint(configuration);
      const isEqual = ({ configuration }: (typeof known)[number]) =>
        isDeepStrictEqual(configuration, known[0]?.configuration);
      return (
        (known.length > 0 || (this.partialMode !== undefined && shard > 0)) &&
        known.every((one) => isDone(one) && isEqual(one))
      );
    });
  }

  /** M4: whether each shard keeps a majority with its data if `peer` loses its own. */
  canLose(peer: Peer): boolean {
    const hasData = (id: MemberId) => {
      const { isGone, hasLostLog } = this.peer(id);
      return id === peer.id || isGone || hasLostLog ? 0 : 1;
    };
    return this.truths.every((_, shard) => {
      const known = this.peers.flatMap((other) => (other.votes(shard) ? (other.members(shard) ?? []) : []));
      return known.length > 0 && known.every(({ configuration }) => quorumOf(configuration, hasData) === 1);
    });
  }

  /** A peer without a vote in shard 0, such as a removed one. */
  get replica(): Peer | undefined {
    const known = this.configurations(0).flatMap(({ configuration }) => configuration.members);
    const hosts = this.peers.filter(({ isGone, sharesWith }) => !isGone && sharesWith === undefined);
    return hosts.find(({ name }) => !known.some((member) => member.name === name));
  }

  /** The lowest number of voters of a shard. */
  get voters(): number {
    const all = this.truths.flatMap((_, shard) => this.configurations(shard));
    return Math.min(...all.map(({ configuration }) => votersOf(configuration).length));
  }

  list(name: string): ListHistory {
    const known = this.lists.get(name);
    if (known !== undefined) return known;
    const history = new ListHistory(name, () => this.recoveries?.keptOf(name) ?? Number.POSITIVE_INFINITY);
    this.lists.set(name, history);
    return history;
  }

  /** Adds the lines of `NODE_DEBUG=holdfast` to the trace, if there is one. Repetitions are not summarized. */
  get debug(): ((line: string) => void) | undefined {
    return this.#trace && ((line) => this.trace(() => line));
  }

  trace(line: () => string): void {
    this.#trace?.(`${this.scheduler.now.toFixed(2)} ${line()}`);
  }

  /** Runs until the time has come or a promise is broken, which is thrown. */
  async run(until: number, stop?: () => boolean): Promise<void> {
    const { write } = bugLog;
    // A checker's violation can be thrown inside a clean-up too.
    bugLog.write = (bug) => this.failed(hasErrorCode(bug, 'INTERNAL') ? bug.cause : bug);
    try {
      await this.scheduler.run(
        until,
        () => this.violation !== undefined || (stop !== undefined && this.peek(stop)),
      );
    } finally {
      bugLog.write = write;
    }
    if (this.violation !== undefined) throw this.violation;
  }

  /** Ends everything. */
  close(): void {
    for (const peer of [...this.peers, ...this.neighbours]) peer.end('kill');
    this.#restore?.();
    rmSync(this.dir, { recursive: true, force: true });
  }

  sendFrame(from: MemberId, to: MemberId, connection: PeerConnection, frame: Buffer): void {
    const [kind, shard, body] = [frame.readUInt8(5), shardOfFrame(frame), frame.subarray(frameHeaderBytes)];
    if (kind === FrameKind.message) {
      this.sendMessage(connection, shard, decodeMessage(body), frame);
      return;
    }
    if (kind === FrameKind.tickets) this.ticketFrames++;
    // The addon advances access times by the real clock, so the number of hints must not affect the schedule.
    const bytes = kind === FrameKind.accessHints ? 64 : body.length;
    this.#note(from * 64 + to, bytes);
    const deliver = () => {
      const { process } = this.peer(to);
      process?.enter('io', () => {
        this.trace(() => `${to}/${shard} <- frame ${kind} from ${from}, ${bytes} bytes`);
        process.link?.receive(from, frame);
      });
    };
    // Sessions cope with any loss (X2, X3). The transfer of a snapshot relies on its connection.
    if (kind === FrameKind.propose || kind === FrameKind.nonHostPropose)
      this.network.send(from, to, connection, bytes, deliver);
    else this.network.sendReliably(from, to, connection, bytes, deliver);
  }

  sendMessage(connection: PeerConnection, shard: number, message: Message, frame?: Buffer): void {
    const { from, to } = message;
    const sender = this.peer(from);
    const durable = sender.disk.log(shard);
    if (sender.hasDirectory && !sender.isNeighbour)
      this.checked(() => this.truths[shard]?.elections.sends(message, durable.hardState));
    if (message.type === 'timeoutNow') this.onHandOver(sender);
    this.#note(from * 64 + to + message.term * 4_096, message.type.length);
    const send = () =>
      this.network.send(from, to, connection, frame?.length ?? 64, () => {
        const { process } = this.peer(to);
        process?.enter('io', () => {
          this.trace(() => `${to}/${shard} <- ${JSON.stringify(unpackMessage(message), brief)}`);
          process.message(shard, message, frame);
        });
      });
    const delayMs = this.extraDelayMs?.(message, shard) ?? 0;
    if (delayMs === 0) send();
    else if (Number.isFinite(delayMs)) this.scheduler.after(delayMs, send);
  }

  #note(...values: readonly number[]): void {
    for (const value of [Math.floor(this.scheduler.now * 1_000), ...values]) {
      this.hash = Math.imul(this.hash ^ value, 0x01000193) | 0;
    }
  }

  /** A shard that catches the error of a checker must not hide it. */
  checked(checks: () => void): void {
    try {
      checks();
    } catch (error) {
      this.failed(error);
      throw error;
    }
  }

  /** Ends the schedule with this error, unless there is an earlier one. */
  failed(error: unknown): void {
    this.violation ??= error instanceof Error ? error : new Error(String(error));
  }

  faulted(peer: Peer, { code, message }: Failure): void {
    if (peer.deployment?.faulted(peer, { code, message })) return;
    this.violation ??= new Violation('no fault', `${peer.id}: ${code}: ${message}`);
  }

  event(peer: Peer, event: WorkerEvent): void {
    if (event.event !== 'role' && this.archive === undefined)
      this.trace(() => `${peer.id} reports ${JSON.stringify(event)}`);
    if (event.event === 'snapshotFailed' && !peer.disk.isDamaged)
      check(event.code !== 'CORRUPT', 'readable log', () => event.message);
    if (peer.isNeighbour) return;
    this.archive?.event(peer, event);
    if (event.event !== 'role' || this.archive !== undefined) return;
    const { shard, role, term } = event;
    this.trace(() => `${peer.id}/${shard} is ${role} in term ${term}`);
    const truth = this.truths[shard];
    if (role !== 'leader' || truth === undefined) return;
    // H11: a survivor acts on a committed decision, which no peer may have applied yet.
    const members = peer.driver(0)?.raft.members;
    if (members?.committed) this.recoveries?.decided(members.configuration);
    this.deployment?.lineage.elected(shard);
    truth.elections.leads(peer.id, term);
    truth.logs.leads(peer.id, term, (index, entryTerm) => peer.holds(shard, index, entryTerm));
    this.onRare(peer);
  }

  applied(peer: Peer, shard: number, entry: Entry, replica: VirtualStateMachine): void {
    if (peer.isNeighbour) return;
    this.checked(() => this.archive?.applied(peer, shard, entry, replica));
    const { index, term, data } = entry;
    const truth = this.truths[shard];
    if (truth === undefined || this.archive !== undefined) return;
    const digest = native.machineDigestSlice(replica.id, index);
    const applied = { index, term, bytes: ENTRY_BYTES + data.length, checksum: crc32(data), digest };
    const current = peer.driver(shard)?.raft.status().term ?? 0;
    // H11: a survivor applies its whole log, also the entries that were never committed.
    if (generationOf(current) > generationOf(term)) return;
    const groupMs = newestTime([entry])?.groupMs;
    this.checked(() => {
      const { lineage } = this.deployment ?? {};
      if (lineage?.applies(peer, shard, entry, commitTermOf(peer, shard)) === false) return;
      if (groupMs !== undefined) truth.logs.time(index, groupMs);
      if (!truth.logs.applies(peer.id, applied, current, this.scheduler.now))
        return this.checkLocalReads(peer, shard);
      this.releases.committed(shard, entry);
      this.messages?.committed(shard, index, peer);
      if (index === truth.logs.committed) this.partialMode?.committed(shard, entry, peer);
      truth.logs.durable(applied, lineage?.isInherited(shard, term) || this.#isOnQuorum(peer, shard, entry));
      for (const other of this.peers) this.#checkLease(peer, other, shard, commitTermOf(peer, shard));
      this.pages?.checkCommit(peer, shard, commitTermOf(peer, shard));
      const handle = peer.process?.plain[shard];
      if (this.swarm.readers !== undefined && handle !== undefined) truth.state.record(handle);
      for (const other of this.peers) this.checkLocalReads(other, shard);
    });
  }

  /** If `peer` holds a read lease or is attached to a commit page, each read that it would serve now must return the newest state. */
  checkLocalReads({ id, process }: Peer, shard: number): void {
    const machine = process?.machines[shard];
    if (process === undefined || machine === undefined) return;
    const compare = (how: string) =>
      this.truths[shard]?.state.compare(`${id}/${shard}`, how, process.linearizable(shard)) ?? 0;
    this.checked(() => {
      if (machine.isAttached) this.pageReads += machine.withoutDemand(() => compare('through a commit page'));
      else if (process.hasReadLease(shard)) this.leaseReads += compare('under a read lease');
    });
  }

  /** Whether a quorum has the entry on disk, by the configuration with which `peer` could commit it. */
  #isOnQuorum(peer: Peer, shard: number, { index, term, kind }: Entry): boolean {
    const raft = peer.driver(shard)?.raft;
    if (raft === undefined) return true;
    const own = raft.configurationAt(index);
    const newer = [raft.status().commit, raft.status().lastIndex].map((at) => raft.configurationAt(at));
    // C2: no newer configuration exists until a joint one is on a quorum of both sets, except its abort (C11).
    const possible = kind === 'configuration' && isJoint(own) ? [own] : [own, ...newer];
    if (isJoint(own)) possible.push(...abortOf(raft, index));
    const holds = (id: MemberId) => (this.peer(id).holds(shard, index, term) ? 1 : 0);
    return possible.some((configuration) => quorumOf(configuration, holds) === 1);
  }

  /** While a leader commits, no peer has a lease or a read lease of an earlier term. */
  #checkLease(leader: Peer, other: Peer, shard: number, term: number): void {
    const { process } = other;
    const { leaseUntil = 0, readLeaseUntil = 0 } = process?.machines[shard] ?? {};
    const until = Math.max(leaseUntil, readLeaseUntil);
    if (other === leader || process === undefined || process.now >= until) return;
    const leased = other.driver(shard)?.raft.status().term ?? 0;
    check(
      leased >= term || generationOf(leased) < generationOf(term),
      'lease exclusivity',
      () => `${leader.id} commits in term ${term} while ${other.id} has a lease of term ${leased}`,
    );
  }
}

/**
 * Returns the term of the newest entry that `peer` knows to be committed. A leader commits only with an entry of its own
 * term, so this is the term of its commit. The current term can be later: a leader commits an entry, applies it slowly,
 * and votes for another peer meanwhile. The read leases that it has granted still run, and their leaseholders have the entry.
 */
function commitTermOf(peer: Peer, shard: number): number {
  const raft = peer.driver(shard)?.raft;
  return raft?.termAt(raft.status().commit) ?? 0;
}

function isJoint({ outgoing }: Configuration): boolean {
  return outgoing.length > 0;
}

function brief(name: string, value: unknown): unknown {
  return name === 'entries' && Array.isArray(value) ? value.length : value;
}

/** Returns the configuration after the joint one at `index`, if it has the previous voters and the same term. */
function abortOf(raft: Raft, index: number): Configuration[] {
  const joint = raft.configurationAt(index);
  for (let at = index + 1; raft.termAt(at) === raft.termAt(index); at++) {
    const next = raft.configurationAt(at);
    if (next !== joint)
      return !isJoint(next) && votersOf(next).join() === joint.outgoing.join() ? [next] : [];
  }
  return [];
}
