/** The service in `examples/service`, deployed by its Kubernetes manifest as local processes. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { IS_LONG } from '../support/effort.ts';
import { ROOT } from '../support/markdown.ts';
import { freePort } from '../support/ports.ts';
import type { Pod } from './kubernetes/pod.ts';
import { LocalStatefulSet } from './kubernetes/stateful-set.ts';

const SERVICE = join(ROOT, 'examples/service');
const PAUSE_MS = 100;

const read = (name: string): string => readFileSync(join(SERVICE, name), 'utf8');

/** Applies the manifest with the command of the Dockerfile. Only the ports differ, because they may be in use here. */
async function apply(edit = (manifest: string) => manifest): Promise<LocalStatefulSet> {
  const ports: Record<string, number> = { 3000: await freePort(), 7600: await freePort() };
  const text = edit(read('kubernetes.yaml')).replaceAll(/\b(3000|7600)\b/g, (port) => String(ports[port]));
  const command = JSON.parse(/^CMD (.*)/m.exec(read('Dockerfile'))?.[1] ?? '');
  const manifests = parseAllDocuments(text).map((document) => document.toJS());
  const set = new LocalStatefulSet(
    manifests,
    { command, dir: SERVICE },
    { orders: { secret: 'a secret of the test' } },
  );
  onTestFinished(() => set[Symbol.asyncDispose]());
  onTestFailed(() => {
    for (const { name, ip, output } of set.history) console.log(`${name} at ${ip}:\n${output}`);
  });
  return set;
}

/** A user of the Service. No request is repeated, so each failure of a connection or a pod fails the test. */
class Customer {
  orders = 0;
  /** The pods that have replied after their SIGTERM. */
  readonly servedLate = new Set<Pod>();
  readonly served = new Set<Pod>();
  readonly #set: LocalStatefulSet;
  /** With an agent, the customer stays on one connection until the server closes it, even after its pod has left the Service. */
  readonly #agent: Agent | undefined;
  #connected: { pod: Pod; port: number } | undefined;
  #cookie = '';
  #turn = 0;

  constructor(set: LocalStatefulSet, keepAlive: boolean) {
    this.#set = set;
    this.#agent = keepAlive ? new Agent({ keepAlive }) : undefined;
  }

  /** Places an order, and reads it in a second request, which usually reaches another pod. */
  async order(): Promise<void> {
    const items = { tea: (this.orders % 9) + 1 };
    await this.send('PUT', `/orders/${this.orders}`, { items });
    expect(await this.send('GET', `/orders/${this.orders}`)).toMatchObject({ items });
    this.orders++;
  }

  /** Waits until each order has an invoice, and returns their numbers. */
  async invoices(): Promise<unknown[]> {
    const numbers: unknown[] = [];
    while (numbers.length < this.orders) {
      const { invoice } = await this.send('GET', `/orders/${numbers.length}`);
      if (invoice === null) await sleep(PAUSE_MS);
      else numbers.push(invoice);
    }
    return numbers;
  }

  async send(method: string, path: string, body?: object): Promise<Record<string, unknown>> {
    const endpoints = this.#set.endpoints('orders');
    const isConnected = Object.keys(this.#agent?.freeSockets ?? {}).length > 0;
    const target = (isConnected && this.#connected) || endpoints[this.#turn++ % endpoints.length];
    if (target === undefined) throw new Error('no pod is ready');
    const { pod, port } = target;
    const isLate = Number.isFinite(pod.deletedAtMs);
    const headers = { cookie: this.#cookie, 'content-type': 'application/json' };
    const sent = request({ host: pod.ip, port, method, path, headers, agent: this.#agent ?? false });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    const reply = (await json(response)) as Record<string, unknown>;
    expect(response.statusCode, `${method} ${path} on ${pod.name}: ${reply.error}`).toBeLessThan(300);
    this.#cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? this.#cookie;
    this.#connected = response.headers.connection === 'keep-alive' ? target : undefined;
    this.served.add(pod);
    if (isLate) this.servedLate.add(pod);
    return reply;
  }
}

/** Lets all customers place orders while `work` runs. */
async function underLoad(customers: readonly Customer[], work: () => Promise<void>): Promise<void> {
  let isDone = false;
  const loads = customers.map(async (customer) => {
    for (; !isDone; await sleep(PAUSE_MS)) await customer.order();
  });
  const stop = (): void => {
    isDone = true;
  };
  await Promise.all([...loads, work().then(stop)]).finally(stop);
}

// Other systems have only one loopback address.
test.runIf(IS_LONG && process.platform === 'linux')(
  'the example service is deployed, scaled and redeployed by its manifest without a failed request',
  { timeout: 600_000 },
  async () => {
    const set = await apply();
    const replicas = set.spec.replicas ?? 1;

    // The other pods wait for their nodes. Meanwhile the first one must be neither ready nor restarted.
    const first = set.create(0);
    await set.until(() => first.probed.readiness.length > 0);
    expect(first.probed.readiness).toEqual(['503 opening']);
    const { livenessProbe } = set.spec.template.spec?.containers[0] ?? {};
    await expect.poll(() => first.ask(livenessProbe)).toBe('200 ok');
    await set.scale(replicas);

    const customers = [false, false, true, true].map((keepAlive) => new Customer(set, keepAlive));
    for (const customer of customers) await customer.send('POST', '/session');
    const haveServed = () =>
      [...set.pods.values()].every((pod) => customers.some(({ served }) => served.has(pod)));
    await underLoad(customers, async () => {
      await set.scale(replicas + 1);
      await set.until(haveServed);
      await Promise.all([set.scale(replicas), set.rollOut(replicas)]);
      await set.until(haveServed);
    });

    expect(set.failures).toEqual([]);
    expect(set.history).toHaveLength(2 * replicas + 1);
    expect(set.history.flatMap(({ probed }) => probed.readiness)).toContain('503 draining');
    expect(customers.some(({ servedLate }) => servedLate.size > 0)).toBe(true);
    // Each order has survived, and its job has had an effect exactly once.
    const invoices = (await Promise.all(customers.map((customer) => customer.invoices()))).flat();
    expect(new Set(invoices)).toEqual(new Set(invoices.map((_, index) => index + 1)));
  },
);

test.runIf(process.platform === 'linux')(
  'a pod that waits for the others ends at SIGTERM',
  { timeout: 120_000 },
  async () => {
    const set = await apply();
    const pod = set.create(1);
    await set.until(() => pod.probed.readiness.length > 0);
    await pod.delete();
    expect(set.failures).toEqual([]);
  },
);

test.runIf(IS_LONG && process.platform === 'linux')(
  'a deleted pod keeps its vote until a crashed member has returned',
  { timeout: 300_000 },
  async () => {
    const set = await apply((manifest) => manifest.replace(/(?<=DRAIN_SECONDS, value: )'\d+'/, "'0'"));
    await set.scale(3);
    const [crashed, , deleted] = set.history;
    await crashed?.kill();
    const customer = new Customer(set, false);
    await customer.send('POST', '/session');

    const deleting = deleted?.delete();
    await set.until(() => set.endpoints('orders').length === 1);
    await customer.order();
    const returned = set.create(0);
    await deleting;
    // On a slow machine, the deleted pod can reach its time limit first.
    await set.until(() => returned.isReady && set.endpoints('orders').length === 2);
    expect(await customer.invoices()).toEqual([1]);
    expect(set.failures).toEqual([]);
  },
);
