/** One of the shipped manifests in a namespace of its own, with its own nodes and name server. */
import type { StatusReport } from '../../../src/cli/status.ts';
import { Watch } from './api.ts';
import { startArchive } from './archive.ts';
import { type Endpoint, PASSWORD } from './clients.ts';
import { createNamespace } from './control-plane.ts';
import { ClusterDns } from './dns.ts';
import { NodePool } from './kubelet/node-pool.ts';
import { type EndpointSlice, isReady, type Pod } from './objects.ts';
import type { App, Suite } from './suites.ts';
import { waitUntil } from './wait.ts';

/** The number of pods, and of voters, in each manifest. */
export const REPLICAS = 3;
/** Each pod of a StatefulSet needs its own node, even while two nodes are drained or dead. */
export const NODES = REPLICAS + 2;
const SETTLE_SECONDS = 300;
const SECRET = 'secret-of-the-kubernetes-tests-0123456789';

export class Installation {
  readonly app: App;
  readonly namespace: string;
  readonly nodes: NodePool;
  readonly dns: ClusterDns;
  /** Runs a shell script in which `kubectl` uses this namespace. */
  readonly sh: (script: string) => Promise<string>;
  readonly #slices: Watch<EndpointSlice>;

  private constructor({ name, app }: Suite, dns: ClusterDns, sh: Installation['sh']) {
    this.app = app;
    this.namespace = name;
    this.dns = dns;
    this.sh = sh;
    this.nodes = new NodePool(name, dns.ip);
    this.#slices = new Watch(`/apis/discovery.k8s.io/v1/namespaces/${name}/endpointslices`);
  }

  /** Creates everything that the manifest needs, but does not apply it. */
  static async create(suite: Suite): Promise<Installation> {
    const dns = await ClusterDns.start(suite.name);
    const installation = new Installation(suite, dns, await createNamespace(suite.name));
    await installation.nodes.growTo(NODES);
    await installation.#createSecret(suite.app.name, { secret: SECRET, password: PASSWORD });
    const archive = suite.hasArchive ? await startArchive() : { HOLDFAST_BACKUP_ARCHIVE: '' };
    await installation.#createSecret('holdfast-backup', archive);
    return installation;
  }

  /** The Deployment or StatefulSet, as `kubectl` names it. */
  get workload(): string {
    return `${this.app.kind}/${this.app.name}`;
  }

  get pods(): Pod[] {
    return this.nodes.pods.items;
  }

  get readyPods(): Pod[] {
    return this.pods.filter(isReady);
  }

  /** The pods to which kube-proxy would send a new connection: the ready ones, or else terminating ones that still serve. */
  get endpoints(): Endpoint[] {
    const all = this.#slices.items
      .filter(({ metadata }) => metadata.labels['kubernetes.io/service-name'] === this.app.name)
      .flatMap(({ endpoints, ports }) =>
        (endpoints ?? []).map(({ addresses: [host], conditions }) => ({
          host,
          port: ports?.[0]?.port ?? 0,
          ...conditions,
        })),
      );
    const ready = all.filter((endpoint) => endpoint.ready);
    return ready.length > 0 ? ready : all.filter(({ serving }) => serving);
  }

  kubectl(args: string): Promise<string> {
    return this.sh(`kubectl ${args}`);
  }

  /** Waits until exactly `count` pods exist, and all are ready. */
  settled(count = REPLICAS): Promise<void> {
    const isSettled = () => this.pods.length === count && this.readyPods.length === count;
    return waitUntil(`there are ${count} pods, and all are ready`, SETTLE_SECONDS, isSettled);
  }

  async rolledOut(): Promise<void> {
    await this.kubectl(`rollout status ${this.workload} --timeout=${SETTLE_SECONDS}s`);
    await this.settled();
  }

  /** Runs `holdfast status` in a pod. */
  async status(pod = this.readyPods[0]): Promise<StatusReport> {
    if (pod === undefined) throw new Error('no pod is ready');
    const command = ['holdfast', 'status', '--json', '--peer', '127.0.0.1:7600'];
    const { stdout, stderr } = await this.nodes.workerOf(pod).exec(command);
    if (stdout === '') throw new Error(`holdfast status has failed in ${pod.metadata.name}: ${stderr}`);
    return JSON.parse(stdout);
  }

  /** Frees the processors for the other suites. */
  async stop(): Promise<void> {
    const { names } = this.nodes;
    await this.nodes.powerOff(names);
    // With too many dead nodes, Kubernetes would stop evicting pods in the whole cluster.
    await this.kubectl(`delete node -l pool=${this.namespace}`);
  }

  async #createSecret(name: string, values: Record<string, string>): Promise<void> {
    const literals = Object.entries(values).map(([key, value]) => `--from-literal=${key}=${value}`);
    await this.kubectl(`create secret generic ${name} ${literals.join(' ')}`);
  }
}
