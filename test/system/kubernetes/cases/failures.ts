/** Failures of nodes and of DNS, each with the steps of its runbook entry. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Installation, NODES, REPLICAS } from '../installation.ts';
import type { Pod } from '../objects.ts';
import { waitUntil } from '../wait.ts';
import type { Case } from './case.ts';
import { watchForNewPods } from './maintenance.ts';

const DEAD_NODE_ADVICE = /make sure that this machine is off, then run `kubectl delete node/;
/** Longer than `listLagMs`, so that a pod that wrongly turns ready after that time is caught. */
const STALE_DNS_MS = 100_000;

export const oneDeadNode: Case = {
  maxPauseSeconds: 5,
  async run(installation) {
    const newPods = watchForNewPods(installation);
    const [leader] = await podsWithLeaderFirst(installation);
    await powerOff(installation, [leader]);
    // Only a Deployment replaces a pod that is stuck in `Terminating`.
    if (installation.app.kind === 'deployment')
      await waitUntil('the pod is replaced', 180, () => newPods().length === 1);
    else await expectAdviceInStatus(installation, installation.readyPods[0]);
    await replaceNodes(installation, [leader]);
  },
};

/** Writes stop until the operator has deleted the Nodes. */
export const twoDeadNodes: Case = {
  maxPauseSeconds: 300,
  async run(installation, load) {
    const { app, nodes } = installation;
    const [leader, follower, survivor] = await podsWithLeaderFirst(installation);
    const killed = [leader, follower];
    const oldWorkers = nodes.workers.length;
    await powerOff(installation, killed, () => {
      if (app.kind === 'deployment') load.permitLastWritesToBeLost(killed.map(ipOf), ipOf(survivor));
    });
    await expectAdviceInStatus(installation, survivor);
    if (app.kind === 'deployment')
      await waitUntil('the log of a new pod says what to do', 120, () =>
        nodes.workers.slice(oldWorkers).some(({ logs }) => DEAD_NODE_ADVICE.test(logs)),
      );
    await replaceNodes(installation, killed);
  },
};

/**
 * A rollout while CoreDNS serves old records. A new pod of a Deployment cannot get a vote, so the rollout must stall at that
 * pod. It must finish when DNS works again.
 */
export const staleDns: Case = {
  async run(installation) {
    const newPods = watchForNewPods(installation);
    await installation.dns.whileStale(async () => {
      await installation.kubectl(`rollout restart ${installation.workload}`);
      await sleep(STALE_DNS_MS);
      if (installation.app.kind === 'deployment')
        assert.equal(newPods().length, 0, 'a pod that DNS does not list has become ready');
    });
    await installation.rolledOut();
  },
};

export const ipOf = ({ status }: Pod): string => status.podIP ?? '';

async function podsWithLeaderFirst(installation: Installation): Promise<[Pod, Pod, Pod]> {
  const { shards, peers } = await installation.status();
  const address = peers.find(({ name }) => name === shards[0]?.leader)?.address ?? '';
  const isLeader = (pod: Pod) =>
    address.startsWith(`${ipOf(pod)}:`) || address.startsWith(`${pod.metadata.name}.`);
  const { pods } = installation;
  assert.equal(pods.filter(isLeader).length, 1, `no pod has the address of the leader, ${address}`);
  assert.equal(new Set(pods.map(({ spec }) => spec.nodeName)).size, REPLICAS, 'two pods share a node');
  return pods.toSorted((a, b) => Number(isLeader(b)) - Number(isLeader(a))) as [Pod, Pod, Pod];
}

/** Cuts the power of the nodes of `pods`, calls `onOff`, and waits until Kubernetes has evicted the pods. */
export async function powerOff(
  installation: Installation,
  pods: readonly Pod[],
  onOff = () => {},
): Promise<void> {
  await installation.nodes.powerOff(pods.map(({ spec }) => spec.nodeName ?? ''));
  onOff();
  const terminating = () =>
    installation.pods.filter(({ metadata }) => metadata.deletionTimestamp !== undefined);
  await waitUntil(
    'the pods of the dead nodes are Terminating',
    120,
    () => terminating().length === pods.length,
  );
}

/** Deletes the Nodes of `pods`, as the runbook says, and adds new ones. */
export async function replaceNodes(installation: Installation, pods: readonly Pod[]): Promise<void> {
  await installation.kubectl(`delete node ${pods.map(({ spec }) => spec.nodeName).join(' ')}`);
  await installation.nodes.growTo(NODES);
}

async function expectAdviceInStatus(installation: Installation, pod: Pod | undefined): Promise<void> {
  const { problems } = await installation.status(pod);
  assert.match(problems.map(({ detail }) => detail).join('\n'), DEAD_NODE_ADVICE);
}
