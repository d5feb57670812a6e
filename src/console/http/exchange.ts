/** One request and its response, with limits on size and time. */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isBug, logBug } from '../../base/bugs.ts';
import { HoldfastError, internalError } from '../../base/errors.ts';
import { parseJson } from '../../base/json-shape.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import { badRequest } from '../input.ts';
import { type FailedLine, type Failure, REQUEST_BYTES_MAX } from '../protocol.ts';
import { SECURITY_HEADERS } from './guard.ts';

const JSON_TYPE = 'application/json';

/** Other codes mean that the store cannot serve the request now. */
const STATUS_OF: Readonly<Record<string, number>> = {
  BAD_REQUEST: 400,
  UNAUTHORIZED: 401,
  FORBIDDEN: 403,
  READONLY: 403,
  NOPERM: 403,
  NOT_FOUND: 404,
  ERR: 409,
  NOT_ALLOWED: 409,
  CONFLICT: 409,
  WRONGTYPE: 409,
  CROSSSLOT: 409,
  TOO_LARGE: 413,
  BUSY: 429,
};

/** Reads the body of a request and writes its response. It disconnects a browser that stalls. */
export class Exchange {
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #stallMs: number;
  readonly #ended = new AbortController();
  #isStreaming = false;

  constructor(request: IncomingMessage, response: ServerResponse, stallMs: number) {
    this.#stallMs = stallMs;
    this.#request = request;
    this.#response = response;
    response.once('close', () => this.#ended.abort());
    // The browser may have left while a middleware of the application was working.
    if (response.destroyed || request.socket.destroyed) this.#ended.abort();
  }

  /** Aborted when the response is complete, or its connection has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  destroy(): void {
    this.#response.destroy();
    this.#ended.abort();
  }

  /** Returns the JSON of the request. `parsed` is the result of a body parser, if one has already read it. */
  async body(parsed: unknown): Promise<unknown> {
    if (this.#request.headers['content-type']?.split(';')[0] !== JSON_TYPE)
      throw badRequest(`the content type must be ${JSON_TYPE}`);
    if (Number(this.#request.headers['content-length']) > REQUEST_BYTES_MAX) throw tooLarge();
    const body = this.#request.readableEnded ? parsed : await this.#unlessStalled(this.#read());
    if (typeof body !== 'string' && !Buffer.isBuffer(body)) return body;
    const value = parseJson(body.toString());
    if (value === undefined) throw badRequest('the body is not valid JSON');
    return value;
  }

  async #read(): Promise<Buffer> {
    const pieces: Buffer[] = [];
    let bytes = 0;
    for await (const piece of this.#request.iterator({ destroyOnReturn: false })) {
      bytes += piece.length;
      if (bytes > REQUEST_BYTES_MAX) throw tooLarge();
      pieces.push(Buffer.from(piece));
    }
    return Buffer.concat(pieces);
  }

  /** Sends a whole response. */
  async send(status: number, type: string, body: string | Buffer, headers = {}): Promise<void> {
    // Another middleware, such as one for timeouts, may have replied meanwhile.
    if (this.#response.headersSent) return;
    this.#start(status, type, { ...headers, 'content-length': Buffer.byteLength(body) });
    await this.#end(body);
  }

  json(value: unknown, status = 200): Promise<void> {
    return this.send(status, JSON_TYPE, JSON.stringify(value));
  }

  /** Sends each line after the browser has read the earlier ones. A failure before the first line still has its status. */
  async stream(lines: AsyncIterable<unknown>): Promise<void> {
    for await (const line of lines) {
      // `fail` can end the response while a line is being prepared.
      if (this.signal.aborted || this.#response.writableEnded) return;
      if (!this.#isStreaming) this.#start(200, 'application/x-ndjson');
      this.#isStreaming = true;
      if (!this.#response.write(`${JSON.stringify(line)}\n`))
        await this.#unlessStalled(once(this.#response, 'drain', { signal: this.signal }));
    }
    await this.#end('');
  }

  /** Ends the response with an error, unless it has already ended. A bug is also logged, because the page may be gone. */
  fail(thrown: unknown): Promise<void> {
    logBug(thrown);
    const error = isBug(thrown) ? internalError(thrown) : thrown;
    const failure: Failure = { code: codeOf(error) ?? 'INTERNAL', message: messageOf(error) };
    if (this.#isStreaming)
      return this.#end(`${JSON.stringify({ type: 'failed', ...failure } satisfies FailedLine)}\n`);
    // Otherwise the server would read a body of any length before the next request of the connection.
    if (!this.#request.complete && this.#request.httpVersionMajor === 1 && !this.#response.headersSent)
      this.#response.setHeader('connection', 'close');
    const status = STATUS_OF[failure.code] ?? 503;
    // The API has only `POST`. So this request comes from the address bar, and a person reads the response.
    if (this.#request.method === 'GET')
      return this.send(status, 'text/plain', `holdfast console: ${failure.message}\n`);
    return this.json(failure, status);
  }

  #start(status: number, type: string, headers = {}): void {
    // A middleware of the application may allow other origins for all of its routes.
    this.#response.removeHeader('access-control-allow-origin');
    this.#response.writeHead(status, {
      ...SECURITY_HEADERS,
      'content-type': `${type}; charset=utf-8`,
      ...headers,
    });
  }

  async #end(body: string | Buffer): Promise<void> {
    if (this.signal.aborted || this.#response.writableEnded) return;
    this.#response.end(body);
    if (!this.signal.aborted) await this.#unlessStalled(once(this.signal, 'abort'));
  }

  async #unlessStalled<T>(waiting: Promise<T>): Promise<T> {
    const timer = setTimeout(() => this.destroy(), this.#stallMs);
    try {
      return await waiting;
    } finally {
      clearTimeout(timer);
    }
  }
}

const tooLarge = () =>
  new HoldfastError('TOO_LARGE', `a request must have at most ${REQUEST_BYTES_MAX} bytes`);
