/** The option `statefulSet` of `open`: its interface, and the options that follow from it. `table.ts` has its rows. */
import { hostname } from 'node:os';
import type { OpenOptions } from './open.js';
import { OPTIONS } from './table.js';

/**
 * A StatefulSet of Kubernetes with a peer in each pod. Pod `n` has the name `NAME-n`, and the address
 * `NAME-n.SERVICE:PORT`.
 */
export interface StatefulSetOptions {
  /** `metadata.name` of the StatefulSet, such as `'shop'`. */
  name: string;
  /** DNS name of its headless Service, such as `'shop-peers.default.svc'`. The same on every peer. */
  service: string;
  /**
   * Number of pods, from ordinal 0, that create the cluster and vote. Further pods are replicas, so the StatefulSet can
   * be scaled to any size from this number upwards. Like `peers`, it does not change the members of an existing
   * cluster: see {@link Store.members}. Default: 3.
   */
  members?: number | undefined;
  /** Port of the members for other peers. Default: 7600. */
  port?: number | undefined;
}

/**
 * Replaces the option `statefulSet` with `name`, `peers`, `role` and `listen`. Throws a `TypeError` if this process is
 * neither a pod of the StatefulSet nor a replica.
 */
export function expandStatefulSet(given: OpenOptions): OpenOptions {
  if (given.statefulSet === undefined) return given;
  const { statefulSet, ...options } = given;
  if (options.peers !== undefined) throw new TypeError('set either peers or statefulSet');
  const set = OPTIONS.statefulSet.kind.check(statefulSet, 'statefulSet', 'data');
  const members = Array.from({ length: set.members }, (_, ordinal) => `${set.name}-${ordinal}`);
  const peers = Object.fromEntries(members.map((pod) => [pod, `${pod}.${set.service}:${set.port}`]));

  // With `setHostnameAsFQDN`, the domain follows the name of the pod.
  const name = options.name ?? hostname().replace(/\..*/, '');
  // The DNS name of a new pod can be missing, or still have the address of the previous pod. So a member cannot listen
  // on its address in `peers`.
  if (members.includes(name)) return { ...options, name, peers, listen: options.listen ?? `0.0.0.0:${set.port}` };

  // Kubernetes removes the pods with the highest ordinals first. They have no vote, so that scaling down to `members`
  // never costs the majority.
  const isPod = String(name).replace(/-\d+$/, '') === set.name && name !== set.name;
  if (isPod && (options.role ?? 'replica') === 'replica') return { ...options, name, peers, role: 'replica' };
  if (options.role === 'replica') return { ...options, peers };
  const source = options.name === name ? 'name' : 'the host name';
  throw new TypeError(
    `${source} ${JSON.stringify(name)} is not among the members of the StatefulSet: ${members.join(', ')}. ` +
      "Correct statefulSet, or set role: 'replica' for a process without a vote, such as a pod of a Deployment",
  );
}
