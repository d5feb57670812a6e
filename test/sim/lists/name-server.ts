/** The addresses that a platform gives to its processes, and the late answers of its DNS. */
import { HoldfastError } from '../../../src/base/errors.ts';
import type { AddressReader } from '../../../src/cluster/discovery/addresses.ts';
import { formatAddress, splitAddress } from '../../../src/net/address.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import type { ListSwarm } from './swarm.ts';

/** The lag is real time, but the processes measure `listLagMs` with clocks that can be a tenth too fast. */
const LAG_SHARE = 0.9;

/** The time for which the platform lists an address. */
interface Record {
  readonly address: string;
  /** The host name of a named peer, such as the pod of a StatefulSet. */
  readonly hostName?: string;
  readonly fromMs: number;
  untilMs: number;
}

/** The DNS cache of one process. */
export interface DnsCache {
  /** Returns the moment whose records the cache has for a name. After the TTL, it fetches the current ones. */
  fetchedAtMs(name: string): number;
  /** Replaces the host name in an address by its cached IP address. */
  resolve(address: string): string;
}

/** Keeps the promise of a list: each answer has all processes that ran at one moment, at most `listLagMs` ago. */
export class NameServer {
  /** In a scenario: returns how old the next answer for a process is, as a share of the longest lag. */
  lagOf: ((peer: Peer) => number) | undefined;
  /** In a scenario: returns the addresses that a process sees, of those in a correct answer. */
  visibleTo = (_peer: Peer, addresses: string[]): string[] => addresses;
  /** In a scenario: called before a process is answered. */
  onQuestion: (peer: Peer) => void = () => {};
  /** Is added to the time that each answer takes. */
  latencyMs = 0;
  /** The number of hosts on which the next processes can start. */
  hosts: number;
  readonly #world: World;
  readonly #swarm: ListSwarm;
  readonly #records: Record[] = [];
  /** The addresses of all applications: the records of those that are free again, and the number of those in use so far. */
  readonly #pool: { readonly free: Record[]; ports: number };
  /** For each process with a failing resolver, the time at which that ends. */
  readonly #failsUntil = new Map<Peer, number>();

  /** @param sibling - The name of another application, with which this one shares its addresses. */
  constructor(world: World, swarm: ListSwarm, sibling?: NameServer) {
    this.#pool = sibling ? sibling.#pool : { free: [], ports: 0 };
    this.#world = world;
    this.#swarm = swarm;
    this.hosts = swarm.hosts;
  }

  /** Returns an address for a process that starts, and lists it. It can be that of a process that has just ended. */
  assign(): string {
    const { random, scheduler } = this.#world;
    const reused = random.chance(this.#swarm.reuse) ? this.#pool.free.pop() : undefined;
    // M5: the platform unlists an address before it gives it to another application.
    if (reused && !this.#records.includes(reused)) reused.untilMs = Math.min(reused.untilMs, scheduler.now);
    const address = reused?.address ?? `10.0.0.${random.int(1, this.hosts)}:${7_000 + ++this.#pool.ports}`;
    this.#records.push({ address, fromMs: scheduler.now, untilMs: Number.POSITIVE_INFINITY });
    return address;
  }

  /** Returns a new IP address for a named process that starts, and points its host name there. */
  assignTo(named: string): string {
    const { host: hostName, port } = splitAddress(named);
    const count = ++this.#pool.ports;
    const address = formatAddress({ host: `10.1.${count >> 8}.${count & 255}`, port });
    const fromMs = this.#world.scheduler.now;
    this.#records.push({ address, hostName, fromMs, untilMs: Number.POSITIVE_INFINITY });
    return address;
  }

  /**
   * Returns the cache of a process that starts. Its first answers come from a shared cache, as that of CoreDNS, so they can
   * be old already. That is why even a new process can dial the previous address of another one.
   */
  cacheOf(peer: Peer): DnsCache {
    const { scheduler } = this.#world;
    const ttlMs = this.#swarm.hostNames?.ttlMs ?? LAG_SHARE * this.#swarm.lagMs;
    const fetched = new Map<string, number>();
    const fetchedAtMs = (name: string) => {
      const before = fetched.get(name) ?? Math.max(0, scheduler.now - ttlMs * this.#ageShare(peer));
      const atMs = scheduler.now - before > ttlMs ? scheduler.now : before;
      fetched.set(name, atMs);
      return atMs;
    };
    const resolve = (address: string) => {
      const { host } = splitAddress(address);
      const records = this.#records.filter(({ hostName }) => hostName === host);
      if (records.length === 0) return address;
      const atMs = fetchedAtMs(host);
      // That a name did not exist yet is not cached.
      return (records.findLast(({ fromMs }) => fromMs <= atMs) ?? records[0])?.address ?? address;
    };
    return { fetchedAtMs, resolve };
  }

  /** The process at an address has ended. The platform takes some time to notice that. */
  release(address: string): void {
    const { random, scheduler } = this.#world;
    const record = this.#records.findLast((one) => one.address === address);
    if (record === undefined) return;
    record.untilMs = scheduler.now + random.between(0, this.#swarm.lingerMs);
    if (record.hostName === undefined) this.#pool.free.push(record);
  }

  /** For `ms`, the questions of a process fail or get an empty answer. */
  fail(peer: Peer, ms: number): void {
    this.#failsUntil.set(peer, this.#world.scheduler.now + ms);
  }

  /** Returns the resolver of a process. */
  readerOf(peer: Peer, process: Process, cache: DnsCache): AddressReader {
    const { random, scheduler, swarm } = this.#world;
    const read = () =>
      new Promise<readonly string[]>((resolve, reject) => {
        this.onQuestion(peer);
        const fails = !this.#world.isCalm && scheduler.now < (this.#failsUntil.get(peer) ?? 0);
        const addresses = fails
          ? []
          : this.visibleTo(peer, this.#addressesAt(this.#answeredAsOfMs(peer, cache)));
        process.after(this.latencyMs + random.around(swarm.network.delayMs), 'io', () => {
          this.#world.trace(() => `${peer.id} reads the list: ${addresses.join(' ')}`);
          if (fails && random.chance(0.5)) reject(new HoldfastError('IO', 'the name server fails'));
          else resolve(addresses);
        });
      });
    return { label: 'the simulated name', read };
  }

  /** Returns the moment that the next answer for a process shows. */
  #answeredAsOfMs(peer: Peer, cache: DnsCache): number {
    if (this.#swarm.lags === 'cached') return cache.fetchedAtMs('the list');
    return this.#world.scheduler.now - LAG_SHARE * this.#swarm.lagMs * this.#ageShare(peer);
  }

  /** With `uneven`, some processes see the present while others see the past. */
  #ageShare(peer: Peer): number {
    const random = this.#world.random.next();
    const shares = { longest: 1, random, uneven: peer.id % 2, cached: random };
    return this.lagOf?.(peer) ?? shares[this.#swarm.lags];
  }

  #addressesAt(ms: number): string[] {
    return this.#records.flatMap(({ address, fromMs, untilMs }) =>
      fromMs <= ms && ms < untilMs ? address : [],
    );
  }
}
