/** The real CoreDNS, with the cache settings that kubeadm installs. */
import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../support/ports.ts';
import { allocateIp, BRIDGE, sh, startDaemon, WORK_DIR } from './host.ts';

/** How long CoreDNS keeps an answer. */
export const DNS_CACHE_SECONDS = 30;

const corefile = (ip: string, apiPort: number): string => `
cluster.local:53 {
  bind ${ip}
  errors
  kubernetes cluster.local {
    endpoint http://127.0.0.1:${apiPort}
    ttl ${DNS_CACHE_SECONDS}
  }
  cache ${DNS_CACHE_SECONDS}
  loadbalance
}
.:53 {
  bind ${ip}
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;

/** A name server with its own connection to the API server, so that a test can cut it without affecting other suites. */
export class ClusterDns {
  readonly ip: string;
  readonly #proxy: ChildProcess;

  private constructor(ip: string, proxy: ChildProcess) {
    this.ip = ip;
    this.#proxy = proxy;
  }

  static async start(name: string): Promise<ClusterDns> {
    const [ip, apiPort] = [allocateIp(), await freePort()];
    await sh(`ip addr add ${ip}/16 dev ${BRIDGE}`);
    const proxy = startDaemon(`${name}.dns-proxy`, `kubectl proxy --port ${apiPort}`);
    const path = join(WORK_DIR, `${name}.Corefile`);
    writeFileSync(path, corefile(ip, apiPort));
    startDaemon(`${name}.coredns`, `coredns -conf ${path}`);
    return new ClusterDns(ip, proxy);
  }

  /** While `work` runs, CoreDNS gets no updates from the API server, and keeps serving its last records. */
  async whileStale(work: () => Promise<void>): Promise<void> {
    this.#proxy.kill('SIGSTOP');
    await work().finally(() => this.#proxy.kill('SIGCONT'));
  }
}
