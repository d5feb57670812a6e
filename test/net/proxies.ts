/** TCP proxies that end with their test. */
import { afterEach } from 'vitest';
import { TcpProxy } from '../support/tcp-proxy.ts';

const proxies: TcpProxy[] = [];
afterEach(async () => {
  await Promise.all(proxies.splice(0).map((proxy) => proxy.close()));
});

/** Opens a proxy in front of `target`, and closes it after the test. */
export async function openProxy(target: string): Promise<TcpProxy> {
  const proxy = await TcpProxy.open(target);
  proxies.push(proxy);
  return proxy;
}
