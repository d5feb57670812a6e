import type { NativeHandle } from '../../../src/native/addon.ts';
import { check } from './violation.ts';

/** Returns the result of a read, or undefined if the handle refuses it. */
type Probe = (handle: NativeHandle<string>) => unknown;

const request =
  (...argv: string[]): Probe =>
  (handle) =>
    handle.callEncoded(argv, 2);

/** Reads of the keys that `Reader` and `Client` write, by each path that the addon has for them. */
const PROBES: Readonly<Record<string, Probe>> = {
  'GET a': (handle) => handle.get('a'),
  'STRLEN b': (handle) => handle.strlen('b'),
  'LLEN k1': (handle) => handle.llen('k1'),
  'MGET a c': request('MGET', 'a', 'c'),
  'HMGET h': request('HMGET', 'h', 'f0', 'f1'),
  'PEXPIRETIME b': request('PEXPIRETIME', 'b'),
  'GET a of database 1': request('HOLDFAST.DB', '1', 'GET', 'a'),
  'a script that reads an undeclared key': request('EVAL_RO', "return redis.call('GET', 'c')", '1', 'x'),
  'a transaction': (handle) =>
    handle.transactionEncoded(
      [
        ['GET', 'c'],
        ['EXISTS', 'b', 'h'],
      ],
      2,
    ),
  'KEYS ?': (handle) => (handle.call(['KEYS', '?']) as string[] | undefined)?.sort().join(),
};

/**
 * The newest state of a shard that any peer has reached. A caller on that peer may have seen it, so a read under a
 * read lease or through a commit page must return this state or be refused. No caller has to be there at the right
 * moment to notice a stale read.
 */
export class NewestState {
  readonly #results = new Map<string, unknown>();
  /** By term, the latest end of the leader's lease. */
  readonly #leaseEnds = new Map<number, number>();

  /** Called when the leader of `term` publishes its lease. `endsAt` is real time. */
  leased(term: number, endsAt: number): void {
    this.#leaseEnds.set(term, Math.max(endsAt, this.#leaseEnds.get(term) ?? 0));
  }

  /** F1: a read lease ends within the lease of its leader, whatever the rates of the two clocks. */
  granted(leaseholder: string, term: number, endsAt: number): void {
    const excessMs = endsAt - (this.#leaseEnds.get(term) ?? 0);
    check(
      excessMs <= 0,
      'length of a read lease',
      () => `${leaseholder} reads ${excessMs} ms longer than its leader`,
    );
  }

  /** Called when a peer is the first one to apply an entry. `handle` reads its memory without conditions. */
  record(handle: NativeHandle<string>): void {
    for (const [name, probe] of Object.entries(PROBES)) this.#results.set(name, probe(handle));
  }

  /** Runs all reads on `reader`, which serves them as `how` says. Returns how many of them the handle has allowed. */
  compare(reader: string, how: string, handle: NativeHandle<string>): number {
    let allowed = 0;
    for (const [name, probe] of Object.entries(PROBES)) {
      const [result, newest] = [probe(handle), this.#results.get(name)];
      if (result === undefined) continue;
      allowed++;
      const text = () =>
        `${reader}: ${name} returns ${JSON.stringify(result)}, not ${JSON.stringify(newest)}`;
      check(result === newest, `fresh read ${how}`, text);
    }
    return allowed;
  }
}
