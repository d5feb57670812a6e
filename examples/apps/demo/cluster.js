/** Runs three application processes and load-balances requests across them. */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { setGlobalProxyFromEnv } from 'node:http';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const NAMES = ['a', 'b', 'c'];
const WAIT_MS = 30_000;

// With NODE_USE_ENV_PROXY, fetch() would send even requests for this machine to HTTP_PROXY.
setGlobalProxyFromEnv({ ...process.env, no_proxy: '127.0.0.1' });

/** Calls `attempt` until it does not throw, and returns its result. */
export async function eventually(attempt) {
  const deadline = Date.now() + WAIT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(10);
    }
  }
}

/** Returns a `HOLDFAST_PEERS` value. Ports below the ephemeral range stay free across a restart. */
async function freePeers() {
  const listen = async () => {
    const server = createServer().listen(randomInt(30_000, 32_768), '127.0.0.1');
    await once(server, 'listening');
    return server;
  };
  const servers = await Promise.all(NAMES.map(() => eventually(listen)));
  const peers = servers.map((server, index) => `${NAMES[index]}=127.0.0.1:${server.address().port}`);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return peers.join();
}

export class Cluster {
  #dir = mkdtempSync(join(tmpdir(), 'holdfast-example-'));
  #peers = freePeers();
  #children = new Map();
  #urls = new Map();
  #turn = 0;
  #program;

  constructor(program) {
    this.#program = program;
    process.on('exit', () => {
      for (const child of this.#children.values()) child.kill('SIGKILL');
      rmSync(this.#dir, { recursive: true, force: true, maxRetries: 5 });
    });
  }

  /** Starts any processes that are not running. */
  async start() {
    await Promise.all(NAMES.filter((name) => !this.#urls.has(name)).map((name) => this.#spawn(name)));
  }

  /** Kills the process that leads the cluster, and returns its name. */
  async killLeader() {
    const name = await eventually(async () => {
      const { leader } = (await this.request('GET', '/status')).body.shards[0];
      if (leader === undefined) throw new Error('the cluster has no leader');
      return leader;
    });
    await this.#end(name, 'SIGKILL');
    return name;
  }

  /** Stops all processes with SIGTERM. Returns their exit codes. */
  stop() {
    return Promise.all(NAMES.map((name) => this.#end(name, 'SIGTERM')));
  }

  /** The addresses of the running processes. */
  get urls() {
    return [...this.#urls.values()];
  }

  /** Returns each of `urls` in turn. */
  nextUrl() {
    return this.urls[this.#turn++ % this.#urls.size];
  }

  /** Sends a request, retrying only on connection failures so that application errors stay visible. */
  async request(method, path, { json, cookie = '', url } = {}) {
    const headers = { cookie, 'content-type': 'application/json' };
    const [response, text] = await eventually(async () => {
      const response = await fetch((url ?? this.nextUrl()) + path, {
        method,
        headers,
        body: JSON.stringify(json),
      });
      return [response, await response.text()];
    });
    if (response.status >= 500) throw new Error(`${method} ${path} failed: ${text}`);
    return { status: response.status, body: JSON.parse(text), cookie: response.headers.get('set-cookie') };
  }

  async #spawn(name) {
    const peer = {
      HOLDFAST_NAME: name,
      HOLDFAST_PEERS: await this.#peers,
      HOLDFAST_DIR: join(this.#dir, name),
    };
    const env = { ...process.env, ...peer, PORT: '0', TMPDIR: this.#dir };
    const child = spawn(process.execPath, [this.#program], { env, stdio: ['ignore', 'pipe', 'inherit'] });
    this.#children.set(name, child);
    child.on('exit', (code, signal) => {
      if (!child.killed) throw new Error(`process ${name} has ended with ${signal ?? code}`);
    });
    const [line] = await once(child.stdout, 'data');
    this.#urls.set(name, String(line).trim());
  }

  async #end(name, signal) {
    const child = this.#children.get(name);
    this.#urls.delete(name);
    child.kill(signal);
    const [code] = await once(child, 'exit');
    return code;
  }
}
