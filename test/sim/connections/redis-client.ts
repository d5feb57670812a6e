import { HoldfastError } from '../../../src/base/errors.ts';
import type { ReplyValue } from '../../../src/native/addon.ts';
import { thrownBy } from '../../../src/resp/codec/encode.ts';
import { decodeReplies } from '../../../src/resp/codec/reply.ts';
import { encodeCommand, encodeTransaction } from '../../../src/resp/codec/request-encoder.ts';
import { patientDispatcher, type RespServer } from '../../../src/resp-server/endpoint/server.ts';
import type { Push } from '../checkers/lists.ts';
import type { Call } from '../checkers/order.ts';
import { check } from '../checkers/violation.ts';
import type { Caller } from '../client.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import type { Connections } from './connections.ts';
import { VirtualSocket } from './socket.ts';

/** A client with this many unanswered requests sends no further ones. */
const PENDING_MAX = 12;
/** Native code takes `array` requests as pipelines. The dispatcher parses the others, which become `Commands`. */
const FORMS = ['array', 'array', 'array', 'inline', 'transaction'] as const;
/** The errors that faults can cause. */
const OUTAGES = ['TIMEOUT', 'NO_QUORUM', 'SESSION_EXPIRED', 'NOT_READY', 'DISK_FULL', 'BUSY', 'CLOSED'];

/** An `RPUSH` or an `LLEN`, as both checkers know it. */
interface Command {
  readonly argv: readonly string[];
  readonly call: Call;
  readonly push: Push | undefined;
}

/** A command or a transaction without a reply. */
interface Request {
  readonly commands: readonly Command[];
  readonly sentAt: number;
  /** The replies to `MULTI` and to the queued commands that have yet to arrive. */
  acknowledgements: number;
}

/** A Redis client that sends bursts of requests without awaiting their replies. It ends with its process. */
export class RedisClient implements Caller {
  finished = 0;
  failure: HoldfastError | undefined;
  readonly #connections: Connections;
  readonly #process: Process;
  readonly #world: World;
  readonly #name: string;
  readonly #socket: VirtualSocket;
  readonly #pending: Request[] = [];
  #count = 0;

  constructor(connections: Connections, process: Process, server: RespServer, name: string) {
    const { random } = connections;
    this.#connections = connections;
    this.#process = process;
    this.#world = process.world;
    this.#name = name;
    const socket = new VirtualSocket(process, random, (replies) => this.#receive(replies));
    const dispatcher = random.chance(0.3) ? patientDispatcher(socket) : undefined;
    const connection = server.accept(socket, name, '', 'in-process', dispatcher);
    if (random.chance(0.6)) socket.willReceive = (piece) => connection?.willReceive(piece);
    this.#socket = socket;
  }

  get waitsFor(): string | undefined {
    return this.#isGone ? undefined : this.#pending[0]?.commands[0]?.call.text;
  }

  /** On a peer that stays partitioned, each request may wait for the timeouts of all earlier ones. */
  overdueCall(healthy: readonly Peer[]): string | undefined {
    return healthy.includes(this.#process.peer) ? this.waitsFor : undefined;
  }

  get waitedMs(): number {
    const [oldest] = this.#isGone ? [] : this.#pending;
    return oldest === undefined ? 0 : this.#world.scheduler.now - oldest.sentAt;
  }

  get #isGone(): boolean {
    return this.#process.hasEnded || this.#socket.destroyed;
  }

  /** Sends bursts until all is calm. The later turns of a burst meet the pending requests of its earlier ones. */
  start(): void {
    const { random, swarm } = this.#connections;
    const { network, disk } = this.#world.swarm;
    this.#process.after(random.around(swarm.thinkMs), 'timers', () => {
      if (this.#world.isCalm) return;
      this.start();
      for (let turns = random.int(1, 3); turns > 0; turns--)
        this.#process.after(random.around(network.delayMs + disk.syncMs), 'io', () => this.#sendSome());
    });
  }

  /** The outcomes of the pending requests stay unknown. */
  disconnect(): void {
    this.#socket.destroy();
  }

  #sendSome(): void {
    const { random, keys } = this.#connections;
    const { isOpen, isClosing } = this.#process;
    if (this.#world.isCalm || !isOpen || isClosing) return;
    let shard = random.int(0, keys.length - 1);
    for (let left = random.int(1, 4); left > 0 && this.#pending.length < PENDING_MAX; left--) {
      if (random.chance(0.3)) shard = random.int(0, keys.length - 1);
      this.#send(shard);
    }
  }

  #send(shard: number): void {
    const { random } = this.#connections;
    const form = random.pick(FORMS);
    const isTransaction = form === 'transaction';
    const commands = Array.from({ length: isTransaction ? random.int(1, 3) : 1 }, () => this.#begin(shard));
    const acknowledgements = isTransaction ? 1 + commands.length : 0;
    this.#pending.push({ commands, sentAt: this.#world.scheduler.now, acknowledgements });
    this.#world.trace(() => `${commands.map(({ call }) => call.text).join(', ')}: sent as ${form}`);
    const argvs = commands.map(({ argv }) => argv);
    if (isTransaction) this.#socket.send(encodeTransaction(argvs));
    else if (form === 'inline') this.#socket.send(Buffer.from(`${argvs.flat().join(' ')}\r\n`));
    else this.#socket.send(encodeCommand(argvs.flat()));
  }

  #begin(shard: number): Command {
    const { random, keys, swarm, order } = this.#connections;
    const { now } = this.#world.scheduler;
    const key = random.pick(keys[shard] ?? []);
    const [list, name] = [`${shard}/${key}`, `${this.#name}.${++this.#count}`];
    const history = this.#world.list(list);
    const push = random.chance(swarm.writeShare) ? history.begin(name, now) : undefined;
    const text = `${name} ${push ? 'writes' : 'reads'} ${list}`;
    const call = order.begin(this.#name, { text, list, element: push?.element, start: now });
    return { argv: push ? ['RPUSH', key, name] : ['LLEN', key], call, push };
  }

  #receive(replies: Buffer): void {
    if (this.#isGone) return;
    try {
      for (const reply of decodeReplies(replies, false)) this.#take(reply);
    } catch (error) {
      // `Connection` would turn the violation into an error reply.
      this.#world.failed(error);
    }
  }

  #take(reply: ReplyValue): void {
    const [request] = this.#pending;
    check(request !== undefined, 'one reply per request', () => `${this.#name} receives ${reply}`);
    if (request.acknowledgements-- > 0) {
      const isExpected = reply === 'OK' || reply === 'QUEUED';
      check(isExpected, 'expected reply', () => `${this.waitsFor} in a transaction: ${reply}`);
      return;
    }
    const { replyMsMax = Number.POSITIVE_INFINITY } = this.#connections.swarm;
    check(this.waitedMs <= replyMsMax, 'prompt reply', () => `${this.waitsFor} for ${this.waitedMs} ms`);
    this.#pending.shift();
    this.finished++;
    for (const [at, command] of request.commands.entries()) {
      const result = Array.isArray(reply) ? reply[at] : reply;
      this.#world.trace(() => `${command.call.text}: ${result}`);
      if (result instanceof HoldfastError) this.#failed(command, thrownBy(result));
      else this.#executed(command, result);
    }
  }

  #failed({ call, push }: Command, error: HoldfastError): void {
    check(OUTAGES.includes(error.code), 'expected reply', () => `${call.text}: ${error.message}`);
    if (push !== undefined && !error.mayTakeEffect) push.outcome = 'refused';
    if (!this.#process.isClosing) this.failure ??= error;
  }

  #executed({ call, push }: Command, length: ReplyValue | undefined): void {
    check(typeof length === 'number', 'expected reply', () => `${call.text}: ${length}`);
    const { now } = this.#world.scheduler;
    const history = this.#world.list(call.list);
    call.reply = { end: now, length };
    if (push === undefined) history.read('pipelined', call.start, now, length);
    else {
      history.executed(push, length, now);
      this.#world.writes++;
    }
  }
}
