/** Which cases run with which manifest. */
import type { Case } from './cases/case.ts';
import { oneDeadNode, staleDns, twoDeadNodes } from './cases/failures.ts';
import { deleteAll, drain, restart, rotateSecret, scale, sharedNode, undo } from './cases/maintenance.ts';
import { recover, restore } from './cases/recovery.ts';
import { type Client, ListClient, OrderClient } from './clients.ts';

/** A shipped manifest that runs pods. */
export interface App {
  readonly manifest: string;
  readonly kind: 'deployment' | 'statefulset';
  /** The name of its workload, its Service and its Secret, and the value of its label `app`. */
  readonly name: string;
  newClient(): Client;
}

/** Cases that run one after the other on one installation of an app. */
export interface Suite {
  /** Also the name of its namespace. */
  readonly name: string;
  readonly app: App;
  /** Most suites have no archive, because a restore could hide that the pods have lost their data. */
  readonly hasArchive?: boolean;
  readonly cases: Readonly<Record<string, Case>>;
}

const DEPLOYMENT: App = {
  manifest: 'deploy/kubernetes/autoscaled.yaml',
  kind: 'deployment',
  name: 'holdfast',
  newClient: () => new ListClient(),
};
const STATEFUL_SET: App = { ...DEPLOYMENT, manifest: 'deploy/kubernetes/holdfast.yaml', kind: 'statefulset' };
const SERVICE: App = {
  manifest: 'examples/service/kubernetes.yaml',
  kind: 'statefulset',
  name: 'orders',
  newClient: () => new OrderClient(),
};

const MAINTENANCE = { restart, undo, scale, drain, deleteAll };
const FAILURES = { oneDeadNode, twoDeadNodes, staleDns };

export const SUITES: readonly Suite[] = [
  { name: 'deployment', app: DEPLOYMENT, cases: { sharedNode, ...MAINTENANCE, rotateSecret } },
  { name: 'deployment-failures', app: DEPLOYMENT, cases: FAILURES },
  { name: 'statefulset', app: STATEFUL_SET, cases: { ...MAINTENANCE, rotateSecret } },
  { name: 'statefulset-failures', app: STATEFUL_SET, cases: { ...FAILURES, recover } },
  { name: 'service', app: SERVICE, cases: { ...MAINTENANCE, oneDeadNode } },
  { name: 'deployment-archive', app: DEPLOYMENT, hasArchive: true, cases: { restore } },
];
