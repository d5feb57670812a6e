/** An HTTP server that reads the session of each request, and serves pages from a cache. */
import { once } from 'node:events';
import { Agent, request as httpRequest, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Client } from '../systems/clients/client.js';
import { type Application, expectEqual, type Instance, type Listener, type Place } from './application.js';
import { fill, randomFor, skewed, valueFor } from './data.js';
import { listen } from './http.js';

const SESSIONS = 10_000;
const PAGES = 1_000;
const PAGE_BYTES = 2_000;
const TTL_SECONDS = 3_600;
/** The percentages of requests that update the session and that evict a cached page. */
const [SESSION_CHANGES, PAGE_EDITS] = [5, 1];
const CONNECTIONS_MAX = 64;

interface Session {
  readonly user: string;
  readonly lastPage: string;
}

const sessionOf = (id: number): Session => ({ user: `user ${id}`, lastPage: '/' });
const render = (path: string): string => valueFor(path, PAGE_BYTES);

/** `POST` stores the page in the session, and `PUT` stands for an edit of the page. Each method returns the page. */
async function respond(
  client: Client,
  { method, url: path = '', headers }: IncomingMessage,
): Promise<string> {
  const sessionKey = `session:${headers.cookie?.slice('id='.length)}`;
  const session: Session | null = JSON.parse((await client.get(sessionKey)) ?? 'null');
  if (session === null) throw new Error(`${sessionKey} is missing`);
  if (method === 'POST')
    await client.set(sessionKey, JSON.stringify({ ...session, lastPage: path }), TTL_SECONDS);
  if (method === 'PUT') await client.delete(`page:${path}`);
  let page = await client.get(`page:${path}`);
  if (page === null) {
    page = render(path);
    await client.set(`page:${path}`, page, TTL_SECONDS);
  }
  return `${session.user}\n${page}`;
}

function visit({ port }: Listener, place: Place): Instance {
  const agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS_MAX });
  const random = randomFor(place);
  const drawPage = skewed(random, PAGES);
  return {
    async request() {
      const [id, path, kind] = [random.below(SESSIONS), `/${drawPage()}`, random.below(100)];
      const method = kind < PAGE_EDITS ? 'PUT' : kind < PAGE_EDITS + SESSION_CHANGES ? 'POST' : 'GET';
      const options = { agent, host: '127.0.0.1', port, method, path, headers: { cookie: `id=${id}` } };
      const [response] = await once(httpRequest(options).end(), 'response');
      expectEqual(`the response for ${path}`, await text(response), `${sessionOf(id).user}\n${render(path)}`);
    },
  };
}

/** The HTTP clients check that every response has the right user name and page. */
export const sessions: Application = {
  async prepare(client) {
    await fill(SESSIONS, (id) => [`session:${id}`, JSON.stringify(sessionOf(id))], client.setMany);
    await fill(PAGES, (at) => [`page:/${at}`, render(`/${at}`)], client.setMany);
  },
  start: (client) => listen((request) => respond(client, request)),
  visit,
};
