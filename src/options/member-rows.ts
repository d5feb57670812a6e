/** The rows of the options with which processes find each other. `table.ts` includes them. */
import type { OpenOptions } from './open.ts';
import type { RowsOf, Scoped } from './rows.ts';
import type { StatefulSetOptions } from './stateful-set.ts';
import * as kind from './value-kinds.ts';

const DATA = ['data'] as const;

/** The defaults that apply if `peers` has no names. */
export const DISCOVERY_DEFAULTS = {
  voters: 3,
  listLagMs: 60_000,
  port: 7600,
} as const;

/** The rows of the options that describe the list in `peers`. */
export const DISCOVERY_OPTIONS = {
  voters: {
    kind: kind.integer(1, 9),
    defaultText: String(DISCOVERY_DEFAULTS.voters),
    isDerived: true,
    stores: DATA,
    scope: 'store',
    flag: '--voters',
    help: 'if `peers` has no names: number of processes that vote, and that the first start waits for; the same on every peer',
  },
  listLagMs: {
    kind: kind.milliseconds(0),
    defaultText: `${DISCOVERY_DEFAULTS.listLagMs / 1000} s, or 0 for a fixed list`,
    isDerived: true,
    stores: DATA,
    scope: 'store',
    flag: '--list-lag-ms',
    help: 'milliseconds by which the list from `peers` can be out of date, including all DNS caches; the same on every peer',
    details: 'It delays the first start and auto-healing. If it is too short, two clusters can form',
  },
  autoHeal: {
    kind: kind.boolean,
    // The processes of a directory compare only the values that differ from this one, also with those of earlier releases.
    default: true,
    defaultText: '`true`; without `dir`, required if `peers` is a DNS name or a function',
    stores: DATA,
    scope: 'store',
    flag: '--auto-heal',
    help: 'whether a cluster without `dir` heals itself after a majority has died; the same on every peer',
    details: 'Set `false` if the list in `peers` drops processes that are unreachable or not ready',
  },
} satisfies RowsOf<Pick<OpenOptions, 'voters' | 'listLagMs' | 'autoHeal'>, Scoped>;

/** The rows of the option `statefulSet`. */
export const STATEFUL_SET_OPTIONS = {
  name: {
    kind: kind.dnsName,
    required: true,
    flag: '--stateful-set-name',
    help: 'name of the Kubernetes StatefulSet whose pods are the peers; instead of `peers`',
  },
  service: {
    kind: kind.dnsName,
    required: true,
    flag: '--stateful-set-service',
    help: "DNS name of the StatefulSet's headless Service, such as `shop-peers.default.svc`",
  },
  members: {
    kind: kind.integer(1, 99),
    default: 3,
    flag: '--stateful-set-members',
    help: 'number of pods that bootstrap the cluster and vote; pods with higher ordinals are replicas',
  },
  port: {
    kind: kind.port(1),
    default: 7600,
    defaultText: '7600',
    flag: '--stateful-set-port',
    help: 'port on which each member of the StatefulSet listens for the other peers',
  },
} satisfies RowsOf<StatefulSetOptions>;

export const STATEFUL_SET_WORDING = { example: "{ name: 'shop', service: 'shop-peers' }" };
