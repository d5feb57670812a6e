/** What a container runtime gives a pod: its own network, host name and PIDs, and a read-only root. It creates no cgroup. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/markdown.ts';
import { type Running, startProgram } from '../../../support/program.ts';
import { allocateIp, BRIDGE, sh, WORK_DIR } from '../host.ts';
import type { Pod } from '../objects.ts';
import { environmentOf, TOOLS } from './environment.ts';
import { CHECKOUT, type Image, imageOf } from './images.ts';
import { prepareVolume, USER_ID } from './volumes.ts';

const AS_USER = ['setpriv', `--reuid=${USER_ID}`, `--regid=${USER_ID}`, '--clear-groups', '--no-new-privs'];

interface Mount {
  readonly from: string;
  readonly to: string;
  readonly isWritable?: boolean;
}

export class Sandbox {
  readonly ip = allocateIp();
  readonly #pod: Pod;
  readonly #image: Image;
  readonly #root: string;
  /** The name of both the network namespace and its port on the bridge. */
  readonly #network = `p${this.ip}`;
  readonly #mounts: Mount[] = [
    { from: '/usr', to: '/usr' },
    { from: '/dev', to: '/dev' },
    { from: ROOT, to: CHECKOUT },
  ];
  #env: Record<string, string> = {};

  constructor(pod: Pod) {
    this.#pod = pod;
    this.#image = imageOf(pod.spec.containers[0].image);
    this.#root = join(WORK_DIR, 'pods', pod.metadata.uid);
  }

  async create(nameServer: string): Promise<void> {
    this.#env = await environmentOf(this.#pod, this.#image);
    for (const { name, mountPath, readOnly } of this.#pod.spec.containers[0].volumeMounts)
      this.#mounts.push({ from: await prepareVolume(this.#pod, name), to: mountPath, isWritable: !readOnly });
    await this.#createRoot();
    this.#configureNames(nameServer);
    const network = this.#network;
    await sh(`
      ip netns add ${network}
      ip link add ${network} up master ${BRIDGE} type veth peer eth0 netns ${network}
      ip -n ${network} addr add ${this.ip}/16 dev eth0
      ip -n ${network} link set eth0 up
      ip -n ${network} link set lo up`);
  }

  /** Starts the command of the container as process 1 of a new PID namespace. */
  start(): Running {
    const [{ command, args }] = this.#pod.spec.containers;
    const { entrypoint, cmd, workdir } = this.#image;
    const root = this.#root;
    const mounts = this.#mounts.map(
      ({ from, to, isWritable }) => `mount -o bind,${isWritable ? 'rw' : 'ro'} '${from}' ${root}${to}`,
    );
    const script = `
      hostname ${this.#pod.metadata.name}
      mount -o bind,ro ${root} ${root}
      mount -t proc proc ${root}/proc
      mount -o bind,ro '${process.execPath}' ${root}${TOOLS}/node
      ${mounts.join('\n')}
      exec unshare --root ${root} --wd ${workdir} "$@"`;
    const isolated = [`--net=/run/netns/${this.#network}`, 'unshare', '--mount', '--uts', '--pid', '--fork'];
    const argv = [...(command ?? entrypoint), ...(args ?? (command ? [] : cmd))];
    return this.#nsenter([...isolated, 'sh', '-ec', script, 'sh', ...AS_USER, ...argv]);
  }

  /** Starts a further command in a running container, for a hook or in place of `kubectl exec`. */
  exec(container: Running, command: readonly string[]): Running {
    const namespaces = ['--mount', '--uts', '--net', '--pid', '--root', '--wd'];
    const args = [`--target=${initOf(container)}`, ...namespaces, ...AS_USER, ...command];
    return this.#nsenter(args);
  }

  /** Drops all packets from now on. Peers then see silence, as after a power failure, and not a closed connection. */
  async unplug(): Promise<void> {
    await sh(`ip link set ${this.#network} nomaster`);
  }

  async remove(): Promise<void> {
    await sh(`ip link del ${this.#network}; ip netns del ${this.#network}`);
  }

  /** Like a container runtime, starts a new session. Linux then shares the CPU between pods, and not between their threads. */
  #nsenter(args: readonly string[]): Running {
    return startProgram('nsenter', args, { env: this.#env, detached: true });
  }

  async #createRoot(): Promise<void> {
    for (const path of ['/etc', '/proc', TOOLS, this.#image.workdir, ...this.#mounts.map(({ to }) => to)])
      mkdirSync(this.#root + path, { recursive: true });
    const holdfast = `#!/bin/sh\nexec node ${CHECKOUT}/dist/cli/main.js "$@"\n`;
    writeFileSync(join(this.#root, TOOLS, 'holdfast'), holdfast, { mode: 0o755 });
    await sh(
      `cd ${this.#root}; ln -s usr/bin usr/lib usr/lib64 .; touch .${TOOLS}/node; cp "$(command -v tini)" .${TOOLS}`,
    );
  }

  #configureNames(nameServer: string): void {
    const { metadata, spec } = this.#pod;
    const domain = `${metadata.namespace}.svc.cluster.local`;
    const fullName = spec.subdomain ? `${metadata.name}.${spec.subdomain}.${domain} ` : '';
    writeFileSync(
      join(this.#root, 'etc/hosts'),
      `127.0.0.1 localhost\n${this.ip} ${fullName}${metadata.name}\n`,
    );
    writeFileSync(
      join(this.#root, 'etc/resolv.conf'),
      `search ${domain} svc.cluster.local cluster.local\nnameserver ${nameServer}\noptions ndots:5\n`,
    );
  }
}

/** Returns the PID that process 1 of a container has on the host, or 0 if that process has exited. */
function initOf({ child: { pid } }: Running): number {
  try {
    return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
  } catch {
    return 0;
  }
}

/** Sends a signal to process 1 of a container. Does nothing if the container has exited. */
export function signalContainer(container: Running, signal: NodeJS.Signals): void {
  const pid = initOf(container);
  try {
    if (pid !== 0) process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
