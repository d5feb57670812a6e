/** The machine as it looks inside the namespaces of a run: its network, its scratch space and its programs. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../support/markdown.ts';
import { startProgram } from '../../support/program.ts';

/** A tmpfs that disappears with the mount namespace. */
export const WORK_DIR = '/run/cluster';
/** The only files that outlast a run. */
export const LOG_DIR = join(ROOT, 'build/kubernetes');
/** Connects all pods and the host. */
export const BRIDGE = 'pods';
export const HOST_IP = '10.244.0.1';

let addresses = 0;

/** Returns an address on the bridge that has never been used, as most network plugins do for a new pod. */
export function allocateIp(): string {
  addresses++;
  return `10.244.${1 + Math.floor(addresses / 250)}.${1 + (addresses % 250)}`;
}

export async function prepareHost(): Promise<void> {
  rmSync(LOG_DIR, { recursive: true, force: true });
  mkdirSync(LOG_DIR, { recursive: true });
  // Without a fixed MAC address, a bridge borrows that of a port, and changes it when that pod is deleted.
  await sh(`
    mount -t tmpfs tmpfs /run
    mkdir ${WORK_DIR} /run/netns
    ip link set lo up
    ip link add ${BRIDGE} address 02:00:00:00:00:01 up type bridge
    ip addr add ${HOST_IP}/16 dev ${BRIDGE}`);
  process.env.HOME = WORK_DIR;
  process.env.TMPDIR = WORK_DIR;
}

/** Runs a shell script in the checkout, and returns its stdout. Rejects if a command fails. */
export async function sh(script: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const running = startProgram('sh', ['-ec', script], { cwd: ROOT, env: { ...process.env, ...env } });
  const { exitCode, stdout } = await running.ended;
  if (exitCode !== 0) throw new Error(`${script.trim()} has failed: ${running.output().slice(-1_000)}`);
  return stdout;
}

/** Starts a server that must run until the end of the test. `name` is that of its log file. */
export function startDaemon(name: string, commandLine: string, env: NodeJS.ProcessEnv = {}): ChildProcess {
  const [program = '', ...args] = commandLine.trim().split(/\s+/);
  const path = join(LOG_DIR, `${name}.log`);
  const log = openSync(path, 'a');
  const child = spawn(program, args, {
    cwd: WORK_DIR,
    env: { ...process.env, ...env },
    stdio: ['ignore', log, log],
  });
  return child.on('exit', (code, signal) => {
    throw new Error(`${name} has exited with ${signal ?? code}; see ${path}`);
  });
}
