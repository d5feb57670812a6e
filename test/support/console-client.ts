/** Uses the HTTP API of a console as its page does. */
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import {
  API_PATH,
  type Calls,
  type Streams,
  TOKEN_HEADER,
  TOKEN_PARAMETER,
} from '../../src/console/protocol.js';

/** A client for the address of a console, with the token in its fragment. Failures reject with their `code`. */
export class ConsoleClient {
  readonly #url: URL;

  constructor(url: string) {
    this.#url = new URL(url);
  }

  async call<Name extends keyof Calls>(
    name: Name,
    request: Calls[Name]['request'],
  ): Promise<Calls[Name]['reply']> {
    return (await (await this.#post(name, request)).json()) as Calls[Name]['reply'];
  }

  /** Returns the lines of a stream. Leaving the loop aborts the request. */
  async *stream<Name extends keyof Streams>(
    name: Name,
    request: Streams[Name]['request'],
  ): AsyncGenerator<Streams[Name]['line']> {
    const input = Readable.fromWeb((await this.#post(name, request)).body as never);
    try {
      for await (const text of createInterface({ input })) {
        const line = JSON.parse(text);
        if (line.type === 'failed') throw Object.assign(new Error(line.message), line);
        yield line;
      }
    } finally {
      input.on('error', () => {}).destroy();
    }
  }

  /** Returns the first line of a stream for which `isWanted` returns true. */
  async until<Name extends keyof Streams>(
    name: Name,
    request: Streams[Name]['request'],
    isWanted: (line: Streams[Name]['line']) => unknown = () => true,
  ): Promise<Streams[Name]['line']> {
    for await (const line of this.stream(name, request)) if (isWanted(line)) return line;
    throw new Error(`the stream ${name} has ended without the wanted line`);
  }

  async #post(name: string, request: object): Promise<Response> {
    const token = new URLSearchParams(this.#url.hash.slice(1)).get(TOKEN_PARAMETER) ?? '';
    const response = await fetch(new URL(API_PATH + name, this.#url), {
      method: 'POST',
      headers: { 'content-type': 'application/json', [TOKEN_HEADER]: token },
      body: JSON.stringify(request),
    });
    if (!response.ok) throw Object.assign(new Error(), await response.json());
    return response;
  }
}
