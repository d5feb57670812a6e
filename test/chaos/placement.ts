/** Changes the members of a cluster with partial replication, counts the moves, and compares the copies of each shard. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { StoreStatus } from 'holdfast';
import type { ProcessCluster } from '../support/processes.ts';
import type { SeededRandom } from '../support/random.ts';
import { nowMs } from './history.ts';

/** The copies of each shard. The cluster never has fewer members, so each shard can always lose one copy (M4). */
export const COPIES = 3;
/** One process also follows the shard of a tag without a vote, while that shard moves to it and away from it. */
const HOLDER = { name: 'e', tag: '{c}', shard: 1 };
/** A move is stuck if it is incomplete this long after the last fault. A shard has less than a megabyte. */
const STUCK_MS = 60_000;
const KEY_OF_SHARD_0 = '{b}placement';
const POLL_MS = 100;
/** A change that the cluster refuses, or a store that has shut itself down. A fault explains all other errors. */
const DEFECTS = ['NOT_ALLOWED', 'NOT_FOUND', 'ABORTED', 'INTERNAL', 'FAULTED', 'CORRUPT'];

/** The options that only one peer has, by its name. */
export const OWN_OPTIONS: Readonly<Record<string, { localKeys: string[] }>> = {
  [HOLDER.name]: { localKeys: [HOLDER.tag] },
};

/** A call of `store.members`. */
export interface Change {
  readonly method: 'add' | 'remove' | 'replace';
  readonly names: readonly string[];
}

/** How long a change may take: without a limit while faults continue. */
export interface Patience {
  readonly signal?: AbortSignal;
  hasFaults(): boolean;
}

/** Picks one change, or two for different names. In any order, they leave at least {@link COPIES} members. */
export function pickChanges(
  names: readonly string[],
  members: ReadonlySet<string>,
  random: SeededRandom,
): Change[] {
  const changes: Change[] = [];
  for (let left = random.once(3) ? 2 : 1; left > 0; left--) {
    const free = names.filter((name) => !changes.some((change) => change.names.includes(name)));
    const [inside, outside] = [
      free.filter((one) => members.has(one)),
      free.filter((one) => !members.has(one)),
    ];
    const staying = members.size - changes.filter(({ method }) => method === 'remove').length;
    const possible: Change[] = [];
    if (staying > COPIES) possible.push({ method: 'remove', names: [random.pick(inside)] });
    if (outside.length > 0) {
      possible.push({ method: 'add', names: [random.pick(outside)] });
      possible.push({ method: 'replace', names: [random.pick(inside), random.pick(outside)] });
    }
    if (possible.length > 0) changes.push(random.pick(possible));
  }
  return changes;
}

/** Repeats `attempt` until it returns no reason to wait. Throws with the last reason if the cluster is stuck. */
async function persist(what: string, patience: Patience, attempt: () => Promise<string | undefined>) {
  let calmFromMs = nowMs();
  for (;;) {
    const reason = await attempt().catch((error) => {
      if (DEFECTS.includes(error.code)) throw error;
      return `${error.code}: ${error.message}`;
    });
    if (reason === undefined) return;
    if (patience.hasFaults()) calmFromMs = nowMs();
    if (nowMs() - calmFromMs > STUCK_MS)
      throw new Error(`${what} is stuck ${STUCK_MS / 1_000} s after the last fault: ${reason}`);
    await sleep(POLL_MS, undefined, { signal: patience.signal });
  }
}

/** The members of a running cluster, and the places of its shards. */
export class Placement {
  /** The members after all changes that have been acknowledged. */
  readonly members: Set<string>;
  /** The copies that were on another member at one {@link settle} than at the one before. */
  moves = 0;
  readonly #cluster: ProcessCluster;
  /** The members with a copy of each shard. Shard 0 is on all of them, so its row is empty. */
  #rows: (readonly string[])[] = [];
  #turn = 0;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.members = new Set(cluster.names);
  }

  /** Makes a change. If the call fails, for example because its process is killed, the next process repeats it. */
  async change({ method, names }: Change, patience: Patience): Promise<void> {
    await persist('the change', patience, async () => {
      await this.#cluster.peer(this.#nextName()).ask('changeMembers', method, ...names);
      return undefined;
    });
    // `add` has only a name that joins, `remove` only one that leaves, and `replace` one of each.
    for (const name of names) if (!this.members.delete(name)) this.members.add(name);
  }

  /** Waits until all shards are on their members, and counts the moves. */
  settle(patience: Patience): Promise<void> {
    return persist('a move', patience, async () => {
      const name = this.#nextName();
      // A process that was cut off can still report an earlier placement with the same members. After a write to
      // shard 0, it has applied all earlier changes.
      await this.#cluster.peer(name).ask('call', 'SET', KEY_OF_SHARD_0, '');
      const status = await this.#status(name);
      const reason = this.#whyUnsettled(status);
      if (reason !== undefined) return `${status.name} reports ${reason}`;
      const rows = status.shards.map(({ shard, voters = [] }) => (shard === 0 ? [] : voters));
      for (const [shard, before] of this.#rows.entries())
        this.moves += rows[shard]?.filter((copy) => !before.includes(copy)).length ?? 0;
      this.#rows = rows;
      return undefined;
    });
  }

  /** After the last call: all hosts of a shard must have the same data, and the other processes none of it. */
  async inspect(): Promise<string[]> {
    const { names } = this.#cluster;
    let statuses: StoreStatus[] = [];
    await persist('a copy', { hasFaults: () => false }, async () => {
      statuses = await Promise.all(names.map((name) => this.#status(name)));
      const reasons = [
        ...statuses.map((status) => this.#whyUnsettled(status)),
        ...this.#rows.map((_, shard) => this.#whyUnequal(statuses, shard)),
      ];
      return reasons.find((reason) => reason !== undefined);
    });
    const problems: string[] = [];
    for (const shard of this.#rows.keys()) {
      const hosts = this.#hostsOf(shard);
      const digests = await Promise.all(
        names.map((name) => this.#cluster.peer(name).ask<string | null>('shardDigest', shard)),
      );
      const held = hosts.map((name) => digests[names.indexOf(name)]);
      if (new Set(held).size !== 1 || held[0] === null)
        problems.push(`the digests of shard ${shard} on ${hosts} differ or are empty: ${held}`);
      const keeping = names.filter((name, at) => !hosts.includes(name) && digests[at] !== null);
      if (keeping.length > 0) problems.push(`${keeping} lack shard ${shard}, but still have data of it`);
    }
    return problems;
  }

  #nextName(): string {
    const { names } = this.#cluster;
    return names[this.#turn++ % names.length] ?? '';
  }

  #status(name: string): Promise<StoreStatus> {
    return this.#cluster.peer(name).ask('status');
  }

  #hostsOf(shard: number): string[] {
    const holds = (name: string) =>
      shard === 0 || this.#rows[shard]?.includes(name) || (shard === HOLDER.shard && name === HOLDER.name);
    return this.#cluster.names.filter(holds);
  }

  #whyUnsettled({ peers, shards, placement }: StoreStatus): string | undefined {
    if (placement?.moves.length) return `the moves ${JSON.stringify(placement.moves)}`;
    const members = new Set(peers.filter(({ isMember }) => isMember).map(({ name }) => name));
    const [found, expected] = [members, this.members].map((names) => [...names].sort().join());
    if (found !== expected) return `the members ${found} instead of ${expected}`;
    const misplaced = shards
      .slice(1)
      .find(({ voters = [] }) => voters.length !== COPIES || voters.some((name) => !members.has(name)));
    return misplaced && `shard ${misplaced.shard} on ${misplaced.voters}, with the members ${found}`;
  }

  #whyUnequal(statuses: readonly StoreStatus[], shard: number): string | undefined {
    const holding = statuses.filter(({ shards }) => shards[shard]?.isHosted);
    const [found, expected] = [holding.map(({ name }) => name).join(), this.#hostsOf(shard).join()];
    if (found !== expected) return `shard ${shard} is held by ${found} instead of ${expected}`;
    const indexes = holding.flatMap(({ shards }) => [shards[shard]?.applied, shards[shard]?.lastIndex]);
    if (new Set(indexes).size === 1) return undefined;
    return `the applied and the last indexes of shard ${shard} on ${found} are ${indexes}`;
  }
}
