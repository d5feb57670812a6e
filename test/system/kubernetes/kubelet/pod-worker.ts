/** The life of one pod, as a kubelet manages it: start, probes, status, `preStop`, SIGTERM and SIGKILL. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { exitCodeAfter } from '../../../../src/cli/common/interrupt.ts';
import type { Ended, Running } from '../../../support/program.ts';
import { ignoreIfGone, request } from '../api.ts';
import { LOG_DIR } from '../host.ts';
import type { Pod } from '../objects.ts';
import { probeResults } from './probes.ts';
import { Sandbox, signalContainer } from './sandbox.ts';

/** A kubelet reports the address of a pod only after it has noticed that the container runs. */
const FIRST_STATUS_MS = 1_000;

export interface PodSetup {
  readonly nameServer: string;
  /** The time for pulling the image. */
  readonly startDelayMs: number;
  /** Reports a crash, a failed liveness probe or an exceeded grace period. Each fails the test, so no container is restarted. */
  readonly onIncident: (message: string) => void;
  /** Reports a `preStop` hook that has exited with an error. A kubelet stops the container all the same. */
  readonly onFailedHook: (message: string) => void;
}

export class PodWorker {
  readonly pod: Pod;
  readonly #setup: PodSetup;
  readonly #sandbox: Sandbox;
  /** Resolves when the container runs, or is certain never to start. */
  readonly #started: Promise<void>;
  readonly #exited = new AbortController();
  #container: Running | undefined;
  #exitCode: number | undefined;
  #isReady = false;
  #isTerminating = false;
  #isPoweredOff = false;
  /** Keeps the status updates in order. */
  #reports = Promise.resolve();

  constructor(pod: Pod, setup: PodSetup) {
    this.pod = pod;
    this.#setup = setup;
    this.#sandbox = new Sandbox(pod);
    this.#started = this.#start();
  }

  get ip(): string {
    return this.#sandbox.ip;
  }

  /** In place of `kubectl logs`. */
  get logs(): string {
    return this.#container?.output() ?? '';
  }

  /** In place of `kubectl exec`. */
  exec(command: readonly string[]): Promise<Ended> {
    if (this.#container === undefined) throw new Error(`${this.pod.metadata.name} has not started`);
    return this.#sandbox.exec(this.#container, command).ended;
  }

  /** Stops the container gracefully, and then confirms the deletion to the API server. Idempotent. */
  async terminate(graceSeconds: number): Promise<void> {
    if (this.#isTerminating || this.#isPoweredOff) return;
    this.#isTerminating = true;
    await this.#started;
    if (this.#container !== undefined && this.#exitCode === undefined)
      await this.#stop(this.#container, graceSeconds);
    await this.#reports;
    if (this.#isPoweredOff) return;
    await this.#sandbox.remove();
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.pod.metadata.uid } };
    await request('DELETE', this.#path, options).catch(ignoreIfGone);
  }

  /** Stops the pod like a power failure. Neither its peers nor the API server are told. */
  async powerOff(): Promise<void> {
    this.#isPoweredOff = true;
    await this.#started;
    if (this.#container === undefined || this.#exitCode !== undefined) return;
    this.#note('power failure');
    await this.#sandbox.unplug();
    signalContainer(this.#container, 'SIGKILL');
  }

  get #path(): string {
    return `/api/v1/namespaces/${this.pod.metadata.namespace}/pods/${this.pod.metadata.name}`;
  }

  async #start(): Promise<void> {
    await Promise.all([this.#sandbox.create(this.#setup.nameServer), sleep(this.#setup.startDelayMs)]);
    if (this.#isTerminating || this.#isPoweredOff) return;
    this.#note(`starting on ${this.pod.spec.nodeName} with the address ${this.ip}`);
    const container = this.#sandbox.start();
    this.#container = container;
    for (const stream of [container.child.stdout, container.child.stderr])
      stream?.on('data', (text: string) => this.#log(text));
    void container.ended.then((ended) => this.#onExit(ended));
    void this.#probeReadiness();
    void this.#probeLiveness();
    await sleep(FIRST_STATUS_MS);
    this.#report();
  }

  async #stop(container: Running, graceSeconds: number): Promise<void> {
    const deadline = setTimeout(() => {
      this.#incident(`did not exit within its grace period of ${graceSeconds} s`);
      signalContainer(container, 'SIGKILL');
    }, graceSeconds * 1_000);
    const hook = this.pod.spec.containers[0].lifecycle?.preStop.exec.command;
    if (hook !== undefined) {
      this.#note('running preStop');
      const { exitCode, stderr } = await this.exec(hook);
      this.#note(`preStop has exited with ${exitCode} ${stderr}`);
      if (exitCode !== 0 && !this.#isPoweredOff)
        this.#setup.onFailedHook(`the preStop hook of ${this.pod.metadata.name} has failed: ${stderr}`);
    }
    this.#note('SIGTERM');
    signalContainer(container, 'SIGTERM');
    await container.ended;
    clearTimeout(deadline);
  }

  #onExit({ exitCode, signal }: Ended): void {
    this.#exitCode = exitCode ?? exitCodeAfter(signal ?? 'SIGKILL');
    this.#isReady = false;
    this.#exited.abort();
    this.#note(`exited with ${this.#exitCode}`);
    const isJob = this.pod.spec.restartPolicy === 'Never';
    const expected = this.#isTerminating ? [0, exitCodeAfter('SIGTERM')] : isJob ? [0] : [];
    if (!expected.includes(this.#exitCode))
      this.#incident(`has exited with ${this.#exitCode}: ${this.logs.slice(-500)}`);
    this.#report();
  }

  async #probeReadiness(): Promise<void> {
    const [container] = this.pod.spec.containers;
    for await (const isOk of probeResults(
      container.readinessProbe,
      container,
      this.ip,
      this.#exited.signal,
    )) {
      if (isOk === this.#isReady) continue;
      this.#isReady = isOk;
      this.#note(isOk ? 'ready' : 'not ready');
      this.#report();
    }
  }

  async #probeLiveness(): Promise<void> {
    const [container] = this.pod.spec.containers;
    for await (const isOk of probeResults(container.livenessProbe, container, this.ip, this.#exited.signal))
      if (!isOk && !this.#isTerminating) this.#incident('has failed its liveness probe');
  }

  #report(): void {
    if (this.#isPoweredOff) return;
    const patch = { metadata: { uid: this.pod.metadata.uid }, status: this.#status() };
    this.#reports = this.#reports.then(() =>
      request<void>('PATCH', `${this.#path}/status`, patch).catch(ignoreIfGone),
    );
  }

  #status(): object {
    const [{ name, image }] = this.pod.spec.containers;
    const exitCode = this.#exitCode;
    const ready = this.#isReady;
    const state = exitCode === undefined ? { running: {} } : { terminated: { exitCode } };
    const condition = { status: ready ? 'True' : 'False', lastTransitionTime: new Date().toISOString() };
    return {
      phase: exitCode === undefined ? 'Running' : exitCode === 0 ? 'Succeeded' : 'Failed',
      podIP: this.ip,
      podIPs: [{ ip: this.ip }],
      conditions: ['Ready', 'ContainersReady'].map((type) => ({ type, ...condition })),
      containerStatuses: [{ name, image, imageID: '', ready, restartCount: 0, state }],
    };
  }

  #incident(message: string): void {
    if (!this.#isPoweredOff) this.#setup.onIncident(`${this.pod.metadata.name} ${message}`);
  }

  #note(message: string): void {
    this.#log(`${new Date().toISOString()} kubelet: ${message.trim()}\n`);
  }

  #log(text: string): void {
    appendFileSync(join(LOG_DIR, `${this.pod.metadata.namespace}.${this.pod.metadata.name}.log`), text);
  }
}
