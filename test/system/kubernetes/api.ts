/** Requests to the API server, through `kubectl proxy`. */
import { once } from 'node:events';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import type { ApiObject } from './objects.ts';

export const API_PORT = 8001;
const API = `http://127.0.0.1:${API_PORT}`;
/** By default the API server closes a watch after 30 to 60 minutes. */
const WATCH_SECONDS = 86_400;

/** The API server has rejected a request. */
export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export async function request<Reply>(method: string, path: string, body?: object): Promise<Reply> {
  const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
  const headers = { 'content-type': type };
  const response = await fetch(API + path, { method, headers, body: body ? JSON.stringify(body) : null });
  const text = await response.text();
  if (!response.ok) throw new ApiError(response.status, `${method} ${path}: ${text}`);
  return JSON.parse(text);
}

/** For `catch`: an object can be deleted, or replaced by one with the same name, while a request is in flight. */
export function ignoreIfGone(error: unknown): void {
  if (!(error instanceof ApiError && [404, 409, 422].includes(error.status))) throw error;
}

/** Whether a GET request succeeds. It also resolves to false while the API server is starting. */
export async function exists(path: string): Promise<boolean> {
  const response = await fetch(API + path).catch(() => undefined);
  await response?.arrayBuffer();
  return response?.ok ?? false;
}

/** A local copy of a collection, which a watch keeps up to date. */
export class Watch<Item extends ApiObject> {
  readonly #items = new Map<string, Item>();

  /** `onChange` is called for each new, changed or deleted object. A failure of the watch ends the test. */
  constructor(path: string, onChange: (item: Item, isDeleted: boolean) => void = () => {}) {
    void this.#follow(path, onChange);
  }

  get items(): Item[] {
    return [...this.#items.values()];
  }

  async #follow(path: string, onChange: (item: Item, isDeleted: boolean) => void): Promise<never> {
    const query = `watch=1&resourceVersion=0&timeoutSeconds=${WATCH_SECONDS}`;
    // `fetch` would give up on a response that is silent for five minutes.
    const [response] = await once(get(`${API}${path}?${query}`, { agent: false }), 'response');
    for await (const line of createInterface(response)) {
      const { type, object }: { type: string; object: Item } = JSON.parse(line);
      if (!['ADDED', 'MODIFIED', 'DELETED'].includes(type)) throw new Error(`watching ${path}: ${line}`);
      if (type === 'DELETED') this.#items.delete(object.metadata.uid);
      else this.#items.set(object.metadata.uid, object);
      onChange(object, type === 'DELETED');
    }
    throw new Error(`the API server has closed the watch of ${path}`);
  }
}
