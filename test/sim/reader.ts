import { HoldfastError } from '../../src/base/errors.ts';
import type { Argument } from '../../src/native/addon.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import type { World } from './world.ts';

/** How the callers of a schedule use read leases. */
export interface Readers {
  /** Mean time between two calls of a process. */
  readonly thinkMs: number;
  /** The share of these calls that write. */
  readonly writeShare: number;
}

/** One or more commands. Several ones form a transaction. */
type Write = (value: string, random: Random) => readonly (readonly Argument[])[];

const shortMs = (random: Random) => random.int(5, 150);

const SET_UNDECLARED = "redis.call('SET', 'c', ARGV[1])";
/** Scripts that mark all keys, their `KEYS`, and the prefixes that their user may access. */
const SCRIPTS: readonly (readonly Argument[])[] = [
  ['EVAL', SET_UNDECLARED, 1, 'x'],
  ['EVAL', "redis.call('SET', KEYS[2], ARGV[1])", 2, 'x', 'c'],
  ['HOLDFAST.AS', '-* +set ~x ~c*', '', '', 'eval', SET_UNDECLARED, 1, 'x'],
];

/** Each way in which an entry can change what `checkers/states.ts` reads (rule F3). */
const WRITES: readonly Write[] = [
  (value) => [['SET', 'a', value]],
  (value) => [['MSET', 'a', value, 'c', value]],
  () => [['RENAME', 'a', 'c']],
  (value, random) => [['SET', 'b', value, 'PX', shortMs(random)]],
  (value, random) => [
    ['HSET', 'h', 'f0', value, 'f1', value],
    ['HPEXPIRE', 'h', shortMs(random), 'FIELDS', 1, 'f0'],
  ],
  (value) => [[...(SCRIPTS[Number(value) % SCRIPTS.length] ?? []), value]],
  (value, random) => [['HOLDFAST.DB', 1, 'SET', 'a', value, 'PX', 10 * shortMs(random)]],
  (_, random) => [
    random.pick([
      ['HOLDFAST.DB', 1, 'FLUSHDB'],
      ['SWAPDB', 1, 2],
    ]),
  ],
  // Long enough to be sent in parts.
  (value, random) => [['SET', 'b', random.chance(0.1) ? value.padEnd(130_000) : value]],
];

/** A caller that reads under the read lease or the commit page of its process, and writes one request at a time. */
export class Reader {
  readonly #world: World;
  readonly #process: Process;
  readonly #readers: Readers;
  #isWriting = false;

  constructor(world: World, process: Process, readers: Readers) {
    this.#world = world;
    this.#process = process;
    this.#readers = readers;
  }

  /** Calls again and again until all is calm. */
  start(): void {
    const { random, scheduler, swarm } = this.#world;
    scheduler.after(random.around(this.#readers.thinkMs), () => {
      if (this.#world.isCalm || this.#process.hasEnded || this.#process.isClosing) return;
      this.start();
      const shard = random.int(0, swarm.shards - 1);
      // The worker of a shard can stall while the application continues, so reads also run during a pause.
      if (random.chance(this.#readers.writeShare)) this.#process.enter('io', () => this.#write(shard));
      else this.#read(shard);
    });
  }

  #write(shard: number): void {
    const { random } = this.#world;
    const client = this.#process.clients[shard];
    if (this.#isWriting || client === undefined) return;
    this.#isWriting = true;
    const [first = [], ...others] = random.pick(WRITES)(String(random.int(0, 1e6)), random);
    const reply =
      others.length > 0
        ? client.transaction([first, ...others], decodeText)
        : client.request(first, decodeText);
    void reply
      .catch((error) => error instanceof HoldfastError || this.#world.failed(error))
      .then(() => {
        this.#isWriting = false;
      });
  }

  /** Reads a list, so that the result is also a part of the history that is checked for linearizability. */
  #read(shard: number): void {
    const { random, scheduler, swarm } = this.#world;
    const key = `k${random.int(1, swarm.keys)}`;
    // This call also asks for a lease.
    const length = this.#process.linearizable(shard).llen(key);
    if (length === undefined) return;
    const kind = this.#process.hasCommitPage(shard) ? 'commit page' : 'read lease';
    if (this.#world.deployment?.lineage.isOutdated(this.#process)) return;
    const list = this.#world.list(`${shard}/${key}`);
    this.#world.checked(() => list.read(kind, scheduler.now, scheduler.now, length));
  }
}
