/**
 * The stand-in for the kubelets of the nodes on which one namespace runs. The real kubelet needs a container runtime, and
 * both would rearrange the cgroups of this machine.
 */
import { request, Watch } from '../api.ts';
import type { Pod } from '../objects.ts';
import { PodWorker } from './pod-worker.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const HEARTBEAT_MS = 5_000;
const CAPACITY = { cpu: '8', memory: '32Gi', pods: '110' };

export class NodePool {
  readonly pods: Watch<Pod>;
  /** How long each new pod takes to pull its image. */
  startDelayMs = 0;
  readonly #namespace: string;
  readonly #nameServer: string;
  /** The heartbeat of each running node, by its name. */
  readonly #heartbeats = new Map<string, NodeJS.Timeout>();
  /** By the UID of the pod. */
  readonly #workers = new Map<string, PodWorker>();
  readonly #incidents: string[] = [];
  readonly #failedHooks: string[] = [];
  #added = 0;

  constructor(namespace: string, nameServer: string) {
    this.#namespace = namespace;
    this.#nameServer = nameServer;
    const path = `/api/v1/namespaces/${namespace}/pods`;
    this.pods = new Watch<Pod>(path, (pod, isDeleted) => this.#onChange(pod, isDeleted));
  }

  /** The names of the running nodes. */
  get names(): string[] {
    return [...this.#heartbeats.keys()];
  }

  /** The workers of all pods that were ever scheduled, including the deleted ones. */
  get workers(): PodWorker[] {
    return [...this.#workers.values()];
  }

  workerOf({ metadata }: Pod): PodWorker {
    const worker = this.#workers.get(metadata.uid);
    if (worker === undefined) throw new Error(`${metadata.name} has not been scheduled`);
    return worker;
  }

  /** Returns what has gone wrong with containers since the last call. */
  takeIncidents(): string[] {
    return this.#incidents.splice(0);
  }

  /** Returns the `preStop` hooks that have failed since the last call. */
  takeFailedHooks(): string[] {
    return this.#failedHooks.splice(0);
  }

  /** Registers new nodes until `count` are running. */
  async growTo(count: number): Promise<void> {
    while (this.#heartbeats.size < count) {
      const name = `${this.#namespace}-node-${++this.#added}`;
      const lease = () => ({ metadata: { name }, spec: { holderIdentity: name, renewTime: microTime() } });
      await request('POST', LEASES, lease());
      this.#heartbeats.set(
        name,
        setInterval(() => request('PATCH', `${LEASES}/${name}`, lease()), HEARTBEAT_MS),
      );
      await request('POST', '/api/v1/nodes', {
        metadata: { name, labels: { 'kubernetes.io/hostname': name, pool: this.#namespace } },
        status: {
          capacity: CAPACITY,
          allocatable: CAPACITY,
          conditions: [{ type: 'Ready', status: 'True' }],
        },
      });
    }
  }

  /** Cuts the power of these nodes for good. Their Node objects stay until somebody deletes them. */
  async powerOff(names: readonly string[]): Promise<void> {
    for (const name of names) {
      clearInterval(this.#heartbeats.get(name));
      this.#heartbeats.delete(name);
    }
    const victims = this.workers.filter(({ pod }) => names.includes(pod.spec.nodeName ?? ''));
    await Promise.all(victims.map((worker) => worker.powerOff()));
  }

  #onChange(pod: Pod, isDeleted: boolean): void {
    const { uid, deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata;
    if (!this.#heartbeats.has(pod.spec.nodeName ?? '')) return;
    const worker = this.#workers.get(uid) ?? this.#startPod(pod);
    if (isDeleted || deletionTimestamp !== undefined)
      void worker.terminate(deletionGracePeriodSeconds || pod.spec.terminationGracePeriodSeconds);
  }

  #startPod(pod: Pod): PodWorker {
    const worker = new PodWorker(pod, {
      nameServer: this.#nameServer,
      startDelayMs: this.startDelayMs,
      onIncident: (message) => this.#incidents.push(message),
      onFailedHook: (message) => this.#failedHooks.push(message),
    });
    this.#workers.set(pod.metadata.uid, worker);
    return worker;
  }
}

/** A lease requires six decimal places. */
const microTime = (): string => new Date().toISOString().replace('Z', '000Z');
