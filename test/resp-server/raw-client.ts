/** A client that sends bytes and sees bytes. `RespClient` would hide the encoding of replies, which these tests check. */
import { once } from 'node:events';
import { connect, type Socket, type SocketConstructorOpts } from 'node:net';

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** One connection. */
export class RawClient implements Disposable {
  readonly socket: Socket;
  #received = '';
  #closed = false;
  #wake: () => void = () => {};

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setEncoding('latin1');
    socket.on('data', (text: string) => {
      this.#received += text;
      this.#wake();
    });
    socket.on('close', () => {
      this.#closed = true;
      this.#wake();
    });
    socket.on('error', () => socket.destroy());
  }

  static async connect(
    address: Address | { readonly path: string } | undefined,
    options?: SocketConstructorOpts,
  ): Promise<RawClient> {
    if (address === undefined) throw new Error('the store has no Redis endpoint');
    const socket = connect({ ...options, ...address });
    await once(socket, 'connect');
    return new RawClient(socket);
  }

  send(bytes: string | Buffer): void {
    this.socket.write(bytes, 'latin1');
  }

  /** Sends a request. */
  command(...argv: string[]): void {
    this.send(request(...argv));
  }

  /** The next bytes, as many as `expected` has, to be compared with it. */
  async bytes(count: number): Promise<string> {
    await this.#until(() => this.#received.length >= count || this.#closed);
    const bytes = this.#received.slice(0, count);
    this.#received = this.#received.slice(count);
    return bytes;
  }

  /** Everything up to the end of the connection. */
  async rest(): Promise<string> {
    await this.#until(() => this.#closed);
    return this.#received;
  }

  /** Sends a request, and returns the received bytes when they contain `ending`. */
  async ask(argv: readonly string[], ending = '\r\n'): Promise<string> {
    this.command(...argv);
    await this.#until(() => this.#received.endsWith(ending) || this.#closed);
    const bytes = this.#received;
    this.#received = '';
    return bytes;
  }

  async #until(done: () => boolean): Promise<void> {
    while (!done()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

/** The bytes of a request. */
export function request(...argv: string[]): string {
  return `*${argv.length}\r\n${argv.map((argument) => `$${argument.length}\r\n${argument}\r\n`).join('')}`;
}

/** Sends commands that are separated by semicolons in one piece, and returns the lines of all replies. */
export async function repliesOf(port: number | undefined, commands: string): Promise<string[]> {
  using client = await RawClient.connect({ host: '127.0.0.1', port: port ?? 0 });
  client.send(`${commands.replaceAll(/;\s*/g, '\r\n')}\r\nQUIT\r\n`);
  // Redis estimates `avg_ttl` in the background.
  return (await client.rest()).replaceAll(/\$\d+\r\n(?=# Keyspace)|,avg_ttl=\d+/g, '').split('\r\n');
}
