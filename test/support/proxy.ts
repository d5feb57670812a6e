/** A stand-in for the HTTP proxy of a company network. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/**
 * Starts a proxy on loopback that refuses every request, until the end of the test. Returns an environment in which
 * Node.js uses that proxy for all hosts.
 */
export async function behindProxy(): Promise<NodeJS.ProcessEnv> {
  // Without a listener for `connect`, the server also closes every tunnel.
  const proxy = createServer((_, response) => response.writeHead(502).end());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => proxy[Symbol.asyncDispose]());
  const others = Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name));
  const HTTP_PROXY = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return { ...Object.fromEntries(others), NODE_USE_ENV_PROXY: '1', HTTP_PROXY };
}
