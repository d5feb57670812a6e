/** Why a process cannot write its log, and what that means for its users (rule C20). */
import type { Shortage } from '../base/shortage.ts';
import type { PeerStatus } from './status.ts';

/**
 * What the log writes of a process are waiting for. A `slow` disk is common under load, so it is not a problem yet, and
 * only explains why nothing commits.
 */
export type DiskWait = Shortage | 'slow' | 'hung';

/**
 * How long a disk with pending writes may finish none before it counts as `slow` or `hung`. A leader has to hear of
 * `slow` disks before its commit timeout expires (rule E10).
 */
const DISK_WAIT_MS = { slow: 1_000, hung: 3_000 } as const;

/** The cause of each wait and its remedy, to follow "because". */
export const DISK_WAIT_TEXTS: Readonly<Record<DiskWait, string>> = {
  space: 'the disk is full. Free some space, or enlarge the disk',
  descriptors: 'the process has no free file descriptor. Close some files or sockets, or raise ulimit -n',
  memory: 'the kernel is out of memory',
  slow: 'the disk is responding slowly. Check its load',
  hung: 'the disk is not responding. Check the volume and the kernel log',
};

/** Returns the cause of a wait, without its remedy. */
export const diskWaitCause = (wait: DiskWait): string => DISK_WAIT_TEXTS[wait].replace(/\. .*/, '');

/** The way out if there is no space to free. The restart discards the unacknowledged writes that block the log. */
const HOW_TO_EMPTY =
  'If the store itself has filled the disk and its data is expendable: stop all writers, restart the store, run FLUSHALL, and wait until the files have shrunk';

/** Classifies a disk that has finished none of its pending writes for `stuckMs`. */
export function diskWaitOf(shortage: Shortage | undefined, stuckMs: number): DiskWait | undefined {
  return shortage ?? (['hung', 'slow'] as const).find((wait) => stuckMs >= DISK_WAIT_MS[wait]);
}

/**
 * Explains a wait in the error of a call. `where` is `in <dir>` or `of <peer>`. Emptying the store is only suggested for
 * a sole voter. In a cluster, it would also delete the data of members that have room for it.
 */
export function describeDiskWait(wait: DiskWait, where: string, isSoleVoter: boolean): string {
  const text = `The log ${where} cannot be written, because ${DISK_WAIT_TEXTS[wait]}`;
  return wait === 'space' && isSoleVoter ? `${text}. ${HOW_TO_EMPTY}` : text;
}

/** Returns `wait` if it means that the process cannot store entries. */
export function diskStallOf(wait: DiskWait | undefined): PeerStatus['diskStall'] {
  return wait === 'slow' ? undefined : wait;
}

/**
 * Whether a process should leave the load balancer because of its disk.
 *
 * Neither fact is enough alone. A burst or a long script makes every peer's data stale. And a process with a bad disk
 * serves reads as well as any other, until the others commit entries without it. That never happens to a single store,
 * or when all disks fail together.
 */
export function isLeftBehind(diskStall: PeerStatus['diskStall'], stalenessMs: number): boolean {
  return diskStall !== undefined && stalenessMs > DISK_WAIT_MS.hung;
}
