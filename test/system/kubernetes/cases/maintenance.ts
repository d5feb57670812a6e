/** What an operator does to a healthy installation. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { DNS_CACHE_SECONDS } from '../dns.ts';
import { type Installation, NODES, REPLICAS } from '../installation.ts';
import { readSecret } from '../kubelet/volumes.ts';
import type { Pod } from '../objects.ts';
import { waitUntil } from '../wait.ts';
import type { Case } from './case.ts';

/** Longer than the hook `preStop` of the Deployment, so its old pods get SIGTERM before any new pod runs. */
const IMAGE_PULL_MS = 10_000;

const nodesOf = (pods: readonly Pod[]): string[] => [...new Set(pods.map(({ spec }) => spec.nodeName ?? ''))];

/** Returns a function that lists the ready pods which did not exist at this call. */
export function watchForNewPods(installation: Installation): () => Pod[] {
  const old = installation.pods.map(({ metadata }) => metadata.uid);
  return () => installation.readyPods.filter(({ metadata }) => !old.includes(metadata.uid));
}

export const restart: Case = {
  async run(installation) {
    // Answers that an earlier case has cached would expire during the rollout. Fresh ones stay wrong for the longest time.
    await sleep(DNS_CACHE_SECONDS * 1_000);
    const newPods = watchForNewPods(installation);
    await installation.kubectl(`rollout restart ${installation.workload}`);
    await installation.rolledOut();
    assert.equal(newPods().length, REPLICAS);
  },
};

/** Undoes a rollout when its first pod is ready. */
export const undo: Case = {
  async run(installation) {
    const newPods = watchForNewPods(installation);
    await installation.kubectl(`rollout restart ${installation.workload}`);
    await waitUntil('a new pod is ready', 120, () => newPods().length > 0);
    await installation.kubectl(`rollout undo ${installation.workload}`);
    await installation.rolledOut();
  },
};

export const rotateSecret: Case = {
  async run(installation) {
    const read = async () =>
      new Map(await readSecret(installation.namespace, installation.app.name)).get('secret');
    const old = await read();
    await installation.sh(`bash deploy/kubernetes/rotate-secret.sh ${installation.workload}`);
    const rotated = await read();
    assert.match(rotated ?? '', /^[0-9a-f]{64}$/);
    assert.notEqual(rotated, old);
  },
};

export const scale: Case = {
  async run(installation) {
    await installation.kubectl(`scale ${installation.workload} --replicas=${NODES}`);
    await installation.settled(NODES);
    await installation.kubectl(`scale ${installation.workload} --replicas=${REPLICAS}`);
  },
};

/** Drains two nodes at the same time. Only the disruption budget keeps their pods from stopping together. */
export const drain: Case = {
  run: (installation) => whileDrained(installation, nodesOf(installation.pods).slice(0, 2)),
};

/** A drain leaves two voters on one node. The status must warn, and its advice must help when the nodes are back. */
export const sharedNode: Case = {
  async run(installation) {
    const warning = async () =>
      (await installation.status()).problems.find(({ name }) => name === 'VotesInOneZone');
    const kept = nodesOf(installation.pods).slice(0, 2);
    const drained = installation.nodes.names.filter((name) => !kept.includes(name));
    await whileDrained(installation, drained);
    assert.match((await warning())?.detail ?? 'no warning', /kubectl delete pod/);

    const { pods } = installation;
    const crowded = pods.find((pod) => nodesOf(pods.filter((other) => other !== pod)).length === kept.length);
    await installation.kubectl(`delete pod ${crowded?.metadata.name}`);
    await installation.settled();
    assert.equal(await warning(), undefined);
  },
};

/** Deletes all pods at once, which bypasses the disruption budget. Writes may pause, but none may be lost. */
export const deleteAll: Case = {
  maxPauseSeconds: 60,
  async run(installation) {
    installation.nodes.startDelayMs = IMAGE_PULL_MS;
    await installation.kubectl(`delete pod -l app=${installation.app.name}`);
    await installation.settled();
    installation.nodes.startDelayMs = 0;
  },
};

async function whileDrained(installation: Installation, nodes: readonly string[]): Promise<void> {
  await installation.kubectl(`cordon ${nodes.join(' ')}`);
  try {
    await Promise.all(
      nodes.map((node) => installation.kubectl(`drain ${node} --delete-emptydir-data --timeout=300s`)),
    );
    await installation.settled();
  } finally {
    await installation.kubectl(`uncordon ${nodes.join(' ')}`);
  }
}
