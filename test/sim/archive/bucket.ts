/** The storage of an archive in virtual time, with its outages. */

import { HoldfastError } from '../../../src/base/errors.ts';
import type { ObjectStorage, StoredObject } from '../../../src/cluster/archive/storage/storage.ts';
import type { BootstrapRecord } from '../../../src/disk/identity.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';

/** The clock of the storage at the start of a schedule. It differs from those of the hosts, and has whole seconds. */
const CLOCK_MS = 1_600_000_000_400;
/** The longest time that a slow request takes, and by which a failed one can take effect late. */
const LATE_MS = 5_000;

/** The end of the message for a denied request. Any advice would follow it. */
export const DENIED = 'the simulated archive denies access';

/** What becomes of a request. With `lostReply` and `late`, its caller gets an error although it takes effect. */
type Fate = 'served' | 'slow' | 'refused' | 'denied' | 'lostReply' | 'late';

/** For each kind of outage, the fates from which each request draws one. */
export const OUTAGES = {
  away: ['refused'],
  flaky: ['served', 'served', 'served', 'served', 'served', 'refused', 'lostReply', 'late'],
  slow: ['served', 'served', 'served', 'slow'],
  /** Only the objects of the shards are affected, so the manifests still arrive. */
  full: ['refused', 'late'],
  /** A proxy limits the size of a request. Some parts arrive although their upload fails. */
  bodyLimit: ['refused', 'lostReply'],
  /** Nothing can be stored, not even a manifest, but reading and deleting work. */
  quota: ['refused'],
  /** A change of the bucket's policy has reached only some servers. */
  policy: ['served', 'served', 'denied'],
  /** The objects of the shards are in cold storage, or encrypted with a key that the role cannot use. */
  cold: ['denied'],
} as const satisfies Record<string, readonly Fate[]>;

/** The requests that an outage affects, if it does not affect all. */
const AFFECTED: Partial<Record<keyof typeof OUTAGES, RegExp>> = {
  full: /^put .*\/shard-/,
  bodyLimit: /^put .*\/parts\//,
  quota: /^put /,
  cold: /^get .*\/shard-/,
};

/** A time in which the requests of some processes go wrong. */
export interface Outage {
  readonly kind: keyof typeof OUTAGES;
  readonly affects: (peer: Peer) => boolean;
  readonly untilMs: number;
}

/** The process that has sent an object, with its cluster at that time. */
export interface Sender {
  readonly peer: Peer;
  readonly bootstrap: BootstrapRecord | undefined;
}

/** What a {@link Bucket} reports to the checkers. */
export interface BucketObserver {
  /** A new object exists. Without a sender, it comes from the operator. */
  stored(name: string, sender: Sender | undefined): void;
  /** A process sends a deletion. The result is called when that has removed a timeline or an object of a shard. */
  deletes(process: Process): () => void;
  /** A request of this peer goes wrong, and its caller waits until `untilMs`. */
  disturbed(peer: Peer, untilMs: number): void;
}

/** The objects of the archive that all clusters of a schedule share. */
export class Bucket {
  readonly #world: World;
  readonly #latencyMs: number;
  readonly #observer: BucketObserver;
  readonly #objects = new Map<string, StoredObject & { readonly content: Buffer }>();
  #outages: Outage[] = [];

  /** Takes no time and never fails, so that a checker sees one state of the archive in all of its requests. */
  readonly direct: ObjectStorage = {
    put: async (name, bytes) => this.#put(name, bytes, undefined),
    get: async (name) => this.#objects.get(name)?.content,
    list: async (folder, after) => this.#list(folder, after),
    delete: async (names) => this.#delete(names, () => {}),
    close: () => {},
  };

  constructor(world: World, latencyMs: number, observer: BucketObserver) {
    this.#world = world;
    this.#latencyMs = latencyMs;
    this.#observer = observer;
  }

  has(name: string): boolean {
    return this.#objects.has(name);
  }

  /** Returns a function that puts these objects back, as an operator does from a replica of the bucket. */
  save(names: readonly string[]): () => void {
    const saved = [...this.#objects].filter(([name]) => names.includes(name));
    return () => {
      for (const [name, object] of saved) this.#objects.set(name, object);
    };
  }

  /** An object disappears, although no process has deleted it. */
  lose(name: string): void {
    this.#objects.delete(name);
  }

  /** Applies an expiry rule. */
  expire(ageMs: number): void {
    for (const { name, storedAtMs } of this.#objects.values())
      if (storedAtMs < CLOCK_MS + this.#world.scheduler.now - ageMs) this.lose(name);
  }

  /** Adds an outage. All of them end when the world is calm. */
  disturb(outage: Outage): void {
    const { now } = this.#world.scheduler;
    this.#outages = [outage, ...this.#outages.filter(({ untilMs }) => untilMs > now)];
  }

  /** Returns the storage as one process reaches it. A request that has left also arrives after the end of that process. */
  connect(peer: Peer, process: Process): ObjectStorage {
    let isClosed = false;
    const request = <T>(action: string, effect: () => T): Promise<T> =>
      isClosed
        ? Promise.reject(new HoldfastError('CLOSED', 'the archive is closed'))
        : this.#request(peer, process, action, effect);
    return {
      put: (name, bytes) => {
        const sender = { peer, bootstrap: process.run?.network.bootstrap };
        return request(`put ${name}`, () => this.#put(name, bytes, sender));
      },
      get: (name) => request(`get ${name}`, () => this.#objects.get(name)?.content),
      list: (folder, after) => request(`list ${folder}`, () => this.#list(folder, after)),
      delete: (names) => {
        const onDeleted = this.#observer.deletes(process);
        return request(`delete ${names.join(' ')}`, () => this.#delete(names, onDeleted));
      },
      close: () => {
        isClosed = true;
      },
    };
  }

  #request<T>(peer: Peer, process: Process, action: string, effect: () => T): Promise<T> {
    const { random, scheduler } = this.#world;
    const fate = this.#fateOf(peer, action);
    const delayMs = (isLong: boolean) => random.between(0, isLong ? LATE_MS : this.#latencyMs);
    const arrivalMs = delayMs(fate === 'late' || (fate === 'slow' && random.chance(0.5)));
    const replyMs = fate === 'late' ? delayMs(false) : arrivalMs + delayMs(fate === 'slow');
    if (fate !== 'served') this.#observer.disturbed(peer, scheduler.now + replyMs);
    let result: T;
    if (fate !== 'refused' && fate !== 'denied')
      scheduler.after(arrivalMs, () => {
        this.#world.trace(() => `archive <- ${peer.id}: ${action.replaceAll(/\b0+(?=\d)/g, '')} (${fate})`);
        result = effect();
      });
    return new Promise((resolve, reject) => {
      process.after(replyMs, 'io', () => {
        if (fate === 'served' || fate === 'slow') resolve(result);
        else if (fate === 'denied') reject(new HoldfastError('ARCHIVE', `cannot ${action}: ${DENIED}`));
        else reject(new HoldfastError('IO', `cannot ${action}: the simulated archive is away`));
      });
    });
  }

  #fateOf(peer: Peer, action: string): Fate {
    const { random, scheduler, isCalm } = this.#world;
    const outage = this.#outages.find(
      ({ kind, affects, untilMs }) =>
        scheduler.now < untilMs && affects(peer) && (AFFECTED[kind]?.test(action) ?? true),
    );
    return isCalm || outage === undefined ? 'served' : random.pick<Fate>(OUTAGES[outage.kind]);
  }

  #put(name: string, bytes: Uint8Array, sender: Sender | undefined): boolean {
    const existing = this.#objects.get(name);
    if (existing !== undefined) return existing.content.equals(bytes);
    const storedAtMs = Math.floor((CLOCK_MS + this.#world.scheduler.now) / 1_000) * 1_000;
    this.#objects.set(name, { name, bytes: bytes.length, storedAtMs, content: Buffer.from(bytes) });
    this.#observer.stored(name, sender);
    return true;
  }

  #list(folder: string, after = ''): StoredObject[] {
    const found: StoredObject[] = [];
    for (const { name, bytes, storedAtMs } of this.#objects.values())
      if (name.startsWith(folder) && name > after) found.push({ name, bytes, storedAtMs });
    return found.sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  #delete(names: readonly string[], onDeleted: () => void): void {
    for (const name of names) this.#objects.delete(name);
    if (names.some((name) => /\/shard-|^timelines\//.test(name))) onDeleted();
  }
}
