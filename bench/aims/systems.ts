/** holdfast and Redis with Sentinel on three machines of `test/chaos`. Both keep their data in memory only. */
import { execFile } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Machines } from '../../test/chaos/machines.js';
import { Cluster, NAMES, PeerProcess } from '../drivers/cluster.js';
import { DOWN_AFTER_MS, Processes, until } from '../sentinel/systems.js';

const SENTINEL_PORT = 26379;

/** A running system. */
export interface System extends AsyncDisposable {
  /** The applications on the machine of the leader or primary, and on another one. */
  readonly leader: PeerProcess;
  readonly follower: PeerProcess;
  /** Returns the processes of the system on a machine. The first one has the data. */
  pids(name: string): readonly number[];
}

/** Three peers with default options. */
export async function startHoldfast(machines: Machines): Promise<System> {
  const cluster = await Cluster.open(undefined, machines);
  const leader = await cluster.leader();
  const followers = await cluster.followers();
  return {
    leader,
    follower: followers[0] ?? leader,
    pids: (name) => [leader, ...followers].filter((peer) => peer.name === name).map(({ pid }) => pid),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

/** A primary on the first machine, replicas on the others, and a sentinel on each. */
export async function startRedis(machines: Machines, scratch: string): Promise<System> {
  const processes = new Processes();
  const pids = new Map<string, number[]>(NAMES.map((name) => [name, []]));
  const start = (name: string, settings: readonly string[], ...flags: string[]): void => {
    const dir = mkdtempSync(join(scratch, name));
    const file = join(dir, 'redis.conf');
    writeFileSync(file, [`dir ${dir}`, 'protected-mode no', ...settings, ''].join('\n'));
    const [program = '', ...args] = [...machines.plainPrefix(name), 'redis-server', file, ...flags];
    pids.get(name)?.push(processes.start(program, args, dir).pid ?? 0);
  };
  const untilInfo = (name: string, port: number, expected: RegExp): Promise<void> => {
    const [program = '', ...args] = [...machines.plainPrefix(name), 'redis-cli', '-p', `${port}`, 'info'];
    return until(`${expected}`, async () => expected.test((await promisify(execFile)(program, args)).stdout));
  };
  const leader = new PeerProcess('a', machines.plainPrefix('a'));
  const follower = new PeerProcess('b', machines.plainPrefix('b'));
  const stop = async () => {
    await Promise.all([leader.kill(), follower.kill(), processes[Symbol.asyncDispose]()]);
  };
  try {
    const primary = `${machines.host('a')} 6379`;
    for (const name of NAMES)
      start(name, ['save ""', 'repl-diskless-sync no', name === 'a' ? '' : `replicaof ${primary}`]);
    await untilInfo('a', 6379, /state=online.*state=online/s);
    const settings = [
      `sentinel monitor main ${primary} 2`,
      `sentinel down-after-milliseconds main ${DOWN_AFTER_MS}`,
      `sentinel failover-timeout main ${3 * DOWN_AFTER_MS}`,
    ];
    for (const name of NAMES) start(name, settings, '--sentinel');
    for (const name of NAMES) await untilInfo(name, SENTINEL_PORT, /status=ok.*slaves=2,sentinels=3/);
    const sentinels = [{ host: '127.0.0.1', port: SENTINEL_PORT }];
    for (const client of [leader, follower]) await client.ask('connectRedis', { sentinels, name: 'main' });
  } catch (error) {
    await stop();
    throw error;
  }
  return { leader, follower, pids: (name) => pids.get(name) ?? [], [Symbol.asyncDispose]: stop };
}
