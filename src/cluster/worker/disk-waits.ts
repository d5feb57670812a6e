import type { DiskThread } from '../../disk/disk-thread.ts';
import { electorateOf, quorumOf } from '../../raft/configuration.ts';
import type { Debug, MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { type DiskWait, describeDiskWait, diskWaitCause, diskWaitOf } from '../../status/disk-stall.ts';
import type { PostFromShard } from '../protocol.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';

interface DiskWaitsDeps {
  readonly dir: string | undefined;
  readonly disk: DiskThread;
  readonly network: Network;
  readonly post: PostFromShard;
  readonly debug: Debug | undefined;
}

const votersOf = ({ raft }: ShardDriver) => electorateOf(raft.members.configuration);
const isSelf = ({ raft }: ShardDriver, id: MemberId): boolean => id === raft.status().id;
const hasQuorum = ({ raft }: ShardDriver, counts: (id: MemberId) => boolean): boolean =>
  quorumOf(raft.members.configuration, (id) => Number(counts(id))) !== 0;

/** Decides what the disks of this process and of the connected voters mean for the calls to a shard. */
export class DiskWaits {
  /** What this process's log writes were waiting for in the last maintenance pass. */
  own: DiskWait | undefined;
  readonly #deps: DiskWaitsDeps;
  /** What the calling threads were last told about each shard. */
  readonly #posted = new Map<ShardId, string | undefined>();

  constructor(deps: DiskWaitsDeps) {
    this.#deps = deps;
  }

  /** Updates {@link own}, and reports a change to the peers. */
  checkOwn(now: number): void {
    const { disk, network, debug } = this.#deps;
    const before = this.own;
    this.own = diskWaitOf(disk.shortage, disk.checkProgress(now));
    if (this.own !== undefined)
      debug?.(`cannot store entries or votes, so its replies wait: ${diskWaitCause(this.own)} (E2)`);
    else if (before !== undefined) debug?.('can store entries and votes again');
    if (this.own !== before) network.changed?.();
  }

  /** Tells the calling threads when they have to start or stop refusing a shard's writes (rule X7). */
  checkSpace(driver: ShardDriver): void {
    const fullDisk = this.#blockingFullDisk(driver);
    this.#post(driver.shard, fullDisk);
    // A patient write would otherwise hold up the reads of its connection until there is space.
    if (fullDisk !== undefined) driver.expirePatient();
  }

  /** Called before another worker takes over, which assumes that no writes are being refused. */
  endRefusals(): void {
    for (const shard of this.#posted.keys()) this.#post(shard, undefined);
  }

  /** Whether every quorum of a shard includes a voter that is waiting for its disk (rule E10). */
  isQuorumBlocked(driver: ShardDriver): boolean {
    return !hasQuorum(driver, (id) => this.#waitOf(driver, id) === undefined);
  }

  /** Names the disk that holds up a call: this process's own, or that of a voter without which nothing commits. */
  describe(driver: ShardDriver): string | undefined {
    const own = this.#deps.disk.shortage ?? this.own;
    if (own) return this.#describe(driver, driver.raft.status().id, own);
    if (!this.isQuorumBlocked(driver)) return undefined;
    const voter = votersOf(driver).find((id) => this.#waitOf(driver, id)) ?? 0;
    const wait = this.#waitOf(driver, voter);
    return wait && this.#describe(driver, voter, wait);
  }

  /** Describes a full disk if every quorum includes one. */
  #blockingFullDisk(driver: ShardDriver): string | undefined {
    const isFull = (id: MemberId) => this.#waitOf(driver, id) === 'space';
    const voter = votersOf(driver).find(isFull);
    if (voter === undefined || hasQuorum(driver, (id) => !isFull(id))) return undefined;
    return this.#describe(driver, voter, 'space');
  }

  #waitOf(driver: ShardDriver, id: MemberId): DiskWait | undefined {
    return isSelf(driver, id) ? this.own : this.#deps.network.connected.get(id)?.report?.diskWait;
  }

  #describe(driver: ShardDriver, id: MemberId, wait: DiskWait): string {
    const { dir, network } = this.#deps;
    const where = isSelf(driver, id) ? `in ${dir}` : `of ${network.connected.get(id)?.name}`;
    const voters = votersOf(driver);
    return describeDiskWait(wait, where, voters.length === 1 && voters[0] === id);
  }

  #post(shard: ShardId, fullDisk: string | undefined): void {
    if (fullDisk === this.#posted.get(shard)) return;
    this.#posted.set(shard, fullDisk);
    this.#deps.post({ type: 'space', shard, fullDisk });
  }
}
