/**
 * The controllers of a StatefulSet and its Services, for pods that are local processes. Like Kubernetes, they know only
 * the manifest and the results of the probes. Each new pod gets another address in 127.0.0.0/8.
 */
import { randomInt } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { IStatefulSet, IStatefulSetSpec } from 'kubernetes-models/apps/v1';
import type { IService } from 'kubernetes-models/v1';
import { temporaryDirectory } from '../../support/cluster.ts';
import { Pod, type PodSetup } from './pod.ts';

const NAMESPACE = 'shop';
/** A Service sends requests to a pod for this time after its SIGTERM, because the proxies learn of it late. */
const ENDPOINT_LAG_MS = 1_000;
const POLL_MS = 20;

/** The files of each Secret, by its name. */
type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>;

export class LocalStatefulSet implements AsyncDisposable {
  /** The present pod of each ordinal. */
  readonly pods = new Map<number, Pod>();
  /** All pods, including the deleted ones. */
  readonly history: Pod[] = [];
  /** The containers that have ended by themselves, were killed, or have failed their liveness probe. */
  readonly failures: string[] = [];
  readonly spec: IStatefulSetSpec;
  readonly #name: string;
  readonly #services: readonly IService[];
  readonly #image: PodSetup['image'];
  readonly #secrets: Secrets;
  readonly #dir = temporaryDirectory();
  readonly #dnsFile = join(this.#dir.path, 'dns.json');
  readonly #subnet = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  #isDisposed = false;

  constructor(manifests: readonly (IStatefulSet | IService)[], image: PodSetup['image'], secrets: Secrets) {
    const set = manifests.find((manifest) => manifest.kind === 'StatefulSet');
    if (set?.spec?.podManagementPolicy !== 'Parallel') throw new Error('the first pod would wait alone');
    this.spec = set.spec;
    this.#name = set.metadata?.name ?? '';
    this.#services = manifests.filter((manifest) => manifest.kind === 'Service');
    this.#image = image;
    this.#secrets = secrets;
  }

  /** Starts the pod of an ordinal. It has the volume claims of the previous pod with this ordinal. */
  create(ordinal: number): Pod {
    const { containers: [container] = [], terminationGracePeriodSeconds = 30 } =
      this.spec.template.spec ?? {};
    if (container === undefined || this.#isDisposed) throw new Error('the pod cannot be started');
    const name = `${this.#name}-${ordinal}`;
    const ip = `${this.#subnet}.${this.history.length + 1}`;
    const pod = new Pod({
      name,
      namespace: NAMESPACE,
      ip,
      container,
      gracePeriodSeconds: terminationGracePeriodSeconds,
      image: this.#image,
      dnsFile: this.#dnsFile,
      volume: (volume) => this.#volume(volume, name, ip),
      onFailure: (message) => this.failures.push(message),
    });
    this.pods.set(ordinal, pod);
    this.history.push(pod);
    this.#publishDns();
    return pod;
  }

  /** Like `kubectl scale`. Resolves when the surplus pods have ended, and the others are ready. */
  async scale(replicas: number): Promise<void> {
    const ordinals = [...Array(replicas).keys()];
    for (const ordinal of ordinals) if (!this.pods.has(ordinal)) this.create(ordinal);
    await Promise.all([...this.pods.keys()].filter((n) => n >= replicas).map((n) => this.#delete(n)));
    await this.until(() => ordinals.every((ordinal) => this.pods.get(ordinal)?.isReady));
  }

  /**
   * Like `kubectl rollout restart`: replaces each pod from the highest ordinal. It ignores `minReadySeconds`, because
   * the readiness alone must mean that the next pod may stop.
   */
  async rollOut(replicas: number): Promise<void> {
    for (let ordinal = replicas - 1; ordinal >= 0; ordinal--) {
      await this.#delete(ordinal);
      const pod = this.create(ordinal);
      await this.until(() => pod.isReady);
    }
  }

  /** Returns the pods to which a Service sends new connections, with their ports. */
  endpoints(service: string): { pod: Pod; port: number }[] {
    const [{ port = 0, targetPort = port } = {}] = this.#service(service)?.ports ?? [];
    return this.history
      .filter(({ isReady, deletedAtMs }) => isReady && performance.now() < deletedAtMs + ENDPOINT_LAG_MS)
      .map((pod) => ({ pod, port: pod.portOf(targetPort) }));
  }

  /** Waits for a condition. Rejects as soon as a container has failed. */
  async until(isMet: () => unknown): Promise<void> {
    for (; ; await sleep(POLL_MS)) {
      if (this.failures.length > 0) throw new Error(this.failures.join('\n'));
      if (this.#isDisposed) throw new Error('the test has ended');
      if (await isMet()) return;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await Promise.all(this.history.map((pod) => pod.kill()));
    this.#dir.remove();
  }

  async #delete(ordinal: number): Promise<void> {
    await this.pods.get(ordinal)?.delete();
    this.pods.delete(ordinal);
    this.#publishDns();
  }

  #service(name: string | undefined): IService['spec'] {
    return this.#services.find(({ metadata }) => metadata?.name === name)?.spec;
  }

  /** Writes the records of the headless Service. It omits the pods that are not ready, unless the manifest wants them. */
  #publishDns(): void {
    if (this.#isDisposed) return;
    const { serviceName } = this.spec;
    const { publishNotReadyAddresses } = this.#service(serviceName) ?? {};
    const records = [...this.pods.values()]
      .filter(({ isReady }) => isReady || publishNotReadyAddresses)
      .map(({ name, ip }) => [`${name}.${serviceName}.${NAMESPACE}.svc`, ip]);
    // The pods read the file at any time, so it is replaced in one step.
    writeFileSync(`${this.#dnsFile}.new`, JSON.stringify(Object.fromEntries(records)));
    renameSync(`${this.#dnsFile}.new`, this.#dnsFile);
  }

  /** A claim belongs to the name of a pod, and so outlasts it. Every other volume is new for each pod. */
  #volume(name: string, pod: string, ip: string): string {
    const isClaim = this.spec.volumeClaimTemplates?.some(({ metadata }) => metadata?.name === name);
    const dir = join(this.#dir.path, `${name}-${isClaim ? pod : ip}`);
    mkdirSync(dir, { recursive: true });
    const secret = this.spec.template.spec?.volumes?.find((volume) => volume.name === name)?.secret;
    for (const [file, content] of Object.entries(this.#secrets[secret?.secretName ?? ''] ?? {}))
      writeFileSync(join(dir, file), content);
    return dir;
  }
}
