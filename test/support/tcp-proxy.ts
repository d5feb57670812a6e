/** A TCP proxy in front of a link, for tests that delay, cut, read or change its connections. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { parseAddress } from '../../src/net/address.ts';

/** Forwards connections to `target`. */
export class TcpProxy {
  /** The number of chunks that each new connection may send to the target. More are held back. */
  chunksMax = Number.POSITIVE_INFINITY;
  /** How long each chunk takes on its way to the target. */
  delayMs = 0;
  /** Returns what the target receives in the place of a chunk. `index` counts the chunks of each connection from 0. */
  rewrite: (chunk: Buffer, index: number) => Buffer = (chunk) => chunk;
  readonly #target: string;
  readonly #server: Server;
  readonly #clients = new Set<Socket>();
  readonly #targets = new Set<Socket>();
  /** The first chunk of each client. */
  readonly #greetings = new WeakMap<Socket, Buffer>();
  #tap: ((chunk: Buffer) => void) | undefined;
  #blocked: string | undefined;
  #held: (() => void)[] = [];

  private constructor(target: string) {
    this.#target = target;
    this.#server = createServer({ noDelay: true }, (client) => this.#forward(client));
  }

  static async open(target: string): Promise<TcpProxy> {
    const proxy = new TcpProxy(target);
    await new Promise<void>((resolve) => proxy.#server.listen(0, '127.0.0.1', resolve));
    return proxy;
  }

  get address(): string {
    const bound = this.#server.address();
    return `127.0.0.1:${typeof bound === 'object' ? bound?.port : ''}`;
  }

  /** Whether something is held back. */
  get holds(): boolean {
    return this.#held.length > 0;
  }

  /** Whether no connection to the target is open. */
  get isIdle(): boolean {
    return this.#targets.size === 0;
  }

  /** Starts to record both directions. The result returns all bytes so far, one character for each. */
  record(): () => string {
    let wire = '';
    this.#tap = (chunk) => {
      wire += chunk.toString('latin1');
    };
    return () => wire;
  }

  /** Forwards everything that is held back. */
  release(): void {
    const held = this.#held;
    this.#held = [];
    this.chunksMax = Number.POSITIVE_INFINITY;
    for (const action of held) action();
  }

  /** Closes all connections. The targets notice it unless that is held back. */
  cut(): void {
    for (const client of this.#clients) client.destroy();
  }

  /** Closes each connection with `text` in its first chunk, now and later. */
  block(text: string): void {
    this.#blocked = text;
    for (const client of this.#clients) if (this.#greetings.get(client)?.includes(text)) client.destroy();
  }

  /** Ends the effect of {@link block}. */
  unblock(): void {
    this.#blocked = undefined;
  }

  async close(): Promise<void> {
    this.release();
    this.cut();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #forward(client: Socket): void {
    const target = connect({ ...parseAddress(this.#target), noDelay: true });
    this.#clients.add(client);
    this.#targets.add(target);
    client.on('error', () => {});
    target.on('error', () => {});
    for (const socket of [client, target]) socket.on('data', (chunk: Buffer) => this.#tap?.(chunk));
    target.on('data', (chunk) => client.write(chunk));
    target.on('close', () => {
      this.#targets.delete(target);
      client.destroy();
    });
    let chunks = 0;
    const forward = (action: () => void): void => {
      if (chunks >= this.chunksMax) this.#held.push(action);
      else if (this.delayMs > 0) setTimeout(action, this.delayMs);
      else action();
    };
    client.on('data', (chunk: Buffer) => {
      if (chunks === 0) this.#greetings.set(client, chunk);
      if (chunks === 0 && this.#blocked !== undefined) this.block(this.#blocked);
      const rewritten = this.rewrite(chunk, chunks);
      forward(() => target.write(rewritten));
      chunks += 1;
    });
    client.on('close', () => {
      this.#clients.delete(client);
      forward(() => target.end());
    });
  }
}
