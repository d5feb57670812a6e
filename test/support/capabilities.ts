/**
 * What tests may need from the machine. A test skips itself with `has`, and `required-tools.ts` fails CI unless every row
 * works. `test/repo/tidy/skips.ts` refuses skip conditions that would bypass that check.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';

/** Where `test/libraries/install.mjs` puts redis-py. */
export const PYTHONPATH = join(import.meta.dirname, '../libraries/node_modules/.python');

/** A command prefix that makes file permissions apply. Root keeps its user id, so that it can still read its checkout. */
export const UNPRIVILEGED =
  process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all'] : [];

const addresses = () => Object.values(networkInterfaces()).flat();

/** Returns an IPv4 address of this machine other than the loopback. */
export const externalAddress = (): string | undefined =>
  addresses().find((one) => one?.family === 'IPv4' && !one.internal)?.address;

/** The start of a command line that creates namespaces without privileges. */
export const UNSHARE = 'unshare --user --map-root-user';

/** A command prefix that applies `SystemCallFilter` as a systemd unit does. */
export function underFilter(filter: string): string[] {
  return ['env', 'INVOCATION_ID=1', 'python3', join(import.meta.dirname, 'syscall-filter.py'), filter];
}

/** Returns a command line that runs `script` in `folder/root`, an overlay mount that only the script can see. */
export function onOverlay(folder: string, script: string): string {
  const layers = `mount -t tmpfs tmpfs ${folder} && cd ${folder} && mkdir lower upper work root`;
  const mount = 'mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay root';
  return `${UNSHARE} --mount sh -c '${layers} && ${mount} && cd root && ${script}'`;
}

/** A command line must succeed. For anything that a kernel or a sandbox can forbid, it performs the operation itself. */
export const PROBES = {
  mounts: `${UNSHARE} --mount sh -c 'mount -t tmpfs tmpfs /tmp && nsenter --target=$$ --mount true'`,
  'network namespaces': `${UNSHARE} --net --mount sh -c 'mount -t tmpfs tmpfs /run && ip netns add a && ip link add type veth && nft add table ip a'`,
  'pid namespaces': `${UNSHARE} --pid --fork true`,
  'time namespaces': `${UNSHARE} --time --fork true`,
  'overlay mounts': onOverlay('/tmp', 'true'),
  seccomp: `'${underFilter('@system-service').join("' '")}' true`,
  root: 'unshare --pid --fork --mount-proc setpriv --reuid=4321 true',
  'file permissions': [...UNPRIVILEGED, 'true'].join(' '),
  Linux: () => process.platform === 'linux' && existsSync('/proc/net/tcp'),
  '/dev/full': 'test -c /dev/full',
  IPv6: () => addresses().some((one) => one?.address === '::1'),
  'external address': () => externalAddress() !== undefined,
  terminal: 'script -qec "test -t 1" /dev/null',
  'redis-cli': 'redis-cli --version',
  'Redis with TLS': 'redis-cli --tls --version',
  'redis-benchmark': 'redis-benchmark --version',
  'redis-py': () => existsSync(PYTHONPATH),
  openssl: 'openssl version | grep "^OpenSSL [3-9]"',
  curl: 'curl --retry-all-errors --version',
  promtool: 'promtool --version',
  'systemd-analyze': 'systemd-analyze --version',
  'Docker Compose': 'docker compose version || docker-compose version',
  tini: 'tini -s -- true',
  dnsmasq: 'PATH=$PATH:/usr/sbin dnsmasq --version',
  actionlint: 'actionlint --version',
  bun: 'bun --version',
  deno: 'deno --version',
};

export type Capability = keyof typeof PROBES;

/** Whether a command line exits with 0. */
export const succeeds = (line: string): boolean =>
  spawnSync(line, { shell: true, stdio: 'ignore' }).status === 0;

/** Whether this process has all of these capabilities. */
export function has(...names: Capability[]): boolean {
  return names
    .map((name) => PROBES[name])
    .every((probe) => (typeof probe === 'string' ? succeeds(probe) : probe()));
}
