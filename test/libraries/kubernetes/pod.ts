/** A container as a local process, with what the kubelet does: environment, volumes, probes and signals. */

import { once } from 'node:events';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { IContainer, IProbe } from 'kubernetes-models/v1';
import { type Running, startProgram } from '../../support/program.ts';

/** What a pod gets from its StatefulSet, its image and its cluster. */
export interface PodSetup {
  readonly name: string;
  readonly namespace: string;
  readonly ip: string;
  readonly container: IContainer;
  readonly gracePeriodSeconds: number;
  /** The command of the image, and the directory with its files. */
  readonly image: { readonly command: readonly string[]; readonly dir: string };
  /** A JSON file with the IP address of each DNS name. */
  readonly dnsFile: string;
  /** Returns the local directory of a volume. */
  volume(name: string): string;
  /** Reports something for which Kubernetes would restart or kill the container. */
  onFailure(message: string): void;
}

export class Pod {
  readonly name: string;
  readonly ip: string;
  /** The result of the readiness probe. */
  isReady = false;
  /** When the pod got SIGTERM, as `performance.now()`. */
  deletedAtMs = Number.POSITIVE_INFINITY;
  /** The different results of each probe in their order, such as `503 opening`. Failed connections are left out. */
  readonly probed = { liveness: [] as string[], readiness: [] as string[] };
  readonly #setup: PodSetup;
  readonly #program: Running;
  readonly #ended: Promise<unknown>;
  readonly #running = new AbortController();

  constructor(setup: PodSetup) {
    const { name, ip, image, container, onFailure } = setup;
    const [program = '', ...args] = image.command;
    this.name = name;
    this.ip = ip;
    this.#setup = setup;
    this.#program = startProgram(program === 'node' ? process.execPath : program, args, {
      cwd: image.dir,
      env: environmentOf(setup),
    });
    this.#ended = this.#program.ended.then(({ exitCode: code, signal }) => {
      const isExpected = this.#running.signal.aborted || (code === 0 && Number.isFinite(this.deletedAtMs));
      if (!isExpected) onFailure(`${name} has ended with ${signal ?? code}:\n${this.output}`);
      this.#running.abort();
    });
    void this.#probe(container.readinessProbe, this.probed.readiness, (isReady) => {
      this.isReady = isReady;
    });
    void this.#probe(container.livenessProbe, this.probed.liveness, (isLive) => {
      if (!isLive) onFailure(`${name} has failed its liveness probe:\n${this.output}`);
    });
  }

  get output(): string {
    return this.#program.output();
  }

  /** Returns the number of a port of the container, which a probe or a Service can also name. */
  portOf(port: string | number): number {
    return this.#setup.container.ports?.find(({ name }) => name === port)?.containerPort ?? Number(port);
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. Resolves when the process has ended. */
  async delete(): Promise<void> {
    this.deletedAtMs = performance.now();
    this.#program.child.kill('SIGTERM');
    const timer = setTimeout(
      () => this.#program.child.kill('SIGKILL'),
      this.#setup.gracePeriodSeconds * 1_000,
    );
    await this.#ended;
    clearTimeout(timer);
  }

  /** Ends the process at once, like the failure of its node. */
  async kill(): Promise<void> {
    this.isReady = false;
    this.#running.abort();
    this.#program.child.kill('SIGKILL');
    await this.#ended;
  }

  /** Sends one request of a probe. Resolves to its status and body, or to `undefined` if there is no response. */
  async ask({ httpGet, timeoutSeconds = 1 }: IProbe = {}): Promise<string | undefined> {
    const signal = AbortSignal.timeout(timeoutSeconds * 1_000);
    const port = this.portOf(httpGet?.port ?? 0);
    try {
      const request = get({ host: this.ip, port, path: httpGet?.path, agent: false, signal });
      const [response] = await once(
        request.on('error', () => {}),
        'response',
      );
      return `${response.statusCode} ${(await text(response)).trim()}`;
    } catch {
      return undefined;
    }
  }

  /** Repeats a probe while the process runs. The defaults are those of Kubernetes. */
  async #probe(
    probe: IProbe | undefined,
    results: string[],
    report: (isFine: boolean) => void,
  ): Promise<void> {
    const { periodSeconds = 10, failureThreshold = 3 } = probe ?? {};
    const { signal } = this.#running;
    for (let failures = 0; !signal.aborted;) {
      const result = await this.ask(probe);
      if (signal.aborted) return;
      if (result !== undefined && result !== results.at(-1)) results.push(result);
      failures = /^[23]/.test(result ?? '') ? 0 : failures + 1;
      if (failures === 0 || failures === failureThreshold) report(failures === 0);
      await sleep(periodSeconds * 1_000, undefined, { signal }).catch(() => {});
    }
  }
}

/** Returns the variables of the container, with `$(NAME)` expanded and with local paths for its volumes. */
function environmentOf({ name, namespace, ip, container, dnsFile, volume }: PodSetup): NodeJS.ProcessEnv {
  const fields: Record<string, string> = { 'metadata.name': name, 'metadata.namespace': namespace };
  const env: NodeJS.ProcessEnv = {};
  for (const { name, value, valueFrom } of container.env ?? []) {
    const written = value ?? fields[valueFrom?.fieldRef?.fieldPath ?? ''];
    if (written === undefined) throw new Error(`this test does not know the source of ${name}`);
    const expanded = written.replaceAll(/\$\((\w+)\)/g, (whole, other) => env[other] ?? whole);
    const mount = container.volumeMounts?.find(({ mountPath }) => expanded.startsWith(`${mountPath}/`));
    if (mount === undefined && expanded.startsWith('/')) throw new Error(`${name} is on no volume`);
    env[name] = mount ? join(volume(mount.name), expanded.slice(mount.mountPath.length)) : expanded;
  }
  return {
    ...env,
    NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, 'pod-network.cjs'))}`,
    TEST_POD: JSON.stringify({ hostname: name, ip, dnsFile }),
  };
}
