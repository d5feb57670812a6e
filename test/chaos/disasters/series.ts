/** A series of disasters in one archive. The cluster that a round restores is the victim of the next round. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../support/random.ts';
import type { S3Server } from '../../support/s3.ts';
import { nowMs } from '../history.ts';
import { Platform } from '../platform.ts';
import { SeriesArchive } from './archive.ts';
import { DoomedCluster, INTERVAL_MS, type Kind, type Site } from './cluster.ts';
import { FAULTS, type FaultName } from './faults.ts';

/** An upload that is cut after one interval has another one to arrive. A host that takes half of that is too busy. */
const WAITED_MS_MAX = INTERVAL_MS / 2;
/** Slows a restore down, so that a kill can hit it. */
const RESTORE_DELAY_MS = 30;
/** The refusal of rule B6, after the uploads have fallen behind by a whole status. */
const REFUSAL = /is missing writes that the cluster made/;

/** The plan of one round. */
export interface Disaster {
  /** They begin at random moments before `afterMs`. */
  readonly faults: readonly FaultName[];
  /** Whether the round first waits until a status reports a write of each shard as archived. */
  readonly isWarm: boolean;
  /** Whether the disaster waits until all faults have ended, and the uploads have caught up. */
  readonly awaitsFaults: boolean;
  readonly afterMs: number;
  /**
   * - `kill`: all processes are killed, and their directories are deleted.
   * - `killed restore`: the same then happens to their successors, while these restore.
   * - `resumed restore`: the successors are killed too, but start again with their directories.
   * - `return`: the cluster only loses the archive. It reaches it again in the next round, so this is never the last one.
   */
  readonly ending: 'kill' | 'killed restore' | 'resumed restore' | 'return';
}

/** Options of {@link runSeries}. */
export interface SeriesOptions {
  readonly kind: Kind;
  readonly disasters: readonly Disaster[];
  /** Selects the victims and the times of the faults. */
  readonly seed: number;
  /** Without it, the archive is a directory. */
  readonly s3: S3Server | undefined;
  readonly signal?: AbortSignal;
  /** Damages the archive before each restore, to show that the check can fail. */
  readonly sabotage?: (archive: SeriesArchive) => Promise<void>;
}

/** Result of a series. */
export interface SeriesResult {
  readonly violations: readonly string[];
  /** Losses of more than two intervals that an overloaded host can explain. */
  readonly undecided: readonly string[];
  /** Numbers that add up over several series, by name. */
  readonly counts: Readonly<Record<string, number>>;
  /** The age of the oldest lost write, among the kills that no outage has preceded. */
  readonly longestLossMs: number;
  readonly journal: readonly string[];
}

/** A cluster after its disaster. */
interface Victim {
  readonly cluster: DoomedCluster;
  /** The uploads have worked until this time: that of the kill, or the start of an outage from which they had not caught up. */
  readonly workedUntilMs: number;
  readonly wasBehind: boolean;
}

/** Runs the rounds until one of them fails, and ends all processes. */
export async function runSeries(options: SeriesOptions): Promise<SeriesResult> {
  const ending = new AbortController();
  await using archive = new SeriesArchive(options.s3);
  await using platform = new Platform();
  const site: Site = {
    kind: options.kind,
    platform,
    serverPids: options.s3?.pid === undefined ? [] : [options.s3.pid],
    violations: [],
    signal: AbortSignal.any([ending.signal, ...(options.signal ? [options.signal] : [])]),
  };
  const series = new Series(options, site, archive);
  await series.run().catch((error) => site.violations.push(`the series has ended early: ${error.message}`));
  ending.abort();
  const { undecided, counts, longestLossMs } = series;
  const { violations } = site;
  return {
    violations,
    undecided,
    counts: { ...counts, ...archive.counts },
    longestLossMs,
    journal: platform.journal,
  };
}

class Series {
  readonly undecided: string[] = [];
  readonly counts: Record<string, number> = {};
  longestLossMs = 0;
  readonly #options: SeriesOptions;
  readonly #site: Site;
  readonly #archive: SeriesArchive;
  readonly #random: SeededRandom;

  constructor(options: SeriesOptions, site: Site, archive: SeriesArchive) {
    this.#options = options;
    this.#site = site;
    this.#archive = archive;
    this.#random = new SeededRandom(options.seed);
  }

  async run(): Promise<void> {
    const { platform, violations, signal } = this.#site;
    let cluster = await this.#newCluster();
    await cluster.open();
    let lists = await cluster.read();
    let survivor: DoomedCluster | undefined;
    for (const [at, disaster] of this.#options.disasters.entries()) {
      platform.note(`--- round ${at + 1}: ${JSON.stringify(disaster)}`);
      cluster.startLoad(lists);
      if (survivor !== undefined) await this.#bringBack(survivor, cluster);
      await this.#live(cluster, disaster);
      const victim = await this.#strike(cluster, disaster);
      survivor = disaster.ending === 'return' ? cluster : undefined;
      await this.#options.sabotage?.(this.#archive);
      cluster = await this.#restore(victim, disaster);
      lists = await cluster.read();
      this.#judge(victim, lists);
      this.#count('disasters');
      if (violations.length > 0 || signal.aborted) return;
    }
  }

  #count(name: string, amount = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + amount;
  }

  /** Counts an event, and adds it to the journal. */
  #note(name: string, details = ''): void {
    this.#count(name);
    this.#site.platform.note(`${name}: ${this.counts[name]} ${details}`);
  }

  async #newCluster(): Promise<DoomedCluster> {
    return DoomedCluster.create(this.#site, await this.#archive.newAccess());
  }

  /** The old cluster has gone on writing. If any of that reaches the new timeline, the next restore shows it. */
  async #bringBack(old: DoomedCluster, owner: DoomedCluster): Promise<void> {
    await owner.until('the new cluster has a timeline', () => owner.status?.backup?.timeline !== undefined);
    this.#note('returns of an old cluster');
    old.access.heal();
    await old.until('the old cluster reports its successor', () =>
      /has restored or recovered this store's data/.test(old.status?.backup?.error?.message ?? ''),
    );
    await old.close();
    old.deleteDirectories();
  }

  /** Starts the faults, and resolves at the moment of the disaster. */
  async #live(cluster: DoomedCluster, { faults, isWarm, awaitsFaults, afterMs }: Disaster): Promise<void> {
    if (isWarm)
      await cluster.until('a write of each shard is archived', () =>
        cluster.ledgers.every((ledger) => ledger.countBefore(ledger.reportedMs) > 0),
      );
    const running = faults.map((name) => this.#inflict(cluster, name, this.#random.below(afterMs)));
    await cluster.sleep(afterMs);
    if (!awaitsFaults) return;
    await Promise.all(running);
    await cluster.until('the uploads have caught up', () => cluster.behindSinceMs === undefined);
    await cluster.sleep(afterMs % (2 * INTERVAL_MS));
  }

  async #inflict(cluster: DoomedCluster, name: FaultName, afterMs: number): Promise<void> {
    // Each fault has its own generator, so that the order in which the faults begin has no effect on later choices.
    const random = new SeededRandom(this.#random.below(2 ** 32));
    try {
      await cluster.sleep(afterMs);
      this.#note(name);
      await FAULTS[name](cluster, random);
      this.#site.platform.note(`${name}: ended`);
    } catch (error) {
      if (!cluster.isKilled) this.#site.violations.push(`${name}: ${error}`);
    }
  }

  async #strike(cluster: DoomedCluster, { ending }: Disaster): Promise<Victim> {
    const [atMs, { behindSinceMs }] = [nowMs(), cluster];
    this.#site.platform.note(`disaster: ${ending}, at ${JSON.stringify(cluster.status?.backup)}`);
    if (behindSinceMs !== undefined) this.#count('disasters in an outage or the catching up');
    if (cluster.status?.placement?.moves.length) this.#count('disasters during a move');
    if (ending === 'return') cluster.access.cut(this.#random.once(2));
    else {
      await cluster.kill();
      await cluster.access.close();
      cluster.deleteDirectories();
    }
    this.#site.platform.note(`the archive has ${(await this.#archive.survey()).join(' ')}`);
    return { cluster, workedUntilMs: behindSinceMs ?? atMs, wasBehind: behindSinceMs !== undefined };
  }

  /** Starts the same program again, and returns its cluster when all processes are open. */
  async #restore(victim: Victim, { ending }: Disaster): Promise<DoomedCluster> {
    const cluster = await this.#newCluster();
    const start = async () => {
      if (ending === 'killed restore' || ending === 'resumed restore') await this.#killRestore(cluster);
      if (ending === 'killed restore') cluster.deleteDirectories();
      await cluster.open();
    };
    await start().catch(async (error) => {
      if (!REFUSAL.test(error.message)) throw error;
      await cluster.kill();
      cluster.deleteDirectories();
      this.#note('refusals by rule B6', error.message);
      if (!victim.wasBehind)
        this.#reportLate(victim, `the restore was refused: ${error.message}`, 6 * INTERVAL_MS);
      this.#site.platform.note(await this.#archive.rewind());
      await start();
    });
    return cluster;
  }

  /** Starts the processes, and kills them soon after the first one has reported progress. */
  async #killRestore(cluster: DoomedCluster): Promise<void> {
    const { journal } = this.#site.platform;
    const from = journal.length;
    let isOpen = false;
    cluster.access.delay(RESTORE_DELAY_MS);
    const opening = cluster.open().then(() => {
      isOpen = true;
    });
    const hasBegun = () => journal.slice(from).some((line) => line.includes(': restore: '));
    await Promise.race([opening, cluster.until('the restore begins', hasBegun)]);
    if (this.#random.once(2)) await sleep(this.#random.below(5 * RESTORE_DELAY_MS));
    this.#note(isOpen ? 'kills just after a restore' : 'kills of a restore');
    await cluster.kill();
    await opening.catch(() => {});
    cluster.access.delay(0);
  }

  #judge(victim: Victim, lists: readonly string[][]): void {
    const { cluster, workedUntilMs, wasBehind } = victim;
    const { platform, violations } = this.#site;
    const dueMs = workedUntilMs - 2 * INTERVAL_MS;
    for (const [shard, ledger] of cluster.ledgers.entries()) {
      const restored = lists[shard] ?? [];
      const [reason, lost, { reportedMs }] = [ledger.whyNoPrefix(restored), ledger.lostBy(restored), ledger];
      const { id, atMs = Number.POSITIVE_INFINITY } = lost[0] ?? {};
      const ageMs = Math.round(workedUntilMs - atMs);
      const loss = `shard ${shard} lacks ${id}, which was acknowledged ${ageMs} ms before the uploads ended`;
      platform.note(lost.length > 0 ? `${loss}, and ${lost.length - 1} more` : `shard ${shard} is complete`);
      if (reason !== undefined) violations.push(`shard ${shard} has no prefix of its history: ${reason}`);
      else if (atMs < reportedMs) violations.push(`${loss}, and which a status has reported as archived`);
      else if (atMs < dueMs) this.#reportLate(victim, loss, ageMs);
      if (!wasBehind) this.longestLossMs = Math.max(this.longestLossMs, ageMs);
      this.#count('writes that had to survive', ledger.countBefore(Math.max(dueMs, reportedMs)));
      this.#count('later writes that were lost', lost.length);
    }
  }

  /** The uploads were too slow during their last `spanMs`. That is a defect, unless the host has kept them waiting. */
  #reportLate({ cluster, workedUntilMs }: Victim, text: string, spanMs: number): void {
    const waitedMs = cluster.host.waitedMs(workedUntilMs - spanMs, workedUntilMs);
    const list = waitedMs > WAITED_MS_MAX ? this.undecided : this.#site.violations;
    list.push(`${text}. Meanwhile the threads waited ${waitedMs} ms for a processor`);
  }
}
