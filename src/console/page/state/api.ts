/** The requests of the page. `protocol.ts` describes them. */
import {
  API_PATH,
  type Calls,
  type FailedLine,
  type Failure,
  type Streams,
  TOKEN_HEADER,
} from '../../protocol.ts';
import { token } from './token.ts';

/** A request that has failed, or input that the page refuses to send. */
export class FailureError extends Error implements Failure {
  readonly code: string;

  constructor({ code, message }: Failure) {
    super(message);
    this.code = code;
  }
}

/** The failure of a request that has received no complete reply. */
export const OFFLINE: Failure = { code: 'OFFLINE', message: 'The console process is not responding.' };

/** Returns the failure for anything that a request has thrown. A bug of the page is `INTERNAL`. */
export function failureOf(error: unknown): Failure {
  if (error instanceof FailureError) return error;
  // The request was aborted, or a proxy has replied with something other than JSON.
  if (error instanceof DOMException || error instanceof SyntaxError) return OFFLINE;
  return { code: 'INTERNAL', message: `internal error of the page: ${error}` };
}

/** A browser reports a network failure as a `TypeError`, which would look like a bug. */
function offline(): never {
  throw new FailureError(OFFLINE);
}

async function post(name: string, request: unknown, signal: AbortSignal | undefined): Promise<Response> {
  const response = await fetch(API_PATH + name, {
    method: 'POST',
    headers: { 'content-type': 'application/json', [TOKEN_HEADER]: token.value },
    body: JSON.stringify(request),
    signal: signal ?? null,
  }).catch(offline);
  if (response.ok) return response;
  // A proxy replies with a page of its own if the process is gone.
  const body: Partial<Failure> | null = await response.json().catch(() => null);
  throw new FailureError({
    code: String(body?.code ?? (response.status === 401 ? 'UNAUTHORIZED' : OFFLINE.code)),
    message: String(body?.message ?? `The server replied with status ${response.status}.`),
  });
}

/** Sends a request, and returns its reply. */
export async function call<Name extends keyof Calls>(
  name: Name,
  request: Calls[Name]['request'],
  signal?: AbortSignal,
): Promise<Calls[Name]['reply']> {
  return (await post(name, request, signal)).json().catch(offline);
}

/** Sends a request, and yields the lines of its reply. Leaving the loop or aborting `signal` ends the request. */
export async function* stream<Name extends keyof Streams>(
  name: Name,
  request: Streams[Name]['request'],
  signal: AbortSignal,
): AsyncGenerator<Streams[Name]['line']> {
  const { body } = await post(name, request, signal);
  if (body === null) throw new FailureError(OFFLINE);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  const read = () => reader.read().catch(offline);
  try {
    let rest = '';
    for (let part = await read(); !part.done; part = await read()) {
      const texts = (rest + part.value).split('\n');
      rest = texts.pop() ?? '';
      for (const text of texts.filter((one) => one !== '')) {
        signal.throwIfAborted();
        const line: Streams[Name]['line'] | FailedLine = JSON.parse(text);
        if (line.type === 'failed') throw new FailureError(line);
        yield line;
      }
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}
