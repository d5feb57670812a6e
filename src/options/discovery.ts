/** Peers without names: the forms of the `peers` option that have none, and the options that follow from them. */
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { attempt } from '../base/bugs.ts';
import { formatAddress, parseAddress } from '../net/address.ts';
import type { PeerKind } from '../net/handshake.ts';
import { DISCOVERY_DEFAULTS } from './member-rows.ts';
import { isSrvName } from './syntax.ts';

/**
 * Returns the `host:port` of every running process, including this one and any that are not ready yet. It must throw
 * rather than return a partial or uncertain list. `signal` aborts when the lookup times out or the store closes.
 */
export type ListPeers = (signal: AbortSignal) => readonly string[] | Promise<readonly string[]>;

/** The values of the `peers` option. */
export type PeersOption = Readonly<Record<string, string>> | string | readonly string[] | ListPeers;

/** Where a process reads the addresses of peers without names. It can be copied to a worker. */
export type PeerSource =
  /** The A and AAAA records of `host`. */
  | { readonly kind: 'host'; readonly host: string; readonly port: number }
  /** The SRV records of `name`. */
  | { readonly kind: 'srv'; readonly name: string }
  /** A list that never changes. Each address leads to one process. */
  | { readonly kind: 'addresses'; readonly addresses: readonly string[] }
  /** A {@link ListPeers} on the application's thread. */
  | { readonly kind: 'function' };

/** The options that discovery depends on, each checked by itself. */
interface Values {
  readonly peerKind: PeerKind;
  readonly listen: string | undefined;
  readonly copies: number | undefined;
  readonly voters: number | undefined;
  readonly listLagMs: number | undefined;
  readonly replaceAfterMs: number | undefined;
}

/** Whether the checked value of `peers` has a name for each address. */
export function hasNames(peers: PeersOption | undefined): peers is Readonly<Record<string, string>> {
  return typeof peers === 'object' && !Array.isArray(peers);
}

/** Returns the source that the checked value of `peers` describes, or undefined if it has names or is not set. */
export function peerSourceOf(peers: PeersOption | undefined): PeerSource | undefined {
  if (peers === undefined || hasNames(peers)) return undefined;
  if (typeof peers === 'function') return { kind: 'function' };
  const addresses = [peers].flat();
  const [first = ''] = addresses;
  if (isSrvName(first)) return { kind: 'srv', name: first };
  const { host, port } = parseAddress(first);
  return addresses.length > 1 || isIP(host) !== 0
    ? { kind: 'addresses', addresses }
    : { kind: 'host', host, port };
}

/** Returns the options that have another default with discovery. Throws a `TypeError` for those that contradict it. */
export function checkDiscovery(source: PeerSource, values: Values) {
  const { peerKind, copies, voters = DISCOVERY_DEFAULTS.voters } = values;
  if (copies !== undefined)
    throw new TypeError(
      'copies needs peers with names, or statefulSet, because shards are placed on the names of members',
    );
  if (values.replaceAfterMs !== undefined)
    throw new TypeError(
      'replaceAfterMs needs peers with names; without names, a spare replaces a dead voter within seconds',
    );
  const isConstant = source.kind === 'addresses';
  if (isConstant && peerKind === 'member' && source.addresses.length < voters) {
    const reason = `a new or restored cluster waits for ${voters} voters, but peers lists only ${source.addresses.length}`;
    throw new TypeError(`${reason}; list the address of each process, or lower voters`);
  }
  return {
    voters,
    listLagMs: values.listLagMs ?? (isConstant ? 0 : DISCOVERY_DEFAULTS.listLagMs),
    listen: listenOf(source, values),
  };
}

/**
 * Throws a `TypeError` for a list that can change. Only the operator knows whether the platform drops running processes from
 * it. If it does, healing loses acknowledged writes, and if it does not, waiting for an operator is a needless outage.
 */
export function requireAutoHeal(source: PeerSource): void {
  if (source.kind === 'addresses') return;
  throw new TypeError(
    'without dir, a DNS name or a function as peers needs autoHeal (HOLDFAST_AUTO_HEAL, --auto-heal). ' +
      'Set it to true only if peers lists every running process, even an unready or unreachable one, as a headless ' +
      'Kubernetes Service with publishNotReadyAddresses does. Otherwise set it to false, or healing could lose acknowledged writes',
  );
}

/** A process does not know its own address before it has found itself in the list, so it listens on all. */
function listenOf(source: PeerSource, { listen, peerKind }: Values): string | undefined {
  if (listen !== undefined || peerKind === 'replica') return listen;
  return formatAddress({ host: hasIPv6() ? '::' : '0.0.0.0', port: portOf(source) });
}

function portOf(source: PeerSource): number {
  if (source.kind === 'host') return source.port;
  if (source.kind !== 'addresses') return DISCOVERY_DEFAULTS.port;
  const [port, ...others] = new Set(source.addresses.map((address) => parseAddress(address).port));
  if (port !== undefined && others.length === 0) return port;
  throw new TypeError("peers lists different ports; set listen (HOLDFAST_LISTEN) to this process's address");
}

/** A socket on `::` also accepts IPv4, but cannot be opened on a host without IPv6. */
function hasIPv6(): boolean {
  // Some sandboxes do not let a process list the interfaces.
  const interfaces = attempt(networkInterfaces) ?? {};
  return Object.values(interfaces).some((all) => all?.some(({ family }) => family === 'IPv6'));
}
