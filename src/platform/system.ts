/**
 * Tells the operating systems apart, and reads what only some of them offer. `tools/lint/platforms.grit` keeps code outside of this
 * folder from asking for the platform.
 */
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync, readlinkSync, statSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt, rethrowBug } from '../base/bugs.ts';
import { performance } from '../base/timers.ts';

export const isLinux = process.platform === 'linux';
export const isMacOs = process.platform === 'darwin';
export const isWindows = process.platform === 'win32';

/** Whether this process runs in a pod. The kubelet sets this variable even with `enableServiceLinks: false`. */
export const isKubernetes = (): boolean => Boolean(process.env.KUBERNETES_SERVICE_HOST);

/** Returns the path of a file of Windows. A bare name would also find a program in the working directory. */
export function windowsFile(name: string): string {
  // The names of variables are case-sensitive in a worker thread, and shells spell this one in both ways.
  return join(process.env.SystemRoot ?? process.env.SYSTEMROOT ?? 'C:\\Windows', 'System32', name);
}

/** The files that configure the lookup of host names. Windows keeps its search domains in the registry. */
export const NAME_FILES = isWindows
  ? { hostsFile: windowsFile('drivers/etc/hosts') }
  : { hostsFile: '/etc/hosts', resolvConf: '/etc/resolv.conf' };

/**
 * Returns the result of `read`, or undefined if it fails or this is not Linux. On Windows, `/proc` would name an ordinary
 * folder, which any user can create.
 */
function onLinux<T>(read: () => T): T | undefined {
  return isLinux ? attempt(read) : undefined;
}

/**
 * Returns 32 hexadecimal digits that change with each start of the operating system. On systems without such
 * an id, each call returns a new one, as if the system had restarted.
 */
export function readBootId(): string {
  return kernelBootId() ?? randomBytes(16).toString('hex');
}

function kernelBootId(): string | undefined {
  const id = onLinux(() => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'));
  return id?.replaceAll(/[^0-9a-f]/g, '');
}

/**
 * Returns an id that all processes have in common which open this directory before the operating system restarts. No copy of
 * the directory has it. Without a boot id, each call returns a new one. Undefined if the directory cannot be read.
 */
export function directoryId(dir: string): string | undefined {
  return attempt(() => {
    const { dev, ino } = statSync(dir, { bigint: true });
    return createHash('sha256').update(`${readBootId()}/${dev}/${ino}`).digest('hex').slice(0, 32);
  });
}

const OVERLAYFS_SUPER_MAGIC = 0x794c7630;

/** Whether `path` is on an overlay mount, as the files of a container are unless they are on a volume. */
export async function isOnOverlay(path: string): Promise<boolean> {
  return isLinux && (await statfs(path).catch(rethrowBug))?.type === OVERLAYFS_SUPER_MAGIC;
}

/** Returns the name of the namespace in which `process.pid` is unique. Only Linux has several. */
export function pidNamespace(): string | undefined {
  return onLinux(() => readlinkSync('/proc/self/ns/pid'));
}

/** Returns the fields of the main thread's `stat` file. Field n of proc(5) has the index n - 2. */
function mainThreadColumns(): string[] | undefined {
  const stat = onLinux(() => readFileSync(`/proc/self/task/${process.pid}/stat`, 'latin1'));
  return stat?.slice(stat.lastIndexOf(')')).split(' ');
}

/**
 * Tells this process from earlier ones with the same pid, and is equal in all its threads. The kernel's start time is preferred,
 * because in Bun each thread has its own `timeOrigin`.
 */
export function processStart(): string {
  const boot = kernelBootId();
  const ticks = mainThreadColumns()?.[20];
  return boot && ticks ? `${boot}/${ticks}` : String(performance.timeOrigin);
}

/**
 * Whether the process whose {@link processStart} is in `text` may run on another kernel, such as another host or a gVisor
 * sandbox. It may also have run before a reboot. Other systems than Linux have no boot id, and assume their own kernel.
 */
export function mayBeOnOtherKernel(text: string): boolean {
  const boot = kernelBootId();
  return isLinux && !(boot && text.includes(`${boot}/`));
}

/** Returns the CPU time of the main thread. Only Linux reports it. */
export function mainThreadSeconds(): { readonly system: number; readonly user: number } | undefined {
  const columns = mainThreadColumns();
  return columns && { system: Number(columns[13]) / 100, user: Number(columns[12]) / 100 };
}
