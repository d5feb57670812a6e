/** The option `statefulSet` of `open`: its interface, and the options that follow from it. `table.ts` has its rows. */
import { hostname } from 'node:os';
import { object } from '../base/option-checks.ts';
import { formatAddress, isAnyAddress, parseAddress } from '../net/address.ts';
import { STATEFUL_SET_WORDING } from './member-rows.ts';
import type { OpenOptions } from './open.ts';
import { OPTIONS } from './table.ts';

/**
 * A Kubernetes StatefulSet with one peer per pod. Pod `n` is named `NAME-n` and has the address `NAME-n.SERVICE:PORT`.
 */
export interface StatefulSetOptions {
  /** `metadata.name` of the StatefulSet, such as `'shop'`. */
  name: string;
  /** DNS name of its headless Service, such as `'shop-peers.default.svc'`. Must match on every peer. */
  service: string;
  /**
   * Number of pods, from ordinal 0, that bootstrap the cluster and vote. Additional pods are replicas, so the
   * StatefulSet can be scaled to any size from this number upwards. Like `peers`, it does not change the members of an
   * existing cluster: see {@link Store.members}. Default: 3.
   */
  members?: number | undefined;
  /** The port that members listen on for peer connections. Default: 7600. */
  port?: number | undefined;
}

/**
 * Replaces the `statefulSet` option with `name`, `peers`, `replica` and `listen`. Throws a `TypeError` if this process
 * is neither a pod of the StatefulSet nor a replica.
 */
export function expandStatefulSet(given: OpenOptions): OpenOptions {
  if (given.statefulSet === undefined) return given;
  const { statefulSet, ...options } = given;
  if (options.peers !== undefined) throw new TypeError('set either peers or statefulSet');
  object(statefulSet, 'statefulSet', STATEFUL_SET_WORDING.example);
  if (!statefulSet.name || !statefulSet.service)
    throw new TypeError(
      'statefulSet needs name (--stateful-set-name) and service (--stateful-set-service), or HOLDFAST_STATEFUL_SET_NAME and HOLDFAST_STATEFUL_SET_SERVICE',
    );
  const set = OPTIONS.statefulSet.kind.check(statefulSet, 'statefulSet', 'data');
  const members = Array.from({ length: set.members }, (_, ordinal) => `${set.name}-${ordinal}`);
  const peers = Object.fromEntries(
    members.map((pod) => [pod, formatAddress({ host: `${pod}.${set.service}`, port: set.port })]),
  );

  // With `setHostnameAsFQDN`, the domain follows the name of the pod. A replica uses this name too, because with a random
  // one it could not open its directory again after a restart of its container.
  const name = OPTIONS.name.kind.check(options.name ?? hostname().replace(/\..*/, ''), 'name', 'data');
  if (members.includes(name)) return { ...options, name, peers, listen: listenOf(options, set.port) };

  // Kubernetes removes the pods with the highest ordinals first. They have no vote, so that scaling down to `members`
  // never costs the majority.
  const isPod = /^(.*)-\d+$/.exec(name)?.[1] === set.name;
  if (isPod && options.replica !== false)
    return { ...announcing(options, `${name}.${set.service}`), name, peers, replica: true };
  if (options.replica) return { ...options, name, peers };
  const source = options.name === name ? 'name' : 'the host name';
  throw new TypeError(
    `${source} ${JSON.stringify(name)} is not among the members of the StatefulSet: ${members.join(', ')}. ` +
      'Correct statefulSet, or set replica: true for a process without a vote, such as a pod of a Deployment',
  );
}

/**
 * Returns where a member listens. The DNS name of a new pod can be missing, or still have the address of the previous pod.
 * So a member cannot listen on its address in `peers`.
 */
function listenOf({ listen }: OpenOptions, port: number): string {
  if (listen === undefined) return `0.0.0.0:${port}`;
  // Pods have no mapping of ports, so with another port all members would wait for each other until `openTimeoutMs`.
  if (parseAddress(listen).port === port) return listen;
  throw new TypeError(
    `listen is ${listen}, but the other pods connect to statefulSet.port ${port}; use the same port`,
  );
}

/**
 * Makes `host` the default `resp.announceHost` for a server on all addresses. A replica has no address in `peers`, so it
 * would announce its bare host name, which other pods cannot resolve.
 */
function announcing(options: OpenOptions, host: string): OpenOptions {
  const { resp } = options;
  if (resp?.port === undefined || !isAnyAddress(resp.host ?? '')) return options;
  return { ...options, resp: { ...resp, announceHost: resp.announceHost ?? host } };
}
